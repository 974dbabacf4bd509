package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
)

func clusterUnregister() *cobra.Command {
	var f cli.ClientFlags
	req := kmsg.NewPtrUnregisterBrokerRequest()
	c := &cobra.Command{
		Use:     "unregister",
		Short:   "Remove the registration of a broker that was stopped for good",
		Example: "  seedlog cluster unregister --id 4",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				var s State
				if err := s.readBrokers(ctx, cl); err != nil {
					return err
				}
				if slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.ID == req.BrokerID && !b.Fenced }) {
					return fmt.Errorf("broker %d is active: stop it, and wait until `seedlog cluster info` shows it as fenced", req.BrokerID)
				}
				resp, err := req.RequestWith(ctx, cl)
				if err == nil {
					err = cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
				}
				if err != nil {
					return err
				}
				return f.Print(c, map[string]any{"id": req.BrokerID}, "Unregistered broker %d.\n", req.BrokerID)
			})
		},
	}
	f.Register(c)
	c.Flags().Int32VarP(&req.BrokerID, "id", "i", 0, "the broker's id")
	cli.Require(c, "id")
	return c
}

// logDir is what `cluster log-dirs` prints of a directory.
type logDir struct {
	Broker   int32           `json:"broker"`
	Path     string          `json:"logDir"`
	Error    string          `json:"error,omitempty"`
	Replicas []logDirReplica `json:"replicas"`
}

type logDirReplica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"size"`
	OffsetLag int64  `json:"offsetLag"`
	IsFuture  bool   `json:"isFuture"`
}

func clusterLogDirs() *cobra.Command {
	var f cli.ClientFlags
	c := &cobra.Command{
		Use:     "log-dirs",
		Short:   "List the log directories of all brokers, and their replicas",
		Example: "  seedlog cluster log-dirs",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.Admin(c, func(ctx context.Context, a *kadm.Client) error {
				described, err := a.DescribeAllLogDirs(ctx, nil)
				if len(described) == 0 && err != nil {
					return err
				}
				dirs, rows := listLogDirs(described)
				return errors.Join(err, f.PrintTable(c, dirs, rows)) // what the other brokers sent is still useful
			})
		},
	}
	f.Register(c)
	return c
}

func listLogDirs(described kadm.DescribedAllLogDirs) (dirs []logDir, rows []string) {
	rows = []string{"BROKER\tDIRECTORY\tPARTITION\tBYTES\tLAG\tSTATE"}
	for _, d := range described.Sorted() {
		dir, state := logDir{Broker: d.Broker, Path: d.Dir, Replicas: []logDirReplica{}}, "online"
		if d.Err != nil {
			dir.Error, state = d.Err.Error(), "offline"
		}
		rows = append(rows, fmt.Sprintf("%d\t%s\t(all)\t%d\t-\t%s", d.Broker, d.Dir, d.Size(), state))
		for _, p := range d.Topics.Sorted() {
			state := "current"
			if p.IsFuture {
				state = "future"
			}
			dir.Replicas = append(dir.Replicas, logDirReplica{p.Topic, p.Partition, p.Size, p.OffsetLag, p.IsFuture})
			rows = append(rows, fmt.Sprintf("%d\t%s\t%s-%d\t%d\t%d\t%s", d.Broker, d.Dir, p.Topic, p.Partition, p.Size, p.OffsetLag, state))
		}
		dirs = append(dirs, dir)
	}
	return dirs, rows
}
