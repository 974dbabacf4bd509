package producer

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"seedlog/storage/record"
)

// The overview of retries is in doc.go.

// Origin is the source of an append, which determines the checks that apply.
type Origin int8

const (
	// Client batches are checked in full.
	Client Origin = iota
	// Coordinator batches (offset commits, markers) have no sequences; their epoch is checked.
	Coordinator
	// Replication batches were checked by the leader.
	Replication
)

// Append describes a data batch that is being appended.
type Append struct {
	Origin        Origin
	ProducerID    int64
	Epoch         int16
	FirstSeq      int32
	LastSeq       int32
	FirstOffset   int64
	LastOffset    int64
	MaxTimestamp  int64 // ms
	Transactional bool
}

// FromHeader describes the batch with header h, as appended at baseOffset.
func FromHeader(h *record.Header, baseOffset int64, origin Origin) Append {
	return Append{
		Origin: origin, ProducerID: h.ProducerID, Epoch: h.ProducerEpoch,
		FirstSeq: h.BaseSequence, LastSeq: h.LastSequence(),
		FirstOffset: baseOffset, LastOffset: baseOffset + int64(h.LastOffsetDelta),
		MaxTimestamp: h.MaxTimestamp, Transactional: h.IsTransactional(),
	}
}

// Marker describes a transaction marker that is being appended.
type Marker struct {
	Origin           Origin
	ProducerID       int64
	Epoch            int16
	CoordinatorEpoch int32
	Offset           int64
	Timestamp        int64 // ms
	Abort            bool
}

// Txn is a transaction on this partition, open while LastOffset is None.
type Txn struct {
	ProducerID  int64
	FirstOffset int64
	LastOffset  int64 // the offset of the commit or abort marker
}

// Completed is a transaction that a marker has ended. If it was aborted, it becomes an entry of the
// transaction index.
type Completed struct {
	ProducerID  int64
	FirstOffset int64
	LastOffset  int64 // the offset of the commit or abort marker
	Aborted     bool
	// LastStableOffset is the last stable offset that the partition will have once the marker is replicated. The
	// transaction index stores it.
	LastStableOffset int64
}

// State is the producer state of one partition. It is not safe for concurrent use.
type State struct {
	entries table
	// The field "ongoing" lists the open transactions. The field "unreplicated" lists the completed ones whose
	// marker is at or above the high watermark. Both are sorted by first offset.
	ongoing      []Txn
	unreplicated []Txn
	end          int64                   // the state covers the log below this offset
	verifying    map[int64]*Verification // the tokens of pending transaction verifications (KIP-890), by producer id
	refusals     map[int64]refusal       // the sequences of batches that were refused and not appended since, by producer id
	markers      map[int64]Attempt       // by producer id, the newest coordinator request whose marker was accepted
	nowMs        int64                   // the broker's time, as last set by SetClock
	// incompleteMs is the time since which the state has been incomplete (see Incomplete), or 0.
	incompleteMs int64
	// span identifies the current gapless run of applied offsets. It starts at 1, and increases each time the
	// state skips offsets that compaction has removed.
	span int64
	// shrunk is set once a producer has been removed.
	shrunk bool
	undo   undoLog
}

// NewState returns the state of an empty log that starts at offset.
func NewState(offset int64) *State {
	return &State{end: offset, span: 1}
}

// Clone returns a copy that another task may read while s changes. It copies no entries, so its cost is a small
// fraction of reading them. The copy has what [State.Encode] keeps, and no pending verifications or refusals.
func (s *State) Clone() *State {
	return &State{
		entries: s.entries.clone(), ongoing: slices.Clone(s.ongoing), unreplicated: slices.Clone(s.unreplicated),
		end: s.end, nowMs: s.nowMs, incompleteMs: s.incompleteMs, span: s.span, shrunk: s.shrunk,
	}
}

