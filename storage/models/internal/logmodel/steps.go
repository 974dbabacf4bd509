package logmodel

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/internal/layout"
	"seedlog/storage/record"
)

// process holds the open log and its expected state for the lifetime of one simulated process.
type process struct {
	*spec
	t *task.T
	l *storage.Log
}

func (p process) actions() map[string]model.Action {
	d := p.l.Dir()
	actions := map[string]model.Action{
		"append":         {Weight: 30, Do: func() { p.append(p.r.Int64N(3) - 1) }},
		"txn":            {Weight: 10, Do: func() { p.append(firstTxnProducer + p.r.Int64N(2)) }},
		"marker":         {Weight: 8, Do: p.marker},
		"follow":         {Weight: 8, Do: func() { p.follow(p.t, p.l) }},
		"retry":          {Weight: 4, Do: p.retry},
		"invalid":        {Weight: 3, Do: p.appendInvalid},
		"empty-epoch":    {Weight: 2, Do: p.emptyEpoch},
		"roll":           {Weight: 3, Do: p.roll},
		"high-watermark": {Weight: 12, Do: func() { p.hw = max(p.hw, p.bound()); p.l.SetHighWatermark(p.hw) }},
		"sync":           {Weight: 5, Do: func() { p.sync(p.bound()) }},
		"truncate":       {Weight: 4, Do: p.truncate},
		"restart-at":     {Weight: 1, Do: p.restartAt},
		"delete":         {Weight: 4, Do: p.deleteRecords},
		"housekeep":      {Weight: 4, Do: func() { d.Housekeep(p.t) }},
		"checkpoint": {Weight: 3, Do: func() {
			check(errors.Join(d.CheckpointRecoveryPoints(p.t), d.CheckpointLogStarts(p.t), d.CheckpointHighWatermarks(p.t)))
		}},
	}
	if p.plain {
		actions["append"] = model.Action{Weight: 30, Do: func() { p.append(-1) }}
		delete(actions, "txn")
		delete(actions, "marker")
	}
	return actions
}

func (p process) checkStep() {
	p.mc.t.Logf("  %v", p.spec)
	p.verifyOffsets(p.l, "the step")
	p.verifyFiles()
	if p.r.IntN(4) == 0 {
		p.verify(p.t, p.l)
	}
}

// stop runs just before the simulated process ends. It randomly decides whether to close the log directory
// cleanly and whether a power loss follows, and returns the latter decision.
func (p process) stop() (powerLoss bool) {
	p.mc.t.Logf("stop")
	powerLoss = p.mc.t.OneIn(2, "power loss")
	if powerLoss && p.mc.t.OneIn(3, "delete unsynced records") {
		p.hw = p.end
		p.l.SetHighWatermark(p.hw)
		p.deleteRecords()
	} else if powerLoss && p.mc.t.OneIn(2, "roll before a sync") { // a sealed segment may then lose its tail
		p.append(-1)
		p.roll()
		p.append(-1)
	}
	if p.synced = max(p.synced, p.l.SyncedEnd()); !powerLoss {
		check(p.l.Dir().CheckpointHighWatermarks(p.t))
	}
	if p.mc.t.OneIn(3, "clean") {
		check(p.l.Dir().CloseClean(p.t, 5))
		p.synced = p.end
	}
	return powerLoss
}

// adoptRecovery checks the offsets that the log has recovered after a power loss, and shortens the model to
// match them.
func (p process) adoptRecovery() {
	o := p.l.Offsets()
	ensure(p.synced <= o.LogEnd && o.LogEnd <= p.end && o.HighWatermark <= p.hw, "recovered %+v; %d was synced of %v", o, p.synced, p.spec)
	p.cut(o.LogEnd)
	p.hw = o.HighWatermark
	p.forgetIfEmpty()
}

// forgetIfEmpty clears the model's batches and producers if all batches are deleted and the log holds neither
// data nor producer state.
func (p process) forgetIfEmpty() {
	if len(p.live()) == 0 && p.l.Size() == 0 && p.l.ProducerCount() == 0 {
		p.batches = nil
		p.forgetProducers()
	}
}

const firstTxnProducer = 10

