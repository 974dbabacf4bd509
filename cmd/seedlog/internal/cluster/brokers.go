package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// logDir is what `cluster log-dirs` prints of a directory.
type logDir struct {
	Broker   int32           `json:"broker"`
	Path     string          `json:"logDir"`
	Error    string          `json:"error,omitempty"`
	Cordoned bool            `json:"isCordoned,omitempty"`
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
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				var s State
				if err := s.readBrokers(ctx, cl); err != nil {
					return err
				}
				for _, b := range s.Brokers {
					if b.Fenced {
						c.PrintErrf("Warning: broker %d is fenced, so its directories are not listed.\n", b.ID)
					}
				}
				ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
				defer cancel()
				described, err := kadm.NewClient(cl).DescribeAllLogDirs(ctx, nil)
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
		} else if d.IsCordoned {
			dir.Cordoned, state = true, "cordoned"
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