// End returns the offset below which the state covers the log. A producer snapshot's file is named after this
// offset.
func (s *State) End() int64 { return s.end }

// SetEnd records that the log has been applied up to the given offset. If that skips offsets, the state
// assumes that compaction has removed them.
func (s *State) SetEnd(end int64) {
	if end > s.end {
		s.span++
	}
	s.end = end
	s.sealUndo()
}

// SetClock sets the broker's time for the batches and markers that are applied next. Expire counts a producer
// as idle from the time that was set when its last batch or marker was applied. If SetClock is never called,
// Expire uses record timestamps, which clients choose.
func (s *State) SetClock(nowMs int64) { s.nowMs = nowMs }

// Len is the number of producers.
func (s *State) Len() int { return s.entries.len }

// Entry returns the state of a producer. The pointer is valid until the next change, and only for reading.
func (s *State) Entry(id int64) (*Entry, bool) {
	e := s.entries.get(id)
	return e, e != nil
}

// All yields the producers, sorted by ID. The caller must change neither them nor s.
func (s *State) All() iter.Seq[*Entry] { return s.entries.all() }

// Entries returns a copy of all producers, sorted by ID. The copies omit replica-local state, such as when a
// batch was applied.
func (s *State) Entries() []Entry {
	list := make([]Entry, 0, s.Len())
	for e := range s.entries.all() {
		list = append(list, *e)
		list[len(list)-1].activeMs = 0
		list[len(list)-1].span = 0
	}
	return list
}

// Check validates a data batch before it is appended. A batch without a producer ID always passes.
//
// For a duplicate of one of the producer's last five batches, Check returns the original as dup, and the
// caller must write nothing. An older batch whose sequences were appended gets ErrDuplicate, and dup is then the
// producer's last batch. The caller must compare it with the log, because it may have other records.
func (s *State) Check(a *Append) (dup Batch, isDup bool, err error) {
	if a.ProducerID <= record.NoProducerID || a.Origin == Replication {
		return Batch{}, false, nil
	}

	e, known := s.Entry(a.ProducerID)
	if !known {
		return Batch{}, false, nil // a new or expired producer may begin at any sequence; see CheckFirst and invariant I18
	}

	// Look for a retry before checking the sequence, by which a retry is out of order. That error would make the client
	// fail a stored batch, or store it again in a new epoch.
	if a.Origin == Client && a.Epoch == e.Epoch {
		dup, isDup = e.find(a.FirstSeq, a.LastSeq)
		if isDup {
			return dup, true, nil
		}
	}

	// A later epoch has fenced this producer instance. Applying its batch would take the entry back to the old epoch,
	// and let the instance write beside its successor.
	if a.Epoch < e.Epoch {
		return Batch{}, false, fmt.Errorf("%w: producer %d at offset %d: epoch %d, last seen %d",
			ErrEpoch, a.ProducerID, a.FirstOffset, a.Epoch, e.Epoch)
	}

	if a.Origin == Client {
		if err := e.checkSequence(a); err != nil {
			last, _ := e.LastBatch()
			return last, false, err
		}
	}

	if e.TxnFirstOffset != None && !a.Transactional {
		return Batch{}, false, fmt.Errorf("%w: producer %d at offset %d: its transaction from offset %d is open",
			ErrTxnState, a.ProducerID, a.FirstOffset, e.TxnFirstOffset)
	}
	return Batch{}, false, nil
}

