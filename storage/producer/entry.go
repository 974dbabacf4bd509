package producer

import (
	"cmp"
	"slices"

	"seedlog/storage/record"
)

// BatchesKept is how many batches of each producer are remembered: as many as a producer may
// have in flight (KAFKA-5494).
const BatchesKept = 5

// runMax is half of the sequence space. Sequence numbers wrap around, so if a seems to be more than runMax
// behind b, then a is treated as ahead of b.
const runMax = 1 << 30

// precedes reports whether sequence number a comes before b, allowing for wraparound.
func precedes(a, b int32) bool { return a != b && record.SubSequence(b, a) < runMax }

// None stands for a missing offset.
const None int64 = -1

// Batch holds the sequence numbers and offsets of a batch that a producer has appended, so that a retry can be
// recognized.
type Batch struct {
	LastSeq     int32
	LastOffset  int64
	OffsetDelta int32 // last offset - first offset = last sequence - first sequence
	Timestamp   int64 // the largest in the batch, ms
}

// FirstSeq is the sequence of the first record, or -1 if the batch has no sequences.
func (b Batch) FirstSeq() int32 {
	if b.LastSeq < 0 {
		return record.NoSequence
	}
	return record.SubSequence(b.LastSeq, b.OffsetDelta)
}

// FirstOffset is the offset of the first record.
func (b Batch) FirstOffset() int64 { return b.LastOffset - int64(b.OffsetDelta) }

// Entry is the state of one producer.
type Entry struct {
	ProducerID       int64
	Epoch            int16
	CoordinatorEpoch int32 // the coordinator epoch in the producer's last transaction marker, or -1
	LastTimestamp    int64 // the timestamp of the producer's last batch or marker, in milliseconds
	TxnFirstOffset   int64 // the first offset of the producer's open transaction, or None

	batches [BatchesKept]Batch // the oldest first
	n       int
	run     int64 // how many records up to LastSeq are known to have been appended without a gap
	// activeMs is the broker's time when it applied the last batch or marker, or 0 without a clock.
	activeMs int64
	// abridged is set if the log may hold earlier batches of the producer that Entry.run does not count. That
	// happens if the entry came from a snapshot with only the last batch.
	abridged bool
	// span is the value that State.span had when the producer's last batch was applied, or 0 if unknown. If the
	// two differ, the state may have skipped compacted offsets since, and with them later batches of this
	// producer.
	span int64
}

func newEntry(id int64) Entry {
	return Entry{
		ProducerID: id, Epoch: record.NoProducerEpoch, CoordinatorEpoch: -1,
		LastTimestamp: record.NoTimestamp, TxnFirstOffset: None,
	}
}

// Batches returns the remembered batches of the current epoch, the oldest first.
func (e *Entry) Batches() []Batch { return e.batches[:e.n:e.n] }

// LastBatch returns the last batch of the current epoch, if one is remembered.
func (e *Entry) LastBatch() (Batch, bool) {
	if e.n == 0 {
		return Batch{LastSeq: record.NoSequence, LastOffset: None}, false
	}
	return e.batches[e.n-1], true
}

// LastSeq is the sequence of the last record, -1 if none is known.
func (e *Entry) LastSeq() int32 {
	b, _ := e.LastBatch()
	return b.LastSeq
}

func (e *Entry) setEpoch(epoch int16) {
	if e.Epoch != epoch {
		e.Epoch = epoch
		// Sequences begin at 0 again in each epoch. If the old batches stayed, a new batch with the same sequences
		// would be acknowledged as a retry and never stored.
		e.n = 0
		e.run = 0
		e.abridged = false
	}
}

func (e *Entry) add(b Batch) {
	if (e.n > 0 && record.AddSequence(e.LastSeq(), 1) != b.FirstSeq()) || e.n == 0 {
		e.run = 0
	}
	e.run = min(e.run+int64(b.OffsetDelta)+1, runMax)

	if e.n == BatchesKept {
		copy(e.batches[:], e.batches[1:])
		e.n--
	}
	e.batches[e.n] = b
	e.n++
	e.LastTimestamp = b.Timestamp
}

// find returns the remembered batch with exactly these sequences.
func (e *Entry) find(firstSeq, lastSeq int32) (Batch, bool) {
	for _, b := range e.Batches() {
		if b.LastSeq == lastSeq && b.FirstSeq() == firstSeq {
			return b, true
		}
	}
	return Batch{}, false
}

// overlaps reports whether a remembered batch has any of these sequences. Unless find returns that batch, the
// client has built another batch from the same sequences, possibly with other records.
func (e *Entry) overlaps(firstSeq, lastSeq int32) bool {
	return slices.ContainsFunc(e.Batches(), func(b Batch) bool {
		return !precedes(lastSeq, b.FirstSeq()) && !precedes(b.LastSeq, firstSeq)
	})
}

// appended reports whether the sequences firstSeq to lastSeq are known to be in the log, that is, whether they
// are among the last e.run sequences. Lower sequences may never have arrived, because a producer's first batch
// may have any sequence.
func (e *Entry) appended(firstSeq, lastSeq int32) bool {
	if e.LastSeq() < 0 {
		return false
	}
	behind := int64(record.SubSequence(e.LastSeq(), firstSeq)) + 1
	length := int64(record.SubSequence(lastSeq, firstSeq)) + 1
	return behind <= e.run && length <= behind
}

func (e *Entry) expired(nowMs, expirationMs int64) bool {
	// The broker's time comes first, because clients choose timestamps: a live producer of old events would expire at
	// once. A producer that is forgotten before expirationMs has passed may still retry, and the retry would be stored
	// again.
	return e.TxnFirstOffset == None && nowMs-cmp.Or(e.activeMs, e.LastTimestamp) >= expirationMs
}
