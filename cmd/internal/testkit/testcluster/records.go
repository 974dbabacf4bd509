package testcluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/replica"
)

const (
	fetchMaxBytes = 1 << 20
	// readCommitted is the isolation level of a Fetch request that leaves out open transactions, and names the aborted ones.
	readCommitted = 1
)

// Offsets are the bounds of a leader's log.
type Offsets struct{ LogStart, LastStable, HighWatermark, LogEnd int64 }

// leaderOf returns a partition's leader and its replica. It does not wait for a failover.
func (c *Cluster) leaderOf(p Partition) (*Node, *replica.Partition, error) {
	key, state, err := p.in(c.Image())
	if err != nil {
		return nil, nil, err
	}
	n, err := c.Node(int(state.Leader))
	leader := c.LeaderReplica(key)
	if err != nil || leader == nil {
		return nil, nil, fmt.Errorf("%v has no leader", p)
	}
	return n, leader, nil
}

// Offsets returns the present bounds of a partition. It sends no request.
func (c *Cluster) Offsets(p Partition) (Offsets, error) {
	_, leader, err := c.leaderOf(p)
	if err != nil {
		return Offsets{}, err
	}

	// The log may grow meanwhile. LastStable comes after HighWatermark, so that it is not lower only because it is older.
	var o Offsets
	o.LogStart = leader.Log().LogStartOffset()
	o.HighWatermark = leader.Log().HighWatermark()
	o.LastStable = leader.Log().LastStableOffset()
	o.LogEnd = leader.Log().LogEndOffset()
	return o, nil
}

// Fetch returns some committed records from an offset on, and the offset at which to continue. The offset must be below
// the last stable one. There may be no records, because transaction markers and aborted records are left out.
func (c *Cluster) Fetch(ctx context.Context, p Partition, offset int64) (records []*kgo.Record, next int64, err error) {
	leader, _, err := c.leaderOf(p)
	if err != nil {
		return nil, offset, err
	}

	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition = p.Index
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = fetchMaxBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = readCommitted
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := request[*kmsg.FetchResponse](ctx, leader, req, 12)
	if err != nil {
		return nil, offset, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, offset, fmt.Errorf("the response to a fetch lacks %v, and has the error code %d", p, resp.ErrorCode)
	}

	opts := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: p.Topic, Partition: p.Index}
	fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil {
		return nil, offset, fmt.Errorf("%v: %w", p, fetched.Err)
	}
	if next <= offset {
		return nil, offset, fmt.Errorf("%v has returned nothing at offset %d", p, offset)
	}
	return fetched.Records, next, nil
}

// EndingTransactions lists the transactional IDs whose transactions are decided, but still lack markers in some partitions.
// A producer's commit returns before those markers are written, and readers see its records only afterwards.
func (c *Cluster) EndingTransactions(ctx context.Context) (ids []string, err error) {
	for _, n := range c.availableNodes() {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = []string{"PrepareCommit", "PrepareAbort"}
		resp, err := request[*kmsg.ListTransactionsResponse](ctx, n, req, 0)
		if err == nil {
			err = firstError(resp.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
		for _, t := range resp.TransactionStates {
			ids = append(ids, t.TransactionalID)
		}
	}
	return ids, nil
}
