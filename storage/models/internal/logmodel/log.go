package logmodel

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"seedlog/clock/task"
	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/record"
)

// Log is a seeded test that appends to, truncates and restarts a log, and compares it with a list of the
// expected batches.
var Log = model.Model{
	Name: "log", Doc: "after each call a log serves and stores a list of batches (I11 to I17)", Run: runLog, Cases: 3,
}

// batch is a batch as the model keeps it.
type batch struct {
	record.Header
	bytes []byte
}

// spec is the expected state of the log, with its batches in a plain slice.
type spec struct {
	batches []batch
	start   int64
	end     int64
	hw      int64
	epoch   int32
	ts      int64
	seq     map[int64]int32
	r       *rand.Rand
	cfg     storage.Config
	synced  int64 // the offset below which records must be durable
	mc      *machine

	// plain is set if no batch has a producer ID. A deletion then syncs nothing, so a power loss can leave a log
	// that ends below its start.
	plain bool
}

func (m *spec) String() string {
	return fmt.Sprintf("model [%d, %d) hw %d epoch %d, %d batches", m.start, m.end, m.hw, m.epoch, len(m.batches))
}

// bound returns the base offset of a random batch, or the log end.
func (m *spec) bound() int64 {
	i := m.r.IntN(len(m.batches) + 1)
	if i == len(m.batches) {
		return m.end
	}
	return max(m.batches[i].BaseOffset, m.start)
}

func (m *spec) add(b []byte) {
	for it := record.NewBatches(b); it.Next(); {
		m.batches = append(m.batches, batch{Header: *it.Header(), bytes: bytes.Clone(it.Bytes())})
		m.end = it.Header().NextOffset()
	}
}

func (m *spec) cut(end int64) {
	for n := len(m.batches); n > 0 && m.batches[n-1].NextOffset() > end; n = len(m.batches) {
		m.batches = m.batches[:n-1]
	}
	m.end = end
	m.hw, m.synced = min(m.hw, end), min(m.synced, end)
	m.forgetProducers()
}

// forgetProducers recomputes the producers' sequences from the remaining batches.
func (m *spec) forgetProducers() {
	m.seq = map[int64]int32{}
	for _, b := range m.batches {
		if b.HasProducerID() && !b.IsControl() {
			m.seq[b.ProducerID] = b.LastSequence() + 1
		}
	}
}

func (m *spec) drop(start int64) {
	m.start = max(m.start, start)
	m.hw = max(m.hw, m.start)
}

// live returns the batches that have an offset at or above the log start.
func (m *spec) live() []batch {
	i := 0
	for i < len(m.batches) && m.batches[i].NextOffset() <= m.start {
		i++
	}
	return m.batches[i:]
}

// verifyOffsets compares the log's offsets with the model's.
func (m *spec) verifyOffsets(l *storage.Log, after string) {
	o := l.Offsets()
	if o.LogStart != m.start || o.LogEnd != m.end || o.HighWatermark != m.hw {
		failf("after %s: %+v, %v", after, o, m)
	}
	if !(o.LogStart <= o.LastStable && o.LastStable <= o.HighWatermark && o.HighWatermark <= o.LogEnd && o.SyncedEnd <= o.LogEnd) {
		failf("after %s: offsets out of order: %+v", after, o)
	}
}

// load creates the log at the first boot. At later boots it uses Dir.Load, as a starting broker does.
func (m *spec) load(t *task.T, env storage.Env) *storage.Log {
	d := openDir(t, env, logDir)
	if m.mc.boots == 1 {
		return must(d.Create(t, "a", [16]byte{1}, 0, m.cfg))
	}
	l := must(d.Load(t, func(string, [16]byte) storage.Config { return m.cfg }, nil))[0]
	check(l.Err())
	return l
}

func runLog(t *model.T) {
	r := t.Rand
	m := &spec{mc: newMachine(t), r: r, ts: 1_700_000_000_000, seq: map[int64]int32{}, cfg: storage.Config{
		SegmentBytes: 1200 + r.Int32N(4000), IndexIntervalBytes: 1 + r.Int32N(600), SegmentIndexBytes: 64 + r.Int32N(400),
		FlushMessages: model.Pick(t, "flush.messages", []int64{0, 0, 1, 5}), ProducerExpirationMs: 1 << 50, Compact: t.OneIn(2, "gaps"),
	}}
	defer m.mc.s.Close()
	m.plain = t.OneIn(4, "no producers")
	powerLost := false
	for range 5 {
		m.mc.boot(func(tk *task.T, env storage.Env) {
			p := process{m, tk, m.load(tk, env)}
			if powerLost {
				p.adoptRecovery()
			}
			m.synced = m.end // recovery syncs what it keeps
			m.verify(tk, p.l)
			t.Repeat(r.IntN(40), p.actions(), p.checkStep)
			m.verify(tk, p.l)
			powerLost = p.stop()
		})
		if powerLost {
			m.mc.d.PowerLoss()
		}
	}
}
