package libclient

import (
	"slices"

	"seedlog/checker/contract"
	"seedlog/clock"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// inFlightMax is max.in.flight.requests.per.connection.
const inFlightMax = 5

// batch is a record batch that is not yet acknowledged.
type batch struct {
	queue   *queue
	records []client.Record
	sends   []*contract.Op
	// sequence is -1 until the batch is first sent.
	sequence int32
	inFlight bool
	sentTo   string
	// renumbered is set if the sequence has changed since the batch was last sent.
	renumbered bool
	// overtaken counts the later batches that were sent before this one was acknowledged.
	overtaken int
	retryAt   clock.Instant
}

func (b *batch) size() int32 { return int32(len(b.records)) }

// queue holds a producer's batches for one partition, oldest first. It decides which may be sent.
type queue struct {
	Partition
	batches []*batch
	// identity is the producer ID and epoch under which the batches got their sequence numbers.
	identity wire.Producer
	// next is the sequence number for the next new batch. acknowledged is the sequence number just after the last
	// acknowledged batch.
	next, acknowledged int32
	// draining is set when a batch fails, and cleared when the next one is sent. While it is set, a librdkafka
	// producer sends nothing until all its batches in flight have their responses.
	draining bool
	// stored is set once a batch has been acknowledged.
	stored bool
}

func (q *queue) inFlight() (n int) {
	for _, b := range q.batches {
		if b.inFlight {
			n++
		}
	}
	return n
}

// ready returns the batch that a producer may send now, or nil.
func (q *queue) ready(l *Library, current wire.Producer, now clock.Instant) *batch {
	i := slices.IndexFunc(q.batches, func(b *batch) bool { return !b.inFlight })
	if i < 0 || q.batches[i].retryAt > now {
		return nil
	}
	// The Java producer retries a batch only if it is the partition's oldest, and finishes the batches of an old
	// producer epoch before it sends any in the new one. l.drains selects librdkafka's rule instead.
	waits := i > 0 && (q.batches[i].sequence >= 0 || q.identity != current)
	if l.drains {
		waits = q.inFlight() >= inFlightMax || (q.draining && q.inFlight() > 0)
	}
	if waits {
		return nil
	}
	return q.batches[i]
}

// awaitsOtherBroker reports whether nothing may be sent to addr yet, because a former leader has a batch in
// flight. librdkafka always waits for that batch. The Java producer does not. So if it has stored nothing in the
// partition, the new leader takes the later batch for the first one of an expired producer. The contract
// excludes that case, and the model waits there too.
func (q *queue) awaitsOtherBroker(l *Library, addr string) bool {
	return (l.drains || !q.stored) && slices.ContainsFunc(q.batches, func(b *batch) bool { return b.inFlight && b.sentTo != addr })
}

// take assigns a sequence number to a ready batch, if it needs one, and marks it as in flight.
func (q *queue) take(b *batch, l *Library, current wire.Producer) {
	if q.identity != current && (l.drains || b.sequence < 0) {
		q.restart(current)
	}
	if b.sequence < 0 {
		b.sequence = q.next
		q.next += b.size()
		for _, earlier := range q.batches[:slices.Index(q.batches, b)] {
			earlier.overtaken++
		}
	}
	b.inFlight = true
	b.renumbered = false
	q.draining = false
}

// restart switches the queue to the given producer ID and epoch, and gives the batches that were already sent
// new sequence numbers, starting from 0.
func (q *queue) restart(current wire.Producer) {
	q.identity = current
	q.acknowledged = 0
	q.renumber(q.batches, 0)
}

func (q *queue) renumber(batches []*batch, from int32) {
	q.next = from
	for _, b := range batches {
		if b.sequence >= 0 {
			b.sequence = q.next
			b.renumbered = true
			q.next += b.size()
		}
	}
}
