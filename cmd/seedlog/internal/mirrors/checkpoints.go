package mirrors

// This file warns of what a promotion does to applications that keep offsets or transactions outside the cluster.

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/mirror"
)

// warnOfReusedOffsets says where readers must continue after a forced promotion. It needs the status from before the
// promotion, because a later end could already include new records.
func warnOfReusedOffsets(c *cobra.Command, topics []mirror.Topic) {
	c.PrintErrln("Warning: new records reuse the offsets that were not copied, so a reader that has read those in the source skips new records. " +
		"Restart all consumers, and delete the local state of Kafka Streams applications. " +
		"Where a group has no copied offset, it follows auto.offset.reset: give it one with seedlog group seek, or start it before the producers. " +
		"If a reader keeps its own offsets, as Flink does, move each that is above the copy's end back to that end:")

	unknown := false
	for _, t := range topics {
		var ends []string
		for _, p := range t.Partitions {
			end := fmt.Sprint(p.HighWatermark)
			if p.HighWatermark < 0 {
				end = "unknown"
				unknown = true
			}
			ends = append(ends, fmt.Sprintf("%s-%d=%s", t.Name, p.Index, end))
		}
		c.PrintErrln(" ", strings.Join(ends, " "))
	}
	if unknown {
		c.PrintErrln("Look up the unknown ends with seedlog topic describe, before you start the producers.")
	}
}

// warnOfTransactions names the mirrors that have copied transactions from producers that have not expired yet.
func warnOfTransactions(ctx context.Context, c *cobra.Command, cl *kgo.Client, topics []mirror.Topic) {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()

	var partitions kadm.TopicsSet
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 { // the request would wait for the others
				partitions.Add(t.Name, p.Index)
			}
		}
	}
	if len(partitions) == 0 {
		return
	}

	described, err := kadm.NewClient(cl).DescribeProducers(ctx, partitions)
	written := map[string]bool{}
	described.EachPartition(func(p kadm.DescribedProducersPartition) {
		if p.Err != nil {
			err = p.Err
		}
		for _, producer := range p.ActiveProducers {
			hasMarker := producer.CoordinatorEpoch >= 0 && producer.LastTimestamp >= 0 // the marker after an offset gap has no timestamp
			if hasMarker || producer.CurrentTxnStartOffset >= 0 {
				written[p.Topic] = true
			}
		}
	})

	if len(written) > 0 {
		c.PrintErrf("Notice: transactional producers write to %s, and their state is not copied. %s\n",
			cli.SomeNames(cli.SortedKeys(written)), cli.FlinkSinkAdvice)
	} else if err != nil {
		c.PrintErrf("Notice: cannot check for transactional producers (%v). %s\n", err, cli.FlinkSinkAdvice)
	}
}