func (e *Entry) checkSequence(a *Append) error {
	if a.Epoch != e.Epoch {
		if a.FirstSeq != 0 && e.Epoch != record.NoProducerEpoch {
			return fmt.Errorf("%w: producer %d at offset %d: sequence %d begins epoch %d after epoch %d",
				ErrOutOfOrder, a.ProducerID, a.FirstOffset, a.FirstSeq, a.Epoch, e.Epoch)
		}
		return nil
	}

	// Sequences wrap around to 0. Without the second case, a producer could not continue after 2³¹ records.
	last := e.LastSeq()
	if a.FirstSeq == last+1 || (last == math.MaxInt32 && a.FirstSeq == 0) {
		return nil
	}

	// Check has found no remembered batch with exactly these sequences. A batch that overlaps a remembered one is
	// therefore no retry, and needs no search in the log.
	kind := ErrOutOfOrder
	if e.appended(a.FirstSeq, a.LastSeq) && !e.overlaps(a.FirstSeq, a.LastSeq) {
		kind = ErrDuplicate
	}
	return fmt.Errorf("%w: producer %d at offset %d: sequence %d after %d", kind, a.ProducerID, a.FirstOffset, a.FirstSeq, last)
}

// Apply records an appended data batch and advances End past it. A leader calls Check first.
func (s *State) Apply(a *Append) {
	s.end = a.LastOffset + 1
	if a.ProducerID <= record.NoProducerID {
		return
	}

	s.forgetRefusals(a)
	e := s.entry(a.ProducerID, a.FirstOffset)
	e.span = s.span
	e.setEpoch(a.Epoch)
	e.add(Batch{
		LastSeq: a.LastSeq, LastOffset: a.LastOffset,
		OffsetDelta: int32(a.LastOffset - a.FirstOffset), Timestamp: a.MaxTimestamp,
	})

	if a.Transactional && e.TxnFirstOffset == None {
		e.TxnFirstOffset = a.FirstOffset
		delete(s.verifying, a.ProducerID)
		s.ongoing = insertTxn(s.ongoing, Txn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset, LastOffset: None})
	}
}

// CheckMarker validates a transaction marker before it is appended.
func (s *State) CheckMarker(m *Marker) error {
	e, known := s.Entry(m.ProducerID)
	if !known || m.Origin == Replication {
		return nil
	}
	if m.Epoch < e.Epoch {
		return fmt.Errorf("%w: marker of producer %d at offset %d: epoch %d, last seen %d",
			ErrEpoch, m.ProducerID, m.Offset, m.Epoch, e.Epoch)
	}
	if m.CoordinatorEpoch < e.CoordinatorEpoch {
		return fmt.Errorf("%w: marker of producer %d at offset %d: coordinator epoch %d, last seen %d",
			ErrCoordinatorFenced, m.ProducerID, m.Offset, m.CoordinatorEpoch, e.CoordinatorEpoch)
	}
	return nil
}

// ApplyMarker records an appended marker and advances End past it. ok reports whether the marker ended a
// transaction with data in this partition. That transaction stays unstable until the high watermark passes the
// marker.
func (s *State) ApplyMarker(m *Marker) (done Completed, ok bool) {
	s.end = m.Offset + 1
	e := s.entry(m.ProducerID, m.Offset)
	first := e.TxnFirstOffset
	e.setEpoch(m.Epoch)
	e.CoordinatorEpoch = m.CoordinatorEpoch
	e.LastTimestamp = m.Timestamp
	e.TxnFirstOffset = None
	if first == None {
		return Completed{}, false
	}
	s.ongoing = removeTxn(s.ongoing, first)
	s.unreplicated = insertTxn(s.unreplicated, Txn{ProducerID: m.ProducerID, FirstOffset: first, LastOffset: m.Offset})
	done = Completed{
		ProducerID: m.ProducerID, FirstOffset: first, LastOffset: m.Offset, Aborted: m.Abort,
		LastStableOffset: m.Offset + 1,
	}
	if len(s.ongoing) > 0 {
		done.LastStableOffset = s.ongoing[0].FirstOffset
	}
	return done, true
}