// append writes a few batches that share one sync. id is their producer ID, or -1 for none.
func (p process) append(id int64) {
	if p.r.IntN(8) == 0 {
		p.epoch++
	}
	for range 1 + p.r.IntN(4)/3*2 {
		b := p.newBatch(func(o *record.Options) {
			if id >= 0 {
				o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = id, 0, p.seq[id], id >= firstTxnProducer
			}
		})
		count := must(record.ParseHeader(b)).Count
		info := must(p.l.Stage(p.t, p.epoch, bytes.Clone(b)))
		ensure(info.BaseOffset == p.end && info.LastOffset == p.end+int64(count)-1 && !info.Duplicate, "append: %+v, %v", info, p.spec)
		expect("the response must wait for a sync", info.MustSync, p.cfg.FlushMessages == 1)
		record.Stamp(b, p.end, p.epoch)
		p.add(b)
		p.seq[id] += count
	}
	if n := p.cfg.FlushMessages; n == 1 {
		p.sync(p.end)
	} else if n > 1 {
		p.synced = max(p.synced, p.end-n+1)
	}
}

func (p process) marker() {
	kind := []record.ControlType{record.Commit, record.Abort}[p.r.IntN(2)]
	b := record.AppendEndTxnBatch(nil, firstTxnProducer+p.r.Int64N(2), 0, record.EndTxnMarker{Type: kind, CoordinatorEpoch: 1}, p.ts)
	must(p.l.Append(p.t, p.epoch, bytes.Clone(b), storage.Coordinator))
	record.Stamp(b, p.end, p.epoch)
	p.add(b)
}

// retry resends one of the last five batches that have a producer ID.
func (p process) retry() {
	list := slices.DeleteFunc(slices.Clone(p.batches), func(b batch) bool { return !b.HasProducerID() || b.IsControl() })
	if len(list) == 0 {
		return
	}
	b := model.Pick(p.mc.t, "batch", list[max(0, len(list)-5):])
	info, err := p.l.Append(p.t, p.epoch, bytes.Clone(b.bytes), storage.Client)
	ok := err == nil && info.Duplicate && info.BaseOffset == b.BaseOffset && info.LastOffset == b.LastOffset()
	ensure(ok, "I17: retry of [%d, %d]: %+v, %v", b.BaseOffset, b.LastOffset(), info, err)
}

// appendInvalid tries to append an invalid batch, which the log must not store.
func (p process) appendInvalid() {
	b := p.newBatch(nil)
	record.Stamp(b, p.end, p.epoch)
	var err error
	switch model.Pick(p.mc.t, "flaw", []string{"fenced", "later epoch", "overlap", "checksum", "earlier epoch", "too large", "mirrored"}) {
	case "fenced":
		p.epoch++
		p.l.Fence(p.t, p.epoch)
		_, err = p.l.Append(p.t, p.epoch-1, b, storage.Client)
	case "later epoch": // a follower must skip a batch from a later leader epoch than the one it fetched in (KAFKA-18723)
		must(p.l.AppendFetched(p.t, p.epoch-1, b))
		return
	case "overlap":
		record.Stamp(b, p.end-1, p.epoch)
		_, err = p.l.AppendFollower(p.t, b)
	case "earlier epoch":
		if p.l.LatestEpoch() < 1 {
			return
		}
		record.Stamp(b, p.end, p.l.LatestEpoch()-1)
		_, err = p.l.AppendFollower(p.t, b)
	case "too large":
		_, err = p.l.Append(p.t, p.epoch, batchOf(1, int(p.cfg.SegmentBytes), p.ts, nil), storage.Client)
	case "mirrored": // a mirror's batches must continue its log
		record.Stamp(b, p.end+1, p.epoch)
		_, err = p.l.AppendMirrored(p.t, p.epoch, b)
	case "checksum":
		b[len(b)-1]++
		_, err = p.l.AppendFollower(p.t, b)
	}
	ensure(err != nil, "an invalid batch is accepted")
}

// emptyEpoch begins a leader epoch, and then either appends to it or removes it by a truncation.
func (p process) emptyEpoch() {
	expect("start of the epoch", must(p.l.BeginEpoch(p.t, p.epoch+1)), p.end)
	if p.mc.t.OneIn(2, "replaced") {
		check(p.l.TruncateTo(p.t, p.end))
	} else {
		p.epoch++
		p.append(-1)
	}
}

