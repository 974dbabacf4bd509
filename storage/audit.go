package storage

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// HighWatermarkRaised is reported to the simulator (task.Report) when a replica declares
// records committed.
type HighWatermarkRaised struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
	// Epoch is the latest leader epoch of the log.
	Epoch  int32
	Offset int64
}

// StateRestored is reported to the simulator after a log was loaded or truncated. It holds the
// state that the log derived from its files.
type StateRestored struct {
	Path      string
	Offsets   Offsets
	Epochs    epoch.Cache
	Producers []producer.Entry
}

// ProducerWrote is reported to the simulator when a log appends a batch or marker of a producer.
type ProducerWrote struct {
	Path       string
	LastOffset int64
}

// ProducersExpired is reported to the simulator when a log has expired idle producers. LogEnd
// includes the batches that wait for a shared write.
type ProducersExpired struct {
	Path   string
	LogEnd int64
	// IDs are those of the expired producers.
	IDs []int64
}

func (w *writer) reportProducer(h *record.Header) {
	if task.Checked(w.env.RT) && h.HasProducerID() {
		task.Report(w.env.RT, ProducerWrote{w.folder.HeldPath(), h.LastOffset()})
	}
}

// reportProducers comes before a write, whose batches a start may find although it failed or never returned.
func (w *writer) reportProducers(batches []byte) {
	for task.Checked(w.env.RT) && len(batches) > 0 {
		b, one, err := segment.CutBatch(batches)
		if err != nil {
			return
		}
		w.reportProducer(&b.Header)
		batches = batches[len(one):]
	}
}

// expireAndReport is producer.State.Expire for the simulator. Under mu.
func (l *Log) expireAndReport(nowMs int64) int {
	ids := l.producers.Expiring(nowMs, l.cfg.ProducerExpirationMs)
	n := l.producers.Expire(nowMs, l.cfg.ProducerExpirationMs)
	if n > 0 {
		task.Report(l.env.RT, ProducersExpired{l.folder.HeldPath(), max(l.leo.offset, l.producers.End()), ids})
	}
	return n
}

// ProducersDropped is reported to the simulator before a log is emptied to start again at Offset.
type ProducersDropped struct {
	Path   string
	Offset int64
	// Epoch is the leader epoch of the record below Offset, or -1 if the log does not have it.
	Epoch int32
}

// RetentionDecided is reported to the simulator when retention has decided to delete up to Offset.
type RetentionDecided struct {
	Path   string
	Offset int64
}

func (w *writer) reportRetention(offset int64) {
	if task.Checked(w.env.RT) {
		task.Report(w.env.RT, RetentionDecided{w.folder.HeldPath(), offset})
	}
}

// reportDropped is called before the log is emptied.
func (w *writer) reportDropped(offset int64) {
	if !task.Checked(w.env.RT) || w.future {
		return
	}
	fact := ProducersDropped{w.folder.HeldPath(), offset, epoch.None}
	if o := w.Offsets(); o.LogStart < offset && offset <= o.LogEnd {
		fact.Epoch = w.EpochAt(offset - 1)
	}
	task.Report(w.env.RT, fact)
}

// reportHighWatermark is called before the high watermark is set to hw. Under mu.
func (l *Log) reportHighWatermark(hw int64) {
	if hw = min(hw, l.leo.offset); task.Checked(l.env.RT) && hw > l.hw.offset && !l.future {
		task.Report(l.env.RT, HighWatermarkRaised{l.topic, l.id, l.partition, l.epochs.Latest(), hw})
	}
}

// checkedGeneration is the number of truncations, for assertFlushed.
func (l *Log) checkedGeneration() int64 {
	if !task.Checked(l.env.RT) {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.truncations
}

// assertFlushed asserts that an append up to end leaves fewer than flush.messages records unsynced.
func (l *Log) assertFlushed(end, generation int64) {
	if !task.Checked(l.env.RT) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.cfg.FlushMessages; n > 1 && generation == l.truncations && min(end, l.leo.offset)-l.synced >= n {
		task.Violated(l.env.RT, "S5", "%s: an append up to %d returns with the log synced up to %d, and flush.messages is %d", l.Name(), end, l.synced, n)
	}
}

// Audit asserts that the log's state is consistent and that it uses these settings. It is for
// task.Audit.
func (l *Log) Audit(settings Config) {
	if l.Err() != nil || !l.gate.Held(nil) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets()
	fail := func(invariant, format string, args ...any) {
		task.Violated(l.env.RT, invariant, "%s: %s; %+v", l.Name(), fmt.Sprintf(format, args...), o)
	}
	switch active := l.active(); {
	case o.LogStart > o.LastStable || o.LastStable > o.HighWatermark || o.HighWatermark > o.LogEnd:
		fail("I14", "the offsets are out of order")
	case o.SyncedEnd > o.LogEnd:
		fail("I15", "more is marked as synced than the log holds")
	case l.leo.base != active.Base || l.leo.pos != active.Size():
		fail("I11", "the log ends at %+v, not at the end of segment %d", l.leo, active.Base)
	case l.recent.n > 0 && l.recent.ring[(l.recent.n-1)%recentBatches].last >= o.LogEnd:
		fail("I29", "the position of a truncated batch is still cached")
	case l.cfg != settings.withDefaults():
		fail("I31", "the log uses the settings %+v instead of %+v", l.cfg, settings)
	case l.audited <= l.truncations && o.Next == o.LogEnd:
		l.audited = l.truncations + 1
		task.Report(l.env.RT, StateRestored{l.folder.HeldPath(), o, l.epochs.Clone(), l.producers.Entries()})
	}
}
