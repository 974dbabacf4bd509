// Package verify holds the command `seedlog verify`, which runs a workload against a Kafka endpoint and checks the
// clients' history.
package verify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/cmd/internal/cli"
)

// These limits bound the size of the workload, because the history of all its operations is kept in memory.
const (
	maxRecords    = 2_000_000
	maxPartitions = 1000
	maxClients    = 32
)

type options struct {
	cli.ClientFlags
	records, partitions, clients int
	replicas                     int16
	duration, timeout            time.Duration
	prefix                       string
}

// Command returns `seedlog verify`.
func Command() *cobra.Command {
	o := new(options)
	c := &cobra.Command{
		Use:   "verify",
		Short: "Check that a Kafka endpoint loses, duplicates and reorders no records",
		Long: `Check that a Kafka endpoint loses, duplicates and reorders no records.

The command creates a topic and a group, runs concurrent producers, consumers and offset commits,
and checks their history. It works with any Kafka-compatible endpoint.

It deletes its topic and group afterwards, unless it found a violation.
It does not test transactions or rebalances. The limits are 2,000,000 records, 1,000 partitions and 32 clients.

The exit code is 1 after a violation. It is also 1, with "no verdict", if the endpoint refuses a request or
makes no progress for --timeout.`,
		Example: "  seedlog verify -b 127.0.0.1:9092 --duration 5m --records 100000",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.validate(); err != nil {
				return err
			}
			return o.Admin(c, func(ctx context.Context, admin *kadm.Client) error { return o.verify(ctx, c, admin) })
		},
	}
	o.Register(c)
	f := c.Flags()
	f.IntVar(&o.records, "records", 10_000, "records to write")
	f.IntVarP(&o.partitions, "partitions", "p", 4, "partitions of the topic")
	f.Int16VarP(&o.replicas, "replication-factor", "r", -1, "replicas of each partition; -1 is the broker's default")
	f.IntVar(&o.clients, "clients", 3, "number of producers, and of consumers")
	f.DurationVar(&o.duration, "duration", 5*time.Second, "time to spread the workload over")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "how long the endpoint may make no progress")
	f.StringVar(&o.prefix, "prefix", "seedlog-verify-", "start of the topic's and the group's name")
	return c
}

func (o *options) validate() error {
	switch {
	case o.records < 1 || o.records > maxRecords:
		return cli.Usagef("--records must be between 1 and %d", maxRecords)
	case o.partitions < 1 || o.partitions > maxPartitions:
		return cli.Usagef("--partitions must be between 1 and %d", maxPartitions)
	case o.clients < 1 || o.clients > maxClients:
		return cli.Usagef("--clients must be between 1 and %d", maxClients)
	case o.duration < 0 || o.timeout <= 0:
		return cli.Usagef("--duration must not be negative, and --timeout must be positive")
	}
	return nil
}

func (o *options) verify(ctx context.Context, c *cobra.Command, admin *kadm.Client) error {
	name := o.prefix + strings.ToLower(rand.Text()[:12])
	creating, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	keepAll := map[string]*string{"cleanup.policy": new("delete"), "retention.ms": new("-1"), "retention.bytes": new("-1")}
	if resp, err := admin.CreateTopic(creating, int32(o.partitions), o.replicas, keepAll, name); err != nil {
		return fmt.Errorf("create topic %s: %w", name, cli.Detailed(err, resp.ErrMessage))
	}
	w := newWorkload(o, name)
	if err := w.run(ctx, admin); err != nil {
		if ctx.Err() != nil {
			err = cli.ErrInterrupted
		}
		cleanUp(c, admin, name)
		return fmt.Errorf("no verdict: %w", err)
	}
	r := w.check()
	err := o.Print(c, r, "%v", r)
	if !r.OK {
		return fmt.Errorf("verification failed; topic and group %s are kept for inspection", name)
	}
	cleanUp(c, admin, name)
	return err
}

func cleanUp(c *cobra.Command, admin *kadm.Client, name string) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	if _, err := admin.DeleteTopic(ctx, name); err != nil {
		c.PrintErrf("seedlog: topic %s was not deleted: %v\n", name, err)
	}
	if _, err := admin.DeleteGroup(ctx, name); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		c.PrintErrf("seedlog: group %s was not deleted: %v\n", name, err)
	}
}

type report struct {
	OK           bool                `json:"ok"`
	Topic        string              `json:"topic"`
	Sent         int                 `json:"sent"`
	Acknowledged int                 `json:"acknowledged"`
	Stored       int                 `json:"stored"`
	Fetches      int                 `json:"fetches"`
	OffsetOps    int                 `json:"offset_operations"`
	Violations   map[string]*finding `json:"violations"`
}

// finding summarizes the violations of one invariant.
type finding struct {
	Rule  string `json:"rule"`
	Count int    `json:"count"`
	First string `json:"first"`
}

func (r report) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%d records sent, %d acknowledged, %d stored; %d fetches, %d offset operations\n", r.Sent, r.Acknowledged, r.Stored, r.Fetches, r.OffsetOps)
	for _, name := range cli.SortedKeys(r.Violations) {
		f := r.Violations[name]
		fmt.Fprintf(&s, "FAIL %s (%d times): %s\n  %s\n", checker.Label(name), f.Count, f.Rule, f.First)
	}
	if r.OK {
		s.WriteString("ok: no violation found\n")
	}
	return s.String()
}
