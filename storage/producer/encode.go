package producer

import (
	"encoding/binary"
	"fmt"
)

// Encode encodes all that a replay of the log would restore. Unlike a snapshot, it has the
// transactions that ended above the high watermark.
//
// All numbers are varints:
//
//	end · count of producers · each: id, epoch, coordinator epoch, timestamp, first offset of the open
//	transaction, run, count of batches · each: last sequence, last offset, offset delta, timestamp
//	count of ended transactions · each: producer id, first offset, last offset
//	incomplete since · for each producer: time of its last write, flags
//
// The fields from "incomplete since" on are omitted if all their times are 0. Earlier releases never wrote them.
func (s *State) Encode(end int64) (b []byte) {
	put := func(values ...int64) {
		for _, v := range values {
			b = binary.AppendVarint(b, v)
		}
	}
	put(end, int64(s.Len()))
	timed := s.Incomplete()
	for e := range s.entries.all() {
		timed = timed || e.activeMs != 0
		put(e.ProducerID, int64(e.Epoch), int64(e.CoordinatorEpoch), e.LastTimestamp, e.TxnFirstOffset, e.run, int64(e.n))
		for _, x := range e.Batches() {
			put(int64(x.LastSeq), x.LastOffset, int64(x.OffsetDelta), x.Timestamp)
		}
	}
	put(int64(len(s.unreplicated)))
	for _, x := range s.unreplicated {
		put(x.ProducerID, x.FirstOffset, x.LastOffset)
	}
	if !timed {
		return b
	}
	put(s.incompleteMs)
	for e := range s.entries.all() {
		put(e.activeMs, int64(s.flags(e)))
	}
	return b
}

// Decode reverses [State.Encode]. It returns ErrSnapshot if b is invalid.
func Decode(b []byte) (*State, error) {
	r := varints{rest: b}
	s := NewState(r.next())
	var entries []*Entry
	for range r.count(len(b)) {
		e := r.entry()
		entries = append(entries, e)
		s.insert(e)
	}
	for range r.count(len(b)) {
		s.unreplicated = insertTxn(s.unreplicated, Txn{ProducerID: r.next(), FirstOffset: r.next(), LastOffset: r.next()})
	}
	if len(r.rest) > 0 {
		s.incompleteMs = r.next()
		for _, e := range entries {
			e.activeMs = r.next()
			s.setFlags(e, int32(r.next()))
		}
	}
	if r.bad || len(r.rest) > 0 {
		return nil, fmt.Errorf("%w: invalid producer state of %d bytes", ErrSnapshot, len(b))
	}
	return s, nil
}

// varints decodes a sequence of varints. After an error, every read returns 0.
type varints struct {
	rest []byte
	bad  bool
}

func (r *varints) next() int64 {
	v, n := binary.Varint(r.rest)
	r.bad = r.bad || n <= 0
	if r.bad {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *varints) count(most int) int {
	n := r.next()
	r.bad = r.bad || n < 0 || n > int64(most)
	if r.bad {
		return 0
	}
	return int(n)
}

func (r *varints) entry() *Entry {
	e := &Entry{
		ProducerID: r.next(), Epoch: int16(r.next()), CoordinatorEpoch: int32(r.next()), LastTimestamp: r.next(),
		TxnFirstOffset: r.next(), run: min(r.next(), runMax), n: r.count(BatchesKept),
	}
	for i := range e.n {
		e.batches[i] = Batch{LastSeq: int32(r.next()), LastOffset: r.next(), OffsetDelta: int32(r.next()), Timestamp: r.next()}
	}
	return e
}
