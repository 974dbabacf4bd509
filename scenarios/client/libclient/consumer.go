package libclient

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/contract"
	"seedlog/checker/logfile"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// The timestamps that ListOffsets takes for the ends of a log.
const (
	Latest   = -1
	Earliest = -2
)

// Cursor is a consumer's position in a partition.
type Cursor struct {
	Partition
	Offset        int64
	ReadCommitted bool
	// epoch is the leader epoch that goes with Offset. The client ignores older leaders.
	epoch int32
	// consumed is set if the position comes from a fetch or a committed offset, and not from Seek. Only then does
	// the client check for log truncation after a leader change.
	consumed bool
	// validatedIn is the epoch of the last leader that has confirmed the position.
	validatedIn int32
	// preferred is the address of the follower to which the leader has sent the consumer, until a fetch fails.
	preferred string
}

// leaderOf is the destination of a cursor's requests: the partition's leader, unless its epoch is older than the cursor's.
type leaderOf struct {
	at *Cursor
	// epoch is the request's field for the current leader epoch, which Locate sets.
	epoch *int32
}

func (l leaderOf) Locate(t *task.T, r *client.Router) (addr string) {
	addr, *l.epoch = r.Find(t, l.at.Topic, l.at.Index)
	if *l.epoch < l.at.epoch {
		return ""
	}
	return addr
}

func (at *Cursor) isolation() int8 {
	if at.ReadCommitted {
		return 1
	}
	return 0
}

// Seek moves a cursor to Earliest or Latest.
func (c *Client) Seek(t *task.T, at *Cursor, end int64) bool {
	req := wire.ListOffsets(0, at.Topic.Name, at.Index, end)
	req.IsolationLevel = at.isolation()
	resp, r := c.call(t, leaderOf{at, &req.Topics[0].Partitions[0].CurrentLeaderEpoch}, req)
	if r == succeed {
		found := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		at.Offset = found.Offset
		at.epoch = found.LeaderEpoch
		at.consumed = false
	}
	return r == succeed
}

// Poll fetches once from the leader, and reports whether the fetch succeeded. An offset that is out of range
// moves the cursor to the end of the log.
func (c *Client) Poll(t *task.T, at *Cursor) bool { return c.poll(t, at, func() bool { return false }) }

// Receive is like Poll, but returns the records.
func (c *Client) Receive(t *task.T, at *Cursor) []contract.Record {
	if from := at.Offset; !c.Poll(t, at) || at.Offset == from {
		return nil
	}
	return c.History.ops[len(c.History.ops)-1].Records // Poll has just recorded this operation
}

// poll implements Poll. After a successful fetch, it calls current() to learn whether the response came from
// the current leader.
func (c *Client) poll(t *task.T, at *Cursor, current func() bool) bool {
	op := contract.Op{Kind: contract.Poll, Call: c.History.Now(), Partition: at.String(), From: at.Offset, ReadCommitted: at.ReadCommitted}
	r := c.validate(t, at)
	if r == succeed {
		op.Records, r = c.fetch(t, at, "")
	}
	switch r {
	case succeed:
		op.Current = current()
	case reset:
		c.Seek(t, at, Latest)
	}
	op.To = at.Offset
	if op.To != op.From || len(op.Records) > 0 {
		c.record(op)
	}
	return r == succeed
}

// validate asks a new leader where the cursor's epoch ends (KIP-320). If the epoch ends below the cursor, the
// client concludes that the log was truncated, and rewinds.
func (c *Client) validate(t *task.T, at *Cursor) reaction {
	if !c.Library.validates {
		return succeed
	}
	if _, epoch := c.Env.Find(t, at.Topic, at.Index); !at.consumed || (epoch >= 0 && epoch == at.validatedIn) {
		at.validatedIn = epoch
		return succeed
	}
	req := wire.EpochEnds(0, at.Topic.Name, at.Index, -1, at.epoch)
	current := &req.Topics[0].Partitions[0].CurrentLeaderEpoch
	resp, r := c.try(t, leaderOf{at, current}, req)
	if r != succeed {
		return r
	}
	switch found := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; {
	case found.EndOffset < 0 || found.LeaderEpoch < 0:
		return reset
	case found.EndOffset < at.Offset:
		at.Offset, at.epoch = found.EndOffset, found.LeaderEpoch
	}
	at.validatedIn = *current
	return succeed
}

