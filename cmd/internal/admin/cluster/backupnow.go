package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
	"seedlog/node/health"
)

// BackupDone is what `cluster backup` prints.
type BackupDone struct {
	// CompleteMs is the time at which the command began. The backup has all records that were acknowledged by then.
	CompleteMs int64 `json:"completeMs"`
}

// backupPause is the time between two requests to a broker.
const backupPause = 500 * time.Millisecond

var errNoBackup = errors.New("cannot make a backup")

func clusterBackup() *cobra.Command {
	var f cli.ClientFlags
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "backup",
		Short: "Back up now, and wait until all acknowledged records are stored",
		Long: `Back up now, and wait until all acknowledged records are stored.

The exit code is 0 only if the object store has the records, transactions and group offsets that were
acknowledged before the command began, in all topics that the backup includes. The command keeps trying
until --timeout, and then says what is in the way. It needs ALTER on the cluster.`,
		Example: "  seedlog cluster backup --timeout 10m",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if timeout <= 0 {
				return cli.Usagef("--timeout must be positive")
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				began := time.Now()
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				if err := AwaitBackup(ctx, cl); err != nil {
					return err
				}
				if brokers, _ := kadm.NewClient(cl).ListBrokers(ctx); len(brokers) > 0 {
					if warning := schemasWarning(ctx, cl, brokers[0].NodeID); warning != "" {
						c.PrintErrln("Warning:", warning)
					}
				}
				beganText := began.UTC().Format(time.RFC3339)
				return f.Print(c, BackupDone{began.UnixMilli()}, "The backup has all records that were acknowledged before %s.\n", beganText)
			})
		},
	}
	f.Register(c)
	c.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "fail if the backup is not complete after this long")
	return c
}

// AwaitBackup demands a backup, and waits for all brokers. It no longer waits for one that leaves the cluster meanwhile,
// because the others report only a backup of all partitions.
func AwaitBackup(ctx context.Context, cl *kgo.Client) error {
	progress := map[int32]*health.BackupProgress{}
	for round, reason := 0, errors.New("the brokers have not finished it"); ; round++ {
		metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
		if err != nil && len(progress) == 0 {
			return err
		} else if err == nil && len(metadata.Brokers) > 0 {
			errs := make([]error, len(metadata.Brokers))
			var requests sync.WaitGroup
			for i, b := range metadata.Brokers {
				p := cmp.Or(progress[b.NodeID], new(health.BackupProgress))
				progress[b.NodeID] = p
				if !p.Done {
					requests.Go(func() { errs[i] = requestBackup(ctx, cl, b.NodeID, p) })
				}
			}
			requests.Wait()
			// A broker may not have seen a setting yet that was changed a moment ago.
			err = errors.Join(errs...)
			if err == nil || (errors.Is(err, errNoBackup) && round > 1) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
				return err
			} else if ctx.Err() == nil {
				reason = cmp.Or(errs...)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the backup is not complete yet: %v", reason)
		case <-time.After(backupPause):
		}
	}
}

// requestBackup updates p with a broker's response. It returns nil if the backup is done.
func requestBackup(ctx context.Context, cl *kgo.Client, broker int32, p *health.BackupProgress) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	health.BackupCommand.Set(&req.UnknownTags, p.Ticket)
	resp, err := req.RequestWith(ctx, cl.Broker(int(broker)))
	if err == nil {
		err = cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("broker %d: %w", broker, err)
	}
	next, ok := health.BackupResult.Get(&resp.UnknownTags, health.ResponseMaxBytes)
	*p = next
	switch {
	case !ok:
		return fmt.Errorf("%w: broker %d runs a release without this command", errNoBackup, broker)
	case p.Disabled:
		return fmt.Errorf("%w: %s is not true on broker %d, nor on any topic", errNoBackup, config.BackupRecords, broker)
	case !p.Done:
		return errors.New(cli.Cell(p.Reason))
	}
	return nil
}