// ReadMarker parses the marker in a control batch. ok is false if compaction has emptied the batch, or if it
// holds another type of control record.
func ReadMarker(h *record.Header, batch []byte, origin Origin) (m Marker, ok bool, err error) {
	it := record.NewRecords(batch, nil, markerMaxBytes)
	defer it.Close()
	if !h.IsControl() || !it.Next() {
		return Marker{}, false, it.Err()
	}
	r := it.Record()
	t, err := record.ParseControlKey(r.Key)
	if err != nil || (t != record.Commit && t != record.Abort) {
		return Marker{}, false, err
	}
	end, err := record.ParseEndTxnMarker(r.Key, r.Value)
	if err != nil {
		return Marker{}, false, err
	}
	return Marker{
		Origin: origin, ProducerID: h.ProducerID, Epoch: h.ProducerEpoch, CoordinatorEpoch: end.CoordinatorEpoch,
		Offset: h.BaseOffset, Timestamp: r.Timestamp, Abort: end.Type == record.Abort,
	}, true, nil
}

// markerMaxBytes limits the uncompressed size of a control batch. In practice they are never compressed.
const markerMaxBytes = 1 << 16

// Replay applies a batch without checking it, and advances End past it. It is for batches that are already in
// the log: on a follower, in recovery or after a truncation. It reads the batch's bytes only if h is the
// header of a control batch. If the batch ends a transaction, Replay returns that transaction and true.
func (s *State) Replay(h *record.Header, batch []byte) (done Completed, ok bool, err error) {
	if h.BaseOffset > s.end || (h.Count == 0 && !h.HasProducerID()) {
		s.span++ // a gap or an empty batch means that compaction removed records, so a new gapless run begins
		defer s.sealUndo()
	}
	defer func() { s.end = h.NextOffset() }()

	if !h.HasProducerID() {
		return Completed{}, false, nil
	}
	if !h.IsControl() {
		a := FromHeader(h, h.BaseOffset, Replication)
		s.Apply(&a)
		return Completed{}, false, nil
	}

	m, isMarker, err := ReadMarker(h, batch, Replication)
	if err != nil || !isMarker {
		return Completed{}, false, err
	}
	done, ok = s.ApplyMarker(&m)
	return done, ok, nil
}

// entry returns the entry of a producer that has just written at offset, and creates the entry if there is none.
func (s *State) entry(id, offset int64) *Entry {
	e := s.entries.edit(id)
	s.undo.note(offset, id, e)
	if e == nil {
		fresh := newEntry(id)
		e = &fresh
		s.entries.put(e)
	}
	e.activeMs = s.nowMs
	return e
}

// Expiring returns the sorted IDs of the producers that Expire would forget.
func (s *State) Expiring(nowMs, expirationMs int64) (ids []int64) {
	for e := range s.entries.all() {
		if e.expired(nowMs, expirationMs) {
			ids = append(ids, e.ProducerID)
		}
	}
	return ids
}

// Expire forgets the producers that have been idle for producer.id.expiration.ms and have no
// transaction open, and returns how many.
func (s *State) Expire(nowMs, expirationMs int64) int {
	s.expireVerifications(nowMs, expirationMs)
	if nowMs-s.incompleteMs >= expirationMs {
		s.incompleteMs = 0 // the state is complete again: any producer that it lacked would have expired by now
	}
	return len(s.removeIf(func(e *Entry) bool { return e.expired(nowMs, expirationMs) }))
}

// Idle reports whether a producer has no open transaction, and has appended nothing for at least limitMs.
func (s *State) Idle(id, nowMs, limitMs int64) bool {
	e := s.entries.get(id)
	return e == nil || e.expired(nowMs, limitMs)
}

// Shrunk reports whether s has forgotten a producer since it was created or restored.
func (s *State) Shrunk() bool { return s.shrunk }

// removeIf removes the producers for which gone is true, and returns their IDs in ascending order.
func (s *State) removeIf(gone func(*Entry) bool) []int64 {
	ids := s.entries.removeIf(gone)
	for _, id := range ids {
		s.shrunk = true
		s.sealUndo()
		delete(s.refusals, id)
		delete(s.markers, id)
	}
	return ids
}
