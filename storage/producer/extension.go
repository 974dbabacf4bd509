package producer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"seedlog/storage/record"
)

// The overview of retries is in doc.go.

// Kafka's snapshot format holds only one batch for each producer. Seedlog needs more, but must keep that
// layout: earlier Seedlog releases also read the snapshots in the object store, and reject any other layout.
// So FullSnapshot puts the additional data in extension entries, which look like producers that expired long
// ago: they have an unused ID, no timestamp and no open transaction. The epoch field holds the kind of
// extension, one of these constants. See docs/formats/producer-snapshot.md.
const (
	extBatch      = iota // an older batch of the preceding producer; several such entries are ordered newest first
	extProducer          // the preceding producer's Entry.run, its flags, and the time of its last write
	extIncomplete        // marks a state that may lack some producers; see State.Incomplete
)

const (
	flagAbridged = 1
	// flagLatest means that the producer's last known batch is certainly its latest. The State has seen every
	// offset after that batch, so compaction cannot have removed a later batch unnoticed.
	flagLatest = 2
	// An extension stores extTimeBase minus its timestamp in the transaction field. The result is always below
	// None, which identifies the entry as an extension.
	extTimeBase = -3
)

func (s *State) flags(e *Entry) (flags int32) {
	if e.abridged {
		flags |= flagAbridged
	}
	if e.span == s.span {
		flags |= flagLatest
	}
	return flags
}

func (s *State) setFlags(e *Entry, flags int32) {
	e.abridged = flags&flagAbridged != 0
	if flags&flagLatest != 0 {
		e.span = s.span
	}
}

// FullSnapshot is like Snapshot, but adds the state needed to detect duplicates and expire producers.
// [Restore] reads it.
func (s *State) FullSnapshot() []byte {
	b := make([]byte, snapshotHeaderSize, snapshotHeaderSize+2*s.Len()*snapshotEntrySize)
	unusedID := int64(math.MaxInt64)
	extend := func(kind int16, fields Batch) {
		for s.entries.get(unusedID) != nil {
			unusedID--
		}
		x := newEntry(unusedID)
		x.Epoch = kind
		x.batches[0] = fields
		x.n = 1
		x.TxnFirstOffset = extTimeBase - min(max(fields.Timestamp, record.NoTimestamp), math.MaxInt64+extTimeBase)
		b = appendEntry(b, &x)
		unusedID--
	}
	for e := range s.entries.all() {
		b = appendEntry(b, e)
		for i := e.n - 2; i >= 0; i-- {
			extend(extBatch, e.batches[i])
		}
		last, _ := e.LastBatch()
		extend(extProducer, Batch{LastSeq: int32(e.run), LastOffset: last.Timestamp, OffsetDelta: s.flags(e), Timestamp: e.activeMs})
	}
	if s.Incomplete() {
		extend(extIncomplete, Batch{Timestamp: s.incompleteMs})
	}
	return sealSnapshot(b)
}

func txnField(entry []byte) int64 { return int64(binary.BigEndian.Uint64(entry[38:])) }

// Abridge converts a FullSnapshot to a snapshot as Kafka writes it, by removing the extension entries. The
// argument must be a valid snapshot.
func Abridge(full []byte) []byte {
	b := make([]byte, snapshotHeaderSize)
	for entry := range slices.Chunk(full[snapshotHeaderSize:], snapshotEntrySize) {
		if txnField(entry) >= None {
			b = append(b, entry...)
		}
	}
	return sealSnapshot(b)
}

// Matches reports whether its second argument is a valid snapshot that Abridge converts to its first argument.
func Matches(abridged, full []byte) bool {
	return checkSnapshot(full) == nil && bytes.Equal(Abridge(full), abridged)
}

// RestorePair is like Restore, for a snapshot that is stored both in Kafka's format (the argument "abridged")
// and as a FullSnapshot (the argument "full"). If the two do not match, it restores Kafka's format, takes
// details from the FullSnapshot only for the producers on which both agree, and marks the state as Incomplete.
func RestorePair(offset int64, abridged, full []byte, nowMs int64) (*State, error) {
	if Matches(abridged, full) {
		return Restore(offset, full, nowMs)
	}
	s, err := Restore(offset, abridged, nowMs)
	if err != nil {
		return nil, err
	}
	s.incompleteMs = max(nowMs, 1)
	if other, err := Restore(offset, full, nowMs); err == nil {
		for e := range other.entries.all() {
			if own := s.entries.edit(e.ProducerID); own != nil && bytes.Equal(appendEntry(nil, own), appendEntry(nil, e)) {
				*own = *e
			}
		}
	}
	return s, nil
}

// Restore returns the state in a snapshot taken at offset, without expiring producers. It returns ErrSnapshot
// if b is invalid.
func Restore(offset int64, b []byte, nowMs int64) (*State, error) {
	if err := checkSnapshot(b); err != nil {
		return nil, err
	}
	s := NewState(offset)
	var last *Entry
	for b = b[snapshotHeaderSize:]; len(b) > 0; b = b[snapshotEntrySize:] {
		if txn := txnField(b); txn < None {
			fields := decodeBatch(b)
			fields.Timestamp = extTimeBase - txn
			s.applyExtension(last, int16(binary.BigEndian.Uint16(b[8:])), fields)
			continue
		}
		e := decodeEntry(b)
		if e.ProducerID < 0 || s.entries.get(e.ProducerID) != nil {
			return nil, fmt.Errorf("%w: producer id %d, negative or twice", ErrSnapshot, e.ProducerID)
		}
		last = &e
		s.insert(last)
	}
	s.Upgrade(nowMs)
	return s, nil
}

// applyExtension applies an extension entry, and ignores unknown kinds. e is the preceding producer, or nil.
func (s *State) applyExtension(e *Entry, kind int16, fields Batch) {
	switch {
	case kind == extIncomplete:
		s.incompleteMs = fields.Timestamp
	case e == nil:
	case kind == extBatch:
		// A client may retry any of its last five batches, also after this broker has restarted.
		e.prepend(fields)
	case kind == extProducer:
		e.run = min(int64(fields.LastSeq), runMax)
		e.activeMs = fields.Timestamp
		s.setFlags(e, fields.OffsetDelta)
		if e.n > 0 {
			// LastOffset carries the last batch's timestamp, as the producer's own entry may hold that of a marker.
			e.batches[e.n-1].Timestamp = fields.LastOffset
		}
	}
}

// Upgrade fills in what a snapshot from Kafka or an earlier Seedlog release does not say about its producers.
// Their idle time is unknown, so it counts from now. It also sets Entry.abridged, because the log may have
// batches that their entries lack.
func (s *State) Upgrade(nowMs int64) {
	for i := range s.entries.pages {
		p := &s.entries.pages[i]
		p.own()
		for _, e := range p.entries {
			if e.activeMs == 0 {
				e.activeMs = nowMs
				e.abridged = true
			}
		}
	}
}