func (p process) roll() {
	check(p.l.Roll(p.t))
	_, ok := p.mc.d.Size(layout.SegmentName(logFolder, p.end, layout.LogSuffix))
	ensure(ok, "no segment begins at %d after a roll", p.end)
}

func (p process) sync(offset int64) {
	check(p.l.SyncTo(p.t, offset))
	p.synced = max(p.synced, offset)
}

// truncate truncates to a random offset. A batch that contains the offset is removed whole.
func (p process) truncate() {
	at := p.bound() + p.r.Int64N(2)
	p.mc.t.Logf("  to %d", at)
	if check(p.l.TruncateTo(p.t, at)); at >= p.end {
		return
	}
	p.cut(at)
	end := p.start
	if live := p.live(); len(live) > 0 {
		end = live[len(live)-1].NextOffset()
	}
	for _, f := range p.mc.d.List(logFolder) { // as in Kafka, an emptied segment stays, even if it begins after a gap
		if base, ok := layout.OffsetName(f.Name, layout.LogSuffix); ok && base <= at {
			end = max(end, base)
		}
	}
	p.cut(end)
	p.forgetIfEmpty()
}

func (p process) restartAt() {
	at := model.Range(p.mc.t, "offset", max(p.start-3, 0), p.end+5)
	check(p.l.TruncateFullyAt(p.t, at))
	p.batches = nil
	p.cut(at)
	p.start, p.hw = at, at
}

func (p process) deleteRecords() {
	at := model.Range(p.mc.t, "before", max(p.start-1, 0), p.hw+1)
	got, err := p.l.DeleteRecords(p.t, at)
	if at > p.hw {
		ensure(errors.Is(err, storage.ErrOffsetOutOfRange), "a deletion above the high watermark returns %v", err)
		return
	}
	p.drop(at)
	expect("log start after the deletion", must(got, err), p.start)
}

// follow appends as a follower does. The fetched data has several batches, possibly with offset gaps and with
// a partial batch at the end.
func (m *spec) follow(t *task.T, l *storage.Log) {
	var all []byte
	at := m.end
	for range 1 + m.r.IntN(4) {
		if m.cfg.Compact && m.r.IntN(3) == 0 {
			at += []int64{1, 1, 2, 2, math.MaxInt32 - 2, 1 << 32}[m.r.IntN(6)] // a segment's offsets must fit in 31 bits
		}
		if m.r.IntN(5) == 0 {
			m.epoch++
		}
		b := m.newBatch(nil)
		record.Stamp(b, at, m.epoch)
		h, _ := record.ParseHeader(b)
		at = h.NextOffset()
		all = append(all, b...)
	}
	empty := len(m.live()) == 0
	m.add(all)
	torn := m.newBatch(nil)
	record.Stamp(torn, at, m.epoch)
	info := must(l.AppendFollower(t, append(bytes.Clone(all), torn[:m.r.IntN(len(torn))]...)))
	if info.LastOffset != m.end-1 {
		failf("followed to %d, %v", info.LastOffset, m)
	}
	if empty && l.LogStartOffset() == info.BaseOffset { // an empty log may start again after the gap
		m.drop(info.BaseOffset)
	}
}

func (m *spec) newBatch(edit func(o *record.Options)) []byte {
	m.ts += 500 * (m.r.Int64N(5) - 1) // coarse, so that batches share timestamps
	codec := record.Codec(0)
	if m.r.IntN(8) == 0 {
		codec = record.Codec(m.r.IntN(5))
	}
	return batchOf(1+m.r.IntN(5), m.r.IntN(150), m.ts, func(o *record.Options) {
		o.Codec = codec
		if edit != nil {
			edit(o)
		}
	})
}

// batchOf builds a batch of n records. size is the length of each record's value.
func batchOf(n, size int, ts int64, edit func(o *record.Options)) []byte {
	o := record.NewOptions(0)
	if edit != nil {
		edit(&o)
	}
	records := make([]record.Record, n)
	for i := range records {
		records[i] = record.Record{Offset: o.BaseOffset + int64(i), Timestamp: ts + int64(i)*7%10, Value: make([]byte, size)}
	}
	return must(record.AppendBatch(nil, o, nil, records...))
}