// ReadAll reads a partition from one replica, up to the leader's high watermark. It begins with the
// replica's own first offset. That can be above the leader's, if the replica deleted records as an earlier leader.
// No request returns it, so ReadAll searches for it, and the checkers decide whether those records may be absent.
func (c *Client) ReadAll(t *task.T, p Partition, replica string) []contract.Record {
	op := contract.Op{Kind: contract.FinalRead, Call: c.History.Now(), Partition: p.String()}
	at := &Cursor{Partition: p, ReadCommitted: true}
	end := &Cursor{Partition: p}
	c.Seek(t, end, Latest)
	for at.Offset < end.Offset && c.Alive() && !t.Stopping() {
		if c.Reassigned != nil && c.Reassigned() {
			replica = ""
		}
		records, r := c.fetch(t, at, replica)
		op.Records = append(op.Records, records...)
		if r != reset {
			continue
		}
		refused := at.Offset
		if c.Seek(t, at, Earliest) && at.Offset <= refused && len(op.Records) == 0 {
			at.Offset = c.lastRefused(t, p, replica, refused, end.Offset) + 1
		} else {
			at.Offset = max(at.Offset, refused)
			t.Sleep(t.Now().Add(backoff))
		}
	}
	c.record(op)
	return op.Records
}

// lastRefused returns an offset below end, and at or above the refused one, that is still out of the replica's range. Its steps
// double, because the replica may begin after a gap of millions of offsets.
func (c *Client) lastRefused(t *task.T, p Partition, replica string, refused, end int64) int64 {
	for step := int64(1); refused+step < end; step *= 2 {
		if _, r := c.fetch(t, &Cursor{Partition: p, Offset: refused + step}, replica); r != reset {
			break
		}
		refused += step
	}
	return refused
}

// fetch sends one Fetch to the broker whose address is replica, or to the leader if replica is "".
func (c *Client) fetch(t *task.T, at *Cursor, replica string) ([]contract.Record, reaction) {
	req, asked := wire.Fetch(0, at.Topic.Name, at.Topic.ID, at.Index, at.Offset)
	req.MaxWaitMillis = cmp.Or(int32(c.FetchWait.Milliseconds()), 200)
	req.MinBytes = 1
	req.IsolationLevel = at.isolation()
	if replica == "" {
		req.Rack = c.Rack
		leader := leaderOf{at, &asked.CurrentLeaderEpoch}.Locate(t, &c.Router)
		replica = cmp.Or(at.preferred, leader)
	}
	s := c.session(replica)
	s.prepare(req, position{at.Partition, at.Offset, asked.CurrentLeaderEpoch})
	resp, r := c.try(t, client.Broker(replica), req)
	fetched, _ := resp.(*kmsg.FetchResponse)
	s.update(fetched)
	if r != succeed && at.preferred != "" {
		at.preferred = ""
		return nil, reroute // only the leader can say that the offset is out of range
	}
	if r != succeed || (req.SessionEpoch > 0 && len(fetched.Topics) == 0) {
		return nil, r
	}
	if id := fetched.Topics[0].Partitions[0].PreferredReadReplica; id >= 0 {
		at.preferred = c.Env.BrokerAddr(id)
	}
	records, intact := at.advance(&fetched.Topics[0].Partitions[0])
	if !intact {
		c.die(kmsg.Fetch, kerr.CorruptMessage.Code)
	}
	return records, r
}

// advance moves the cursor past the batches in a Fetch response, and returns the records that the application
// may see. The second result is false if the response has a corrupt batch.
func (at *Cursor) advance(p *kmsg.FetchResponseTopicPartition) (out []contract.Record, intact bool) {
	if !at.ReadCommitted {
		p.AbortedTransactions = nil
	}
	f := wire.Read(p.RecordBatches, at.Offset, p.AbortedTransactions)
	for _, r := range f.Records {
		out = append(out, received(r))
	}
	if f.Last != nil {
		at.Offset = f.Last.Last + 1
		at.epoch = f.Last.Epoch
		at.consumed = true
	}
	return out, f.Err == nil && f.Invalid == ""
}

// received converts a fetched record for the history. The ID is the key of the record's first header, or its
// value if it has no header.
func received(r logfile.Record) contract.Record {
	out := contract.Record{ID: string(r.Value), Offset: r.Offset, Key: string(r.Key), Tombstone: r.Value == nil && len(r.Key) > 0}
	out.Digest = client.Digest(r.Key, r.Value, r.Headers) + uint64(r.Timestamp)
	if len(r.Headers) > 0 {
		out.ID = r.Headers[0].Key
	}
	return out
}
