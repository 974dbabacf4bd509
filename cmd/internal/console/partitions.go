package console

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

type partitionRow struct {
	kadm.PartitionDetail
	span
	Positions []replicaRow
	// Mark is the place of the high watermark on the replicas' bars.
	Mark string
}

type replicaRow struct {
	replicaSize
	Broker int32
	Role   string
	// End is the log end offset. Behind and Ahead are its distance from the high watermark.
	End, Behind, Ahead int64
	// Bar is the length of the replica's bar, or empty if its position is unknown.
	Bar string
}

func loadPartitions(ctx context.Context, cl *kgo.Client, p *page) (any, error) {
	t, err := readTopic(ctx, cl, p)
	if err != nil {
		return nil, err
	}
	partitions := t.Partitions.Sorted()
	if p.Query.Has("degraded") {
		partitions = slices.DeleteFunc(partitions, func(d kadm.PartitionDetail) bool { return d.Leader >= 0 && len(d.ISR) == len(d.Replicas) })
	}
	shown := paginate(p, "page", partitions)
	// The high watermarks are read first. Otherwise, new records would make an in-sync replica seem behind.
	bounds := readBounds(ctx, cl, p, only(t, shown.Rows...), false)
	ends := readReplicaEnds(ctx, cl, p, shown.Rows)
	sizes := readSizes(ctx, cl, p, only(t, shown.Rows...))
	out := paged[partitionRow]{pager: shown.pager}
	for _, d := range shown.Rows {
		out.Rows = append(out.Rows, newPartitionRow(d, bounds.of(d), ends, sizes))
	}
	return out, nil
}

// readReplicaEnds returns the log end offsets of the replicas that report one.
func readReplicaEnds(ctx context.Context, cl *kgo.Client, p *page, partitions []kadm.PartitionDetail) map[replicaID]int64 {
	byBroker := map[int32][]kadm.PartitionDetail{}
	for _, d := range partitions {
		for _, broker := range d.Replicas {
			byBroker[broker] = append(byBroker[broker], d)
		}
	}
	ends := map[replicaID]int64{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for broker, hosted := range byBroker {
		requests.Go(func() {
			listed, err := cli.ReplicaEnds(ctx, cl, broker, hosted)
			mu.Lock()
			defer mu.Unlock()
			listed.Each(func(o kadm.ListedOffset) {
				if o.Err != nil {
					err = o.Err
				} else {
					ends[replicaID{o.Topic, o.Partition, broker}] = o.Offset
				}
			})
			p.unknown(fmt.Sprint("the log end offsets on broker ", broker), err)
		})
	}
	requests.Wait()
	return ends
}

func newPartitionRow(d kadm.PartitionDetail, log span, ends map[replicaID]int64, sizes replicaSizes) partitionRow {
	longest := log.End
	for _, broker := range d.Replicas {
		longest = max(longest, ends[replicaID{d.Topic, d.Partition, broker}])
	}
	place := func(offset int64) string { return percent(offset-log.Start, longest-log.Start) }
	row := partitionRow{PartitionDetail: d, span: log, Mark: place(log.End)}
	for _, broker := range d.Replicas {
		r := replicaRow{replicaSize: sizes.of(d, broker), Broker: broker, Role: role(d, broker), End: -1}
		if end, ok := ends[replicaID{d.Topic, d.Partition, broker}]; ok {
			r.End = end
		}
		if r.End >= 0 && log.known() {
			r.Bar = place(r.End)
			r.Behind = max(log.End-r.End, 0)
			r.Ahead = max(r.End-log.End, 0)
		}
		row.Positions = append(row.Positions, r)
	}
	return row
}

func role(d kadm.PartitionDetail, broker int32) string {
	switch {
	case broker == d.Leader:
		return "leader"
	case slices.Contains(d.OfflineReplicas, broker):
		return "offline"
	case slices.Contains(d.ISR, broker):
		return "in sync"
	}
	return "out of sync"
}
