package txnclient

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// Consume polls the partitions until the run ends. Now and then it seeks back.
func (c *Client) Consume(t *task.T, partitions []Partition) {
	defer c.Close()
	positions := map[Partition]int64{}
	for !c.Enough() {
		p := c.Pick(partitions...)
		if c.OneIn(8) {
			positions[p] = c.Rand.Int64N(positions[p] + 1)
		}
		poll, _ := c.Poll(t, p, positions[p], c.RequestTimeout/2)
		positions[p] = poll.Next
		c.sleep(t, time.Millisecond, 100*time.Millisecond)
	}
}

// Poll fetches with read_committed, sometimes from a follower.
func (c *Client) Poll(t *task.T, p Partition, from int64, wait time.Duration) (poll transaction.Poll, ok bool) {
	maxBytes := int32(harness.LogUniform[int64](c.Rand, 100, 1<<16))
	req, part := wire.Fetch(c.Version(4, 18), p.Topic.Name, p.Topic.ID, p.Index, from)
	req.IsolationLevel = 1
	req.MinBytes = 1
	req.MaxWaitMillis = int32(wait.Milliseconds())
	part.PartitionMaxBytes = maxBytes
	poll = transaction.Poll{Log: p.String(), From: from, Next: from, Invoke: c.History.Now()}
	var resp kmsg.Response
	code := kerr.NetworkException.Code
	if c.OneIn(4) {
		resp, code = c.once(t, client.AnyBroker{}, req)
	}
	if code != 0 {
		resp, code = c.call(t, p, req)
	}
	if code != 0 {
		return poll, false
	}
	r := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	poll.LastStable = r.LastStableOffset
	poll.HighWatermark = r.HighWatermark
	f := wire.Read(r.RecordBatches, from, r.AbortedTransactions)
	if f.Err != nil {
		c.Rec.Failf(checker.FetchesComplete, poll.Log, "offset %d: %v", f.Last.Base, f.Err)
	}
	if f.Last != nil {
		poll.Next = f.Last.Last + 1
		poll.LeaderEpoch = f.Last.Epoch
	}
	for _, r := range f.Records {
		poll.Records = append(poll.Records, transaction.Record{Offset: r.Offset, Key: string(r.Key), Value: string(r.Value)})
	}
	c.History.Polled(poll)
	return poll, true
}

// StableOffset returns the group's committed offset for p, or -1 if there is none. It retries while a
// transaction has a pending offset for p.
//
// A deposed coordinator may answer with an old offset, as in Kafka. So the client first commits an offset for
// a different partition (the last argument), which succeeds only at an up-to-date coordinator. It then fetches
// p's offset from that same broker.
func (c *Client) StableOffset(t *task.T, group string, p, other Partition) (offset int64, ok bool) {
	if _, code := c.call(t, client.GroupCoordinator(group), wire.Commit(7, group, other.Topic.Name, 0, other.Index)); code != 0 {
		return -1, false
	}
	resp, code := c.call(t, client.Broker(c.lastAddr), wire.OffsetFetch(7, group, p.Topic.Name, p.Index, true))
	if code != 0 {
		return -1, false
	}
	return resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset, true
}

// Describe returns the coordinator's state of a transactional id.
func (c *Client) Describe(t *task.T, id string) (s transaction.State, ok bool) {
	resp, code := c.call(t, client.TxnCoordinator(id), &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
	if code != 0 {
		return s, code == kerr.TransactionalIDNotFound.Code
	}
	d := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
	return transaction.State{Name: d.State, ProducerID: d.ProducerID, Epoch: d.ProducerEpoch}, true
}
