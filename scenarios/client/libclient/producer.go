package libclient

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/logfile"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Producer is an idempotent or transactional producer. Its batches never expire, because the faults
// end long before the default delivery timeout.
type Producer struct {
	*Client
	// TransactionalID is empty for an idempotent producer.
	TransactionalID string
	TxnTimeout      time.Duration
	Codec           client.Codec
	// Edit, if set, may change a record before it is queued. It must keep the ID, which is the key of the first header
	// or else the value. It returns the record's contract.Op.Expires.
	Edit func(t *task.T, to Partition, r *client.Record) (expires time.Duration)
	// AbandonedByName is set once the producer has given up on a request that names its topics by name alone.
	AbandonedByName bool

	identity wire.Producer
	queues   []*queue
	links    map[string]*link
	txn      transaction
	// bumping is set while the producer waits to take a new epoch.
	bumping bool
	// finished is raised when a batch leaves its queue.
	finished *task.Signal
}

// Start obtains a producer ID. It reports whether that succeeded, so that the producer can be used.
func (p *Producer) Start(t *task.T) bool {
	p.identity = wire.NewProducer(p.TransactionalID)
	p.links = map[string]*link{}
	p.finished = task.NewSignal(t.Runtime(), "producer")
	t.Go("metadata", p.refresh)
	if p.TransactionalID == "" {
		return p.init(t)
	}
	p.fencing.TransactionalID = p.TransactionalID
	op := p.begin(contract.Op{Kind: contract.InitTxn, TransactionalID: p.TransactionalID})
	return p.end(op, p.init(t))
}

// Close stops the producer without flushing.
func (p *Producer) Close() { p.closed = true }

func (p *Producer) init(t *task.T) bool {
	var to client.Destination = client.AnyBroker{}
	if p.TransactionalID != "" {
		to = client.TxnCoordinator(p.TransactionalID)
	}
	resp, r := p.call(t, to, p.identity.Init(0, p.TxnTimeout))
	if r == succeed {
		p.identity.Adopt(resp)
		p.bumping = false
	}
	return r == succeed
}

// refresh periodically looks up the leaders of the partitions that have queued batches, and sends the batches
// whose retry backoff has ended.
func (p *Producer) refresh(t *task.T) {
	for p.Alive() && t.Sleep(t.Now().Add(backoff/2)) {
		for _, q := range p.queues {
			if len(q.batches) > 0 {
				p.Env.Find(t, q.Topic, q.Index)
			}
		}
		p.dispatch(t)
	}
	p.Client.Close()
	p.finished.Raise()
}

// Send queues one batch, whose records have the timestamp unixMilli.
func (p *Producer) Send(t *task.T, to Partition, unixMilli int64, records ...contract.Record) {
	if !p.Alive() || (p.TransactionalID != "" && !p.addPartition(t, to)) {
		return
	}
	i := slices.IndexFunc(p.queues, func(q *queue) bool { return q.Partition == to })
	if i < 0 {
		i = len(p.queues)
		p.queues = append(p.queues, &queue{Partition: to})
	}
	b := &batch{queue: p.queues[i], sequence: -1}
	for _, r := range records {
		out := client.Record{Timestamp: unixMilli, Headers: []logfile.Header{{Key: r.ID}}}
		if r.Key != "" {
			out.Key = []byte(r.Key)
		}
		if !r.Tombstone {
			out.Value = []byte(r.ID + p.Padding)
		}
		var expires time.Duration
		if p.Edit != nil {
			expires = p.Edit(t, to, &out)
		}
		r.Offset = -1
		r.Digest = client.Digest(out.Key, out.Value, out.Headers) + uint64(out.Timestamp)
		b.records = append(b.records, out)
		b.sends = append(b.sends, p.begin(contract.Op{Kind: contract.Send, Partition: to.String(), Record: r, Txn: p.txn.name, Expires: expires}))
	}
	b.queue.batches = append(b.queue.batches, b)
	p.dispatch(t)
}

// Flush waits until no partition has more than the given number of unfinished batches.
func (p *Producer) Flush(t *task.T, most int) {
	for !t.Stopping() {
		seen := p.finished.Generation()
		if !p.Alive() || !slices.ContainsFunc(p.queues, func(q *queue) bool { return len(q.batches) > most }) {
			return
		}
		p.finished.Wait(t, seen, clock.Never)
	}
}

