// Package refused remembers the batches of one connection that Produce has refused with a retriable error.
//
// A producer sends its next batch before it reads that error. If the cause has passed meanwhile, for example
// because the broker has learned of the topic, the next batch would overtake the refused one. The log cannot
// notice that if it does not know the producer, and it may not have existed at the refusal.
package refused

import (
	"encoding/binary"
	"hash/fnv"
	"time"

	"seedlog/clock"
	"seedlog/storage/record"
)

const (
	// batchesMax bounds the refusals that one connection remembers.
	batchesMax = 4096
	// Lifetime is how long a refusal matters: the Java producer's default delivery timeout, after which the
	// batch is not retried.
	Lifetime = 2 * time.Minute //fixed: follows the clients' timeout, which is not shortened
)

// Partition identifies where a batch was sent. Topic is the topic's ID, or its name if the ID is unknown.
type Partition struct {
	Topic []byte
	Index int32
}

// Batches holds a connection's last refusal for each partition and producer. The zero value is empty.
type Batches struct {
	last  map[uint64]refusal
	until clock.Instant // when all refusals have ended
}

type refusal struct {
	sequence, next int32 // the base sequences of the batch and of its successor
	until          clock.Instant
}

// Holds reports whether there are refusals, possibly expired ones.
func (b *Batches) Holds() bool { return len(b.last) > 0 }

// Add remembers a refused batch until the given time.
func (b *Batches) Add(p Partition, h *record.Header, until clock.Instant) {
	if !h.HasProducerID() || h.BaseSequence < 0 {
		return
	}
	if b.last == nil || len(b.last) >= batchesMax {
		b.last = map[uint64]refusal{}
	}
	b.last[key(p, h)] = refusal{h.BaseSequence, record.AddSequence(h.LastSequence(), 1), until}
	b.until = max(b.until, until)
}

// Before returns the base sequence of the refused batch that h directly follows. In any case it forgets
// the last refusal of h's producer in p.
func (b *Batches) Before(p Partition, h *record.Header, now clock.Instant) (sequence int32, ok bool) {
	if now >= b.until {
		b.last = nil
	}
	k := key(p, h)
	r, ok := b.last[k]
	delete(b.last, k)
	return r.sequence, ok && r.next == h.BaseSequence && now < r.until
}

// key is a hash, so that the memory does not depend on the length of topic names. A collision costs at
// most one retry.
func key(p Partition, h *record.Header) uint64 {
	var b [14]byte
	binary.BigEndian.PutUint64(b[0:], uint64(h.ProducerID))
	binary.BigEndian.PutUint16(b[8:], uint16(h.ProducerEpoch))
	binary.BigEndian.PutUint32(b[10:], uint32(p.Index))
	sum := fnv.New64a()
	sum.Write(b[:])
	sum.Write(p.Topic)
	return sum.Sum64()
}
