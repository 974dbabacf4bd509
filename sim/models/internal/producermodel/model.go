// Package producermodel is a model-based test of producer.State. It compares the state's answers with those of
// a naive implementation that searches the whole log each time.
package producermodel

import (
	"errors"
	"slices"

	"seedlog/sim/model"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// Model is the model-based test of package producer.
var Model = model.Model{
	Name: "producer-state", Doc: "sequences, epochs and open transactions follow from the log (I17, I18)", Run: run, Cases: 12,
}

var (
	pids      = []int64{1, 2, 3}
	sequences = []int32{0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 1<<31 - 2, 1<<31 - 1}
)

// machine applies the same operations to a producer.State and to spec, the naive implementation.
type machine struct {
	spec
	t        *model.T
	s        *producer.State
	now, end int64
	// verified holds, by producer, the first write of a transaction while the coordinator checks it.
	verified map[int64]*verification
	// undoable is the state that has last learned a high watermark, and undoFrom is where it ended when it first did.
	undoable *producer.State
	undoFrom int64
}

func run(t *model.T) {
	m := &machine{t: t, s: producer.NewState(0), verified: map[int64]*verification{}}
	t.Repeat(100, map[string]model.Action{
		"append":         {Weight: 12, Do: m.append},
		"marker":         {Weight: 2, Do: m.marker},
		"high-watermark": {Weight: 2, Do: m.raiseHighWatermark},
		"snapshot":       {Weight: 1, Do: m.snapshot},
		"transfer":       {Weight: 1, Do: m.transfer},
		"old retry":      {Weight: 1, Do: m.retryAfterKafkaSnapshot},
		"gap":            {Weight: 1, Do: m.checkGap},
		"successor":      {Weight: 1, Do: m.checkSuccessor},
		"verify":         {Weight: 3, Do: m.verify},
		"restart":        {Weight: 1, Do: m.restart},
		"copy":           {Weight: 1, Do: m.copyAfterGap},
		"truncate":       {Weight: 1, Do: m.truncate},
		"damage":         {Weight: 1, Do: m.readDamaged},
	}, m.compare)
	if t.OneIn(8, "crowd") {
		crowd(t)
	}
}

// restart replaces the state with one restored from its own snapshot. It moves the model's high watermark to
// the log end, because a snapshot treats all markers as replicated.
func (m *machine) restart() {
	s, err := producer.Restore(m.end, m.s.FullSnapshot(), m.now)
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	m.checkReloaded(s)
	m.s = s
	m.hw = m.end
	clear(m.verified)
}

// checkReloaded compares the producers of a reloaded state with the live ones, field by field. It compares their
// batches apart, because the unused part of Entry.batches may hold anything.
func (m *machine) checkReloaded(s *producer.State) {
	got, want := s.Entries(), m.s.Entries()
	m.t.Same("the reloaded producers", got, want, "Entry.batches")
	for i := range want {
		m.t.Same("the reloaded batches", got[i].Batches(), want[i].Batches())
	}
	m.t.Same("the reloaded open transactions", s.Ongoing(), m.s.Ongoing())
}

func (m *machine) append() {
	a := producer.Append{
		ProducerID: model.Pick(m.t, "pid", pids), Epoch: model.Range[int16](m.t, "epoch", 0, 2),
		FirstSeq: model.Pick(m.t, "sequence", sequences), FirstOffset: m.end, Transactional: m.t.OneIn(2, "txn"),
	}
	n := model.Range[int32](m.t, "n", 1, 3)
	if epoch, batches := m.epoch(a.ProducerID); model.Range(m.t, "good", 0, 2) > 0 && epoch >= 0 {
		a.Epoch, a.FirstSeq = epoch, 0 // two times in three, use the producer's current epoch and next sequence, so that the batch is valid
		if len(batches) > 0 {
			a.FirstSeq = addSequence(batches[len(batches)-1].LastSeq, 1)
		}
	}
	if _, batches := m.epoch(a.ProducerID); len(batches) > 0 && m.t.OneIn(4, "retry") {
		old := model.Pick(m.t, "batch", batches[max(0, len(batches)-7):])
		a.FirstSeq = old.FirstSeq
		n = int32(old.LastOffset - old.FirstOffset + 1)
	}
	a.LastSeq = addSequence(a.FirstSeq, n-1)
	a.LastOffset = a.FirstOffset + int64(n) - 1
	m.now++
	m.s.SetClock(m.now)
	a.MaxTimestamp = m.t.Rand.Int64N(2 * m.now) // a random timestamp, to check that producer expiry depends only on the broker's clock
	wantDup, wantErr := m.check(&a)
	dup, isDup, err := m.s.Check(&a)
	if !errors.Is(err, wantErr) || (err == nil) != (wantErr == nil) {
		m.t.Fatalf("%+v: %v, the model says %v", a, err, wantErr)
	}
	if isDup != (wantDup != nil) || (isDup && (dup.FirstOffset() != wantDup.FirstOffset || dup.Timestamp != wantDup.MaxTimestamp)) {
		m.t.Fatalf("%+v: repeat of %+v (%v), the model says %+v", a, dup, isDup, wantDup)
	}
	if err == nil && !isDup {
		m.s.Apply(&a)
		m.log = append(m.log, event{append: &a})
		m.end = a.LastOffset + 1
	}
}

func (m *machine) marker() {
	mk := producer.Marker{
		ProducerID: model.Pick(m.t, "pid", pids), Epoch: model.Range[int16](m.t, "epoch", 0, 2),
		Offset: m.end, Abort: m.t.OneIn(2, "abort"), Origin: producer.Coordinator,
		CoordinatorEpoch: model.Range[int32](m.t, "coordinator epoch", 0, 2),
	}
	epoch, _ := m.epoch(mk.ProducerID)
	if fenced := mk.Epoch < epoch || mk.CoordinatorEpoch < m.coordinatorEpoch(mk.ProducerID); (m.s.CheckMarker(&mk) != nil) != fenced {
		m.t.Fatalf("marker %+v in epoch %d", mk, epoch)
	} else if fenced {
		return
	}
	header := record.Header{Attributes: transactional | control, ProducerID: mk.ProducerID, ProducerEpoch: mk.Epoch}
	if err := m.s.AdmitTxn(&header, producer.TxnCheck{}); err != nil {
		m.t.Fatalf("marker %+v: %v", mk, err)
	}
	if v := m.verified[mk.ProducerID]; v != nil {
		v.ended = true
	}
	m.now++
	m.s.SetClock(m.now)
	mk.Timestamp = m.now
	open := m.open(mk.ProducerID)
	done, ok := m.s.ApplyMarker(&mk)
	if ok != (open >= 0) || (ok && (done.FirstOffset != open || done.LastOffset != mk.Offset)) {
		m.t.Fatalf("marker ended %+v (%v), the model says %d", done, ok, open)
	}
	m.log = append(m.log, event{marker: &mk})
	m.end++
	lso := m.end
	for _, pid := range pids {
		if o := m.open(pid); o >= 0 {
			lso = min(lso, o)
		}
	}
	if ok && done.LastStableOffset != lso {
		m.t.Fatalf("last stable offset %d, the model says %d", done.LastStableOffset, lso)
	}
}

func (m *machine) raiseHighWatermark() {
	m.hw = model.Range[int64](m.t, "hw", m.hw, m.end)
	m.s.OnHighWatermark(m.hw)
	if m.undoable != m.s {
		m.undoable = m.s
		m.undoFrom = m.end
	}
}

func (m *machine) snapshot() {
	open := slices.DeleteFunc(m.s.Entries(), func(e producer.Entry) bool { return m.open(e.ProducerID) < 0 })
	if got := m.s.OpenEntries(); !slices.Equal(got, open) {
		m.t.Fatalf("the producers with an open transaction are %+v, want %+v", got, open)
	}
	entries, err := producer.DecodeSnapshot(m.s.Snapshot())
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	loaded := producer.NewState(0)
	loaded.Load(m.end, entries, m.now, 1<<40)
	m.t.Same("the end of the loaded state", loaded.End(), m.end)
	m.t.Same("the loaded producers", inKafkaSnapshot(loaded), inKafkaSnapshot(m.s))
	if !slices.Equal(m.s.Ongoing(), loaded.Ongoing()) {
		m.t.Fatalf("open transactions %+v, loaded %+v", m.s.Ongoing(), loaded.Ongoing())
	}
}

// inKafkaSnapshot lists, for each producer, the fields that Kafka's snapshot format keeps.
func inKafkaSnapshot(s *producer.State) (fields [][]any) {
	for _, e := range s.Entries() {
		last, _ := e.LastBatch()
		fields = append(fields, []any{
			e.ProducerID, e.Epoch, last.LastSeq, last.LastOffset, last.OffsetDelta,
			e.LastTimestamp, e.CoordinatorEpoch, e.TxnFirstOffset,
		})
	}
	return fields
}

func (m *machine) compare() {
	if m.s.End() != m.end {
		m.t.Fatalf("the state ends at %d, and the log at %d", m.s.End(), m.end)
	}
	idle := slices.DeleteFunc(slices.Clone(pids), func(pid int64) bool { return len(m.of(pid)) == 0 || m.open(pid) >= 0 })
	if got := slices.Sorted(slices.Values(m.s.Expiring(m.now+1000, 1000))); !slices.Equal(got, idle) {
		m.t.Fatalf("the producers %v would expire, want those without an open transaction: %v", got, idle)
	}
	if got := m.s.Expiring(1000, 1000); len(got) > 0 { // no producer is 1000 ms old at time 1000, as the clock starts at 1
		m.t.Fatalf("the producers %v would expire early", got)
	}
	got, ok := m.s.FirstUnstable()
	if want := m.unstable(pids); ok != (want >= 0) || (ok && got != want) {
		m.t.Fatalf("first unstable %d (%v), the model says %d", got, ok, want)
	}
	for _, e := range m.s.Entries() {
		epoch, batches := m.epoch(e.ProducerID)
		if e.Epoch != epoch || len(e.Batches()) != min(len(batches), 5) || e.TxnFirstOffset != m.open(e.ProducerID) {
			m.t.Fatalf("%+v; the model: epoch %d, %d batches, transaction from %d", e, epoch, len(batches), m.open(e.ProducerID))
		}
	}
}

// These are attributes of a batch.
const transactional, control = 0x10, 0x20

type verification struct {
	token *producer.Verification
	epoch int16
	ended bool // a marker has arrived since the verification began
}

// verify begins the verification of a transaction's first write, or admits that write. A marker in between must
// stop it, because it would open a transaction that nobody ends (KIP-890).
func (m *machine) verify() {
	pid := model.Pick(m.t, "pid", pids)
	epoch, _ := m.epoch(pid)
	v := m.verified[pid]
	if v == nil {
		v = &verification{epoch: max(epoch, 0)}
		var err error
		v.token, err = m.s.StartVerification(pid, v.epoch, 0, m.now)
		if err != nil || (v.token == nil) != (m.open(pid) >= 0) {
			m.t.Fatalf("only an open transaction needs no verification: %v", err)
		}
		m.verified[pid] = v
		return
	}
	if m.t.OneIn(2, "another request begins a verification") { // that one must not admit this write (KAFKA-14884)
		_, _ = m.s.StartVerification(pid, v.epoch, 0, m.now)
	}

	var want error
	if v.epoch < epoch {
		want = producer.ErrEpoch
	} else if v.ended && m.open(pid) < 0 {
		want = producer.ErrTxnState
	}
	header := record.Header{Attributes: transactional, ProducerID: pid, ProducerEpoch: v.epoch}
	if err := m.s.AdmitTxn(&header, producer.TxnCheck{Verify: true, Verification: v.token}); !errors.Is(err, want) {
		m.t.Fatalf("the verified write gets %v, want %v", err, want)
	}
	delete(m.verified, pid)
}

// transfer replaces the state with the one that another replica gets from it. A replica without history must learn
// the same sequences by merging. A producer list must make it forget exactly the producers that have expired here.
func (m *machine) transfer() {
	s, err := producer.Decode(m.s.Encode(m.end))
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	m.checkReloaded(s)
	m.t.Same("the transactions that ended above the high watermark", s.Unreplicated(), m.s.Unreplicated())
	merged := producer.NewWithoutHistory(m.end, m.now)
	merged.Merge(s)
	if !slices.EqualFunc(merged.Entries(), m.s.Entries(), func(a, b producer.Entry) bool {
		return a.ProducerID == b.ProducerID && a.Epoch == b.Epoch && slices.Equal(a.Batches(), b.Batches())
	}) || merged.Incomplete() {
		m.t.Fatalf("the merge gives %+v, want %+v", merged.Entries(), m.s.Entries())
	}
	idle := m.s.Expiring(m.now+1000, 1000)
	for _, e := range m.s.Entries() {
		m.t.Same("a producer is idle if it would expire", m.s.Idle(e.ProducerID, m.now+1000, 1000), slices.Contains(idle, e.ProducerID))
	}
	m.s.Expire(m.now+1000, 1000)
	list, err := producer.DecodeCensus(m.s.Census().Encode())
	if got := merged.Forget(list, 1<<40); err != nil || !slices.Equal(got, idle) {
		m.t.Fatalf("the census expires %v, want %v: %v", got, idle, err)
	}
	m.s = s
	clear(m.verified)
}

// retryAfterKafkaSnapshot retries any batch of a producer's epoch on a state from Kafka's snapshot, which has only the
// last one. The state must ask for a search, and another replica's batches must make it a duplicate.
func (m *machine) retryAfterKafkaSnapshot() {
	_, batches := m.epoch(model.Pick(m.t, "pid", pids))
	s, err := producer.Restore(m.end, m.s.Snapshot(), m.now)
	if err != nil {
		m.t.Fatalf("%v", err)
	} else if len(batches) == 0 {
		return
	}
	s.Upgrade(m.now)
	retry := *model.Pick(m.t, "batch", sinceGap(batches))
	if from, search := s.SearchFrom(&retry); search {
		older := producer.NewState(0)
		for _, b := range batches {
			if b.LastOffset <= from {
				older.Apply(b)
			}
		}
		s.Extend(older)
		m.checkExcerpt(&retry)
	}
	_, again := s.SearchFrom(&retry)
	if _, isDup, err := s.Check(&retry); again || (!isDup && !errors.Is(err, producer.ErrDuplicate)) {
		m.t.Fatalf("the retry %+v is no duplicate: %v", retry, err)
	}
}

// checkExcerpt checks that an excerpt has one producer, and recognizes exactly its remembered batches below the limit.
func (m *machine) checkExcerpt(retry *producer.Append) {
	below := model.Range(m.t, "committed", 0, m.end)
	excerpt := m.s.Excerpt(retry.ProducerID, below)
	original, remembered, _ := m.s.Check(retry)
	_, isDup, _ := excerpt.Check(retry)
	if excerpt.Len() != 1 || isDup != (remembered && original.LastOffset < below) {
		m.t.Fatalf("the excerpt below %d has %+v, and takes %+v for a duplicate: %t", below, excerpt.Entries(), retry, isDup)
	}
}

// checkSuccessor sends copies of a batch on several connections, each behind a refused copy of its predecessor. No copy may
// pass unless the predecessor is stored. A known producer's gap gets the usual error if gaps are not deferred.
func (m *machine) checkSuccessor() {
	id := model.Pick(m.t, "pid", pids)
	epoch, batches := m.epoch(id)
	s, err := producer.Decode(m.s.Encode(m.end))
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	_, known := s.Entry(id)
	if known && len(batches) == 0 {
		return
	}

	refused := producer.Append{ProducerID: id, Epoch: max(epoch, 0), Origin: producer.Client}
	stored := known && m.t.OneIn(2, "predecessor is stored")
	if known {
		refused = *batches[len(batches)-1]
	}
	if known && !stored {
		refused.FirstSeq = addSequence(refused.LastSeq, 1)
		refused.LastSeq = refused.FirstSeq
	}
	a := refused
	a.FirstSeq = addSequence(refused.LastSeq, 1)
	a.LastSeq = a.FirstSeq

	deferGaps := m.t.OneIn(2, "defer gaps")
	want := !known || (!stored && deferGaps && !a.Transactional)
	connections := model.Range(m.t, "connections", 1, 3)
	for range connections {
		s.NoteRefused(&refused, 1)
	}
	for i := range connections {
		if err := s.CheckSuccessor(&a, 1, deferGaps); errors.Is(err, producer.ErrUnconfirmed) != want {
			m.t.Fatalf("copy %d of %+v gets %v; a refusal is expected: %t", i, a, err, want)
		}
	}
}

// checkGap sends a batch whose predecessor is missing. Only a new leader may ask for a retry, and only once, so that
// the producer learns of a real loss. Only skipped offsets may excuse the gap, and only for an idle producer.
func (m *machine) checkGap() {
	_, batches := m.epoch(model.Pick(m.t, "pid", pids))
	s, err := producer.Decode(m.s.Encode(m.end))
	if err != nil {
		m.t.Fatalf("%v", err)
	} else if len(batches) == 0 {
		return
	}
	last := batches[len(batches)-1]
	a := *last
	epochStart := model.Range(m.t, "epoch start", 0, m.end)
	a.FirstSeq, a.LastSeq = addSequence(last.LastSeq, 2), addSequence(last.LastSeq, 2)
	if s.DeferGap(last, 1, epochStart) || s.DeferGap(&a, 1, epochStart) != (last.LastOffset < epochStart) || s.DeferGap(&a, 1, epochStart) {
		m.t.Fatalf("DeferGap is wrong after %+v, for an epoch that starts at %d", *last, epochStart)
	}
	s.SetEnd(m.end + 5)
	if s.MayFollowCompacted(&a, -1) || s.MayFollowCompacted(last, 1<<40) || s.MayFollowCompacted(&a, 1<<40) != (m.open(a.ProducerID) < 0) {
		m.t.Fatalf("MayFollowCompacted is wrong after %+v", *last)
	}
}
