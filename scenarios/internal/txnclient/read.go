package txnclient

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/scenarios/internal/harness"
)

// Consume polls the partitions until the run ends. Now and then it seeks back.
func (c *Client) Consume(t *task.T, partitions []Partition) {
	defer c.Close()
	positions := map[Partition]int64{}
	for !c.Enough() {
		p := pick(c, partitions)
		if c.oneIn(8) {
			positions[p] = c.Rand.Int64N(positions[p] + 1)
		}
		poll, _ := c.Poll(t, p, positions[p], c.RequestTimeout/2)
		positions[p] = poll.Next
		c.sleep(t, time.Millisecond, 100*time.Millisecond)
	}
}

// Poll fetches with read_committed, sometimes from a follower.
func (c *Client) Poll(t *task.T, p Partition, from int64, wait time.Duration) (poll transaction.Poll, ok bool) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Index, from, int32(harness.LogUniform[int64](c.Rand, 100, 1<<16))
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = c.between(4, 18), 1, 1, int32(wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic.Name, TopicID: p.Topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	poll = transaction.Poll{Log: p.String(), From: from, Next: from, Invoke: c.History.Now()}
	var resp kmsg.Response
	code := kerr.NetworkException.Code
	if c.oneIn(4) {
		resp, code = c.once(t, c.anyBroker(), req)
	}
	if code != 0 {
		resp, code = c.call(t, p, req)
	}
	if code != 0 {
		return poll, false
	}
	c.readCommitted(&poll, &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0])
	c.History.Polled(poll)
	return poll, true
}

// readCommitted fills in poll from the fetch response r. It drops aborted records as Kafka's consumers do.
func (c *Client) readCommitted(poll *transaction.Poll, r *kmsg.FetchResponseTopicPartition) {
	poll.LastStable, poll.HighWatermark = r.LastStableOffset, r.HighWatermark
	batches, _, _ := logfile.Scan(r.RecordBatches)
	listed, aborting := r.AbortedTransactions, map[int64]bool{}
	for _, b := range batches {
		listed = slices.DeleteFunc(listed, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			begun := a.FirstOffset <= b.Last
			aborting[a.ProducerID] = aborting[a.ProducerID] || begun
			return begun
		})
		poll.Next, poll.LeaderEpoch = b.Last+1, b.Epoch
		if m, ok := b.Marker(); ok && !m.Commit {
			delete(aborting, b.ProducerID)
		}
		if b.IsControl() || aborting[b.ProducerID] {
			continue
		}
		records, err := b.Records()
		if err != nil {
			c.Rec.Failf(checker.FetchesComplete, poll.Log, "offset %d: %v", b.Base, err)
		}
		for _, r := range records {
			if r.Offset >= poll.From {
				poll.Records = append(poll.Records, transaction.Record{Offset: r.Offset, Key: string(r.Key), Value: string(r.Value)})
			}
		}
	}
}

// StableOffset returns the group's committed offset for p, or -1 if there is none. It retries while a
// transaction has a pending offset for p.
//
// A deposed coordinator may answer with an old offset, as in Kafka. So the client first commits an offset for
// a different partition (the last argument), which succeeds only at an up-to-date coordinator. It then fetches
// p's offset from that same broker.
func (c *Client) StableOffset(t *task.T, group string, p, other Partition) (offset int64, ok bool) {
	barrier := kmsg.NewPtrOffsetCommitRequest()
	barrier.Version, barrier.Group = 7, group
	barrier.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: other.Topic.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: other.Index}}}}
	if _, code := c.call(t, groupCoordinator(group), barrier); code != 0 {
		return -1, false
	}
	resp, code := c.call(t, broker(c.lastAddr), &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: p.Topic.Name, Partitions: []int32{p.Index}}},
	})
	if code != 0 {
		return -1, false
	}
	return resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset, true
}

// Describe returns the coordinator's state of a transactional id.
func (c *Client) Describe(t *task.T, id string) (s transaction.State, ok bool) {
	resp, code := c.call(t, txnCoordinator(id), &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
	if code != 0 {
		return s, code == kerr.TransactionalIDNotFound.Code
	}
	d := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
	return transaction.State{Name: d.State, ProducerID: d.ProducerID, Epoch: d.ProducerEpoch}, true
}