// complete handles the response to a batch.
func (p *Producer) complete(b *batch, code int16, offset int64, now clock.Instant) {
	q := b.queue
	r := p.react(b.sentTo, kmsg.Produce, code)
	b.inFlight = false
	b.retryAt = now.Add(backoff)
	if r == sequence && p.mayBeForgotten(b) && p.mayHaveLeftLocalLog(b) {
		// The leader cannot recognize this retry, and Kafka cannot either. The contract excludes that case, so the
		// model ends the producer, which leaves the outcomes of its batches unknown.
		p.Env.Rec.Excuse(checker.Contract, checker.UnrecognizedRetry)
		p.Close()
		return
	}
	if r == sequence {
		r = p.Library.laterOutOfOrder
		if b.sequence == q.acknowledged && !b.renumbered {
			r = p.Library.nextOutOfOrder
		}
	}
	q.draining = q.draining || r != succeed
	switch transactional := p.TransactionalID != ""; {
	case r == succeed:
		for p.Library.drains && q.batches[0] != b && !q.batches[0].inFlight {
			p.finish(q.batches[0], true, -1)
		}
		q.acknowledged = max(q.acknowledged, b.sequence+b.size())
		q.stored = true
		p.finish(b, true, offset)
	case r == retry:
	case r == reroute:
		p.Env.Outdated()
	case r == fatal, r == fail && !transactional: // the application exits if a record cannot be delivered
		p.die(kmsg.Produce, code)
	case transactional:
		if !p.Library.drains {
			q.renumber(q.batches[slices.Index(q.batches, b)+1:], b.sequence)
			r = bump // the Java client takes a new epoch after any failed batch
		}
		p.finish(b, false, -1)
		p.note(r)
	case p.Library.drains:
		p.bumping = true
	default:
		p.identity.Epoch++
		q.restart(p.identity)
	}
}

// mayBeForgotten reports whether a stored batch may be missing from the leader's producer state. A leader remembers
// five batches, and only a Java producer sends an older retry. Faults can also remove the snapshots.
func (p *Producer) mayBeForgotten(b *batch) bool {
	if len(b.sends) == 0 {
		return false
	}
	tooOld := b.overtaken >= inFlightMax && !p.Library.drains && p.TransactionalID == ""
	return tooOld || (p.History.MayHaveForgotten != nil && p.History.MayHaveForgotten(b.sends[0].Call))
}

// mayHaveLeftLocalLog reports whether the segments that the leader searches may lack a stored batch, or one of its records.
// Most records of a compacted topic soon have a successor, so compaction counts only if it has really changed the batch.
func (p *Producer) mayHaveLeftLocalLog(b *batch) bool {
	h := p.History
	id := BatchID{b.sends[0].Partition, b.queue.identity.ID, b.queue.identity.Epoch, b.sequence}
	for i, send := range b.sends {
		deleted, compacted := contract.MayBeRemoved(h.Ops(), send, h.Now())
		if (deleted && i == 0) || (compacted && h.Compacted != nil && h.Compacted(b.sentTo, id)) {
			return true
		}
	}
	return p.Env.Rec.TopicConfigs(b.queue.Topic.Name)["remote.storage.enable"] == "true"
}

func (p *Producer) finish(b *batch, ok bool, offset int64) {
	b.queue.batches = slices.DeleteFunc(b.queue.batches, func(o *batch) bool { return o == b })
	for i, op := range b.sends {
		if offset >= 0 {
			op.Record.Offset = offset + int64(i)
		}
		p.end(op, ok)
	}
}

// dispatch starts a sender for each broker that has a batch ready.
func (p *Producer) dispatch(t *task.T) {
	if p.bumping && p.TransactionalID == "" && !slices.ContainsFunc(p.queues, func(q *queue) bool { return q.inFlight() > 0 }) {
		p.identity.Epoch++
		p.bumping = false
	}
	if p.txn.failed {
		p.purge()
	}
	for _, q := range p.queues {
		if addr, _ := p.Env.Leader(q.Topic, q.Index); addr != "" {
			if p.links[addr] == nil {
				p.links[addr] = &link{Link: &client.Link{Env: &p.Env, Addr: addr, ClientID: p.Name}, p: p}
			}
			p.links[addr].wake(t)
		}
	}
}

// purge fails the batches of a failed transaction that are not in flight. When it imitates the Java client, it
// spares the batches that have been sent before, because that client keeps retrying them.
func (p *Producer) purge() {
	for _, q := range p.queues {
		for _, b := range slices.Clone(q.batches) {
			if !b.inFlight && (b.sequence < 0 || p.Library.drains) {
				p.finish(b, false, -1)
			}
		}
	}
	p.finished.Raise()
}

// WriteToLeader makes one attempt to write a record with acks=1 and without a producer ID, and reports whether it was
// acknowledged. A failed attempt may have stored the record, so a retry needs a record with another ID.
func (c *Client) WriteToLeader(t *task.T, to Partition, r contract.Record) bool {
	r.Offset = -1
	op := c.begin(contract.Op{Kind: contract.Send, Partition: to.String(), Record: r})
	out := client.Record{Timestamp: t.UnixMilli(), Headers: []logfile.Header{{Key: r.ID}}, Value: []byte(r.ID + c.Padding)}
	req := client.ProduceRequest(to.Topic, to.Index, 0, 1, client.Encode(client.NoProducer, []client.Record{out}))
	req.TimeoutMillis = int32(c.RequestTimeout.Milliseconds())

	resp, reaction := c.try(t, to, req)
	if reaction == succeed {
		_, op.Record.Offset = outcome(resp.(*kmsg.ProduceResponse), to)
	}
	return c.end(op, reaction == succeed)
}
