package storage

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/folder"
	"seedlog/storage/layout"
	"seedlog/storage/producer"
	"seedlog/storage/segment"
)

// Log is the ordered record batches of one partition. A Dir creates or loads it.
//
// At all times, LogStartOffset ≤ LastStableOffset ≤ HighWatermark ≤ LogEndOffset,
// and SyncedEnd ≤ LogEndOffset ≤ NextOffset.
//
// Log itself appends, reads and truncates. It hands out a part for each other subject: [Syncer], [LeaderEpochs],
// [Producers], [Cleanup], [Tier], [Integrity] and [Mover]. The parts have no locks of their own, because an append or
// a truncation changes the state of several in one step.
type Log struct {
	// The following fields do not change once the log has been added to its Dir.
	env       *Env
	topic     string
	id        checkpoint.UUID
	partition int32
	noBackups bool // Dir.Load listed the folder, and found no .damaged backup

	dir    task.Published[Dir] // Mover.Exchange changes dir, under gate. dir.Init is never called, so that dir.Load does not yield in simulation.
	folder folder.Folder
	// segs is sorted by offset, and the last segment is active. It is copied on write, under gate and mu.
	segs task.Published[[]*segment.Segment]

	// gate orders everything that changes files, and guards writer. It is held across disk calls.
	gate   task.Gate
	writer writer

	mu task.Mutex // guards the state below; held only briefly
	offsetState
	serviceState
	checkpointState

	// The comment on each part says which of the two locks guards its fields.
	syncer     Syncer
	epochs     LeaderEpochs
	producers  Producers
	cleanup    Cleanup
	tier       Tier
	integrity  Integrity
	mover      Mover
	shortening Shortening
	deferred   deferredWork
}

// connectParts gives the parts of a new log their dependencies and their initial state.
func connectParts(l *Log) {
	l.syncer = Syncer{log: l, folder: &l.folder, segs: &l.segs, mu: &l.mu, offsets: &l.offsetState, service: &l.serviceState, pointMax: noPointMax}
	l.epochs = LeaderEpochs{log: l, mu: &l.mu}
	l.producers = Producers{log: l, mu: &l.mu, state: producer.NewState(0)}
	l.cleanup = Cleanup{log: l, mu: &l.mu}
	l.tier = Tier{log: l, folder: &l.folder, segs: &l.segs, mu: &l.mu, offsets: &l.offsetState, service: &l.serviceState}
	l.integrity = Integrity{log: l, mu: &l.mu}
	l.mover = Mover{log: l}
	l.shortening = Shortening{log: l}
	l.deferred = deferredWork{owner: partOwner{l}, mu: &l.mu}
	l.writer.Log = l
	l.writer.background = backgroundSync{owner: partOwner{l}, syncer: &l.syncer, folder: &l.folder, disabled: l.topic == MetadataTopic}
}

// Syncer returns the part that makes the log's records durable.
func (l *Log) Syncer() *Syncer { return &l.syncer }

// Epochs returns the log's leader epoch cache.
func (l *Log) Epochs() *LeaderEpochs { return &l.epochs }

// Producers returns the log's producer state.
func (l *Log) Producers() *Producers { return &l.producers }

// Cleanup returns the part that raises the log start offset and tracks compaction.
func (l *Log) Cleanup() *Cleanup { return &l.cleanup }

// Tier returns the part that exports segments to the remote log and evicts them.
func (l *Log) Tier() *Tier { return &l.tier }

// Integrity returns the part that finds and repairs damage.
func (l *Log) Integrity() *Integrity { return &l.integrity }

// Mover returns the part that moves the log to another directory.
func (l *Log) Mover() *Mover { return &l.mover }

// Topic, Partition and TopicID name the log.
func (l *Log) Topic() string            { return l.topic }
func (l *Log) Partition() int32         { return l.partition }
func (l *Log) TopicID() checkpoint.UUID { return l.id }

// Dir returns the log directory (an entry of log.dirs) that holds the log.
func (l *Log) Dir() *Dir { return l.dir.Load() }

// Name is "<topic>-<partition>".
func (l *Log) Name() string { return layout.LogName(l.topic, l.partition) }

// Path returns the path of the log's own folder, which is inside its log directory.
func (l *Log) Path() string { return l.folder.Path() }

// dirErr returns the error that took the log's directory offline, or nil. For the metadata log it returns nil
// if the cause is a full disk, because the deletions that would free space must be recorded in that log. The
// metadata log then writes into reserved space (see Dir.ReleaseBallast), and goes offline only if one of its
// own writes fails.
func (l *Log) dirErr() error {
	err := l.Dir().Err()
	if err != nil && l.topic == MetadataTopic && errors.Is(err, disk.ErrNoSpace) {
		return nil
	}
	return err
}

// Err is nil while the log serves; otherwise it wraps ErrOffline or ErrClosed.
func (l *Log) Err() error {
	if err := l.dirErr(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.errLocked()
}

func (l *Log) errLocked() error {
	if l.err != nil {
		return l.err
	}
	if l.closed {
		return fmt.Errorf("%w: %s", ErrClosed, l.Name())
	}
	return nil
}

// Config is the log's settings, with the defaults filled in.
func (l *Log) Config() Config {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *l.cfg
}

// SetConfig replaces the settings. Index sizes apply from the next segment on. As in Kafka, a new flush.ms also applies to
// the records that are not synced yet.
func (l *Log) SetConfig(c Config) {
	l.mu.Lock()
	c = c.withDefaults()
	flush := c.FlushMs != l.cfg.FlushMs && l.syncer.synced < l.leo.offset
	if c != *l.cfg {
		if l.cfg.Tiered && (!c.Tiered || c.TierGeneration != l.cfg.TierGeneration) {
			l.tier.forgetRemote()
		}
		l.cfg = l.Dir().shareConfig(c)
		l.cfgVersion++
	}
	l.mu.Unlock()
	l.drawJitter()
	if flush {
		l.deferred.scheduleFlush(l.Dir().env.RT, c.FlushMs)
	}
}

// LogStartOffset is the first offset that may be read.
func (l *Log) LogStartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.start
}

// LocalStartOffset is the first offset that may be read from the log's files. It is above the log
// start offset only in a tiered log.
func (l *Log) LocalStartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tier.localStart()
}

// LogEndOffset returns the offset after the last record in the log's files.
func (l *Log) LogEndOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leo.offset
}

// HighWatermark is the offset below which consumers read.
func (l *Log) HighWatermark() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hw.offset
}

// LastStableOffset is the offset below which no transaction is undecided.
func (l *Log) LastStableOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastStable()
}

// SyncedEnd is the offset below which everything is durable.
func (l *Log) SyncedEnd() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.syncer.synced
}

// Offsets is a consistent snapshot of a log's offsets.
type Offsets struct {
	LogStart, LastStable, HighWatermark, SyncedEnd, LogEnd, Next int64
	LatestEpoch                                                  int32
}

// Offsets reads all offsets atomically.
func (l *Log) Offsets() Offsets {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.offsets()
}

// offsets is Offsets for a caller that holds mu.
func (l *Log) offsets() Offsets {
	return Offsets{l.start, l.lastStable(), l.hw.offset, l.syncer.synced, l.leo.offset, l.nextOffset(), l.epochs.cache.Latest()}
}

// OffsetSnapshot is a snapshot of a log's offsets, for comparing a future log with it.
type OffsetSnapshot struct {
	Offsets
	// Epoch is the log's largest leader epoch at or below the one passed to [Log.OffsetSnapshot], and EpochEnd is its
	// end offset. Both are -1 if there is none.
	Epoch    int32
	EpochEnd int64
	// LocalStart is the result of [Log.LocalStartOffset].
	LocalStart int64
	// Rewrites counts how often the log was emptied, or a repair may have replaced valid batches, since it was opened. The log
	// can then have other records at the same offsets and leader epochs. Compaction does not count.
	Rewrites int64

	generation int64
}

// OffsetSnapshot atomically reads the log's offsets and the end of epoch e.
func (l *Log) OffsetSnapshot(e int32) OffsetSnapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := OffsetSnapshot{Offsets: l.offsets(), LocalStart: l.tier.localStart(), Rewrites: l.rewrites, generation: l.truncations}
	s.Epoch, s.EpochEnd = l.epochs.cache.EndOffsetFor(e, l.leo.offset)
	return s
}

// UnchangedSince reports whether the log has been neither truncated nor rewritten since s was taken. If so, batches
// read in the meantime are consistent with s.
func (l *Log) UnchangedSince(s OffsetSnapshot) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.truncations == s.generation
}

// SetHighWatermark sets the high watermark, clamped to [log start, log end], and returns the new value.
func (l *Log) SetHighWatermark(hw int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	reporter{l}.raisingHighWatermark(hw)
	return l.setHW(hw)
}

func (l *Log) setHW(hw int64) int64 {
	// The log may end below the given offset, which can come from a checkpoint before a crash, or from the leader.
	// Without the upper bound, records that are appended later would count as committed before they are replicated.
	hw = min(max(hw, l.start), l.leo.offset)
	if hw != l.hw.offset {
		l.hw = l.locate(hw)
		l.producers.state.OnHighWatermark(hw)
	}
	return hw
}

// lastStable is the smaller of the high watermark and the first undecided offset. The caller holds mu.
func (l *Log) lastStable() int64 {
	if first, ok := l.producers.state.FirstUnstable(); ok && first < l.hw.offset {
		return max(first, l.start)
	}
	return l.hw.offset
}

// Size returns the total size of the log's segments, in bytes.
func (l *Log) Size() int64 {
	var n int64
	for _, s := range *l.segs.Load() {
		n += s.Size()
	}
	return n
}

// Segments describes the segments in the order of their offsets.
func (l *Log) Segments() []SegmentInfo {
	segs := *l.segs.Load()
	out := make([]SegmentInfo, len(segs))
	for i, s := range segs {
		out[i] = SegmentInfo{MaxTimestamp: s.MaxTimestamp(), BaseOffset: s.Base, Size: s.Size(), Active: i == len(segs)-1}
	}
	return out
}

// NumSegments returns the number of local segments.
func (l *Log) NumSegments() int { return len(*l.segs.Load()) }

// SegmentBase returns the base offset of the local segment that offset falls into, or -1 if there is none.
func (l *Log) SegmentBase(offset int64) int64 {
	segs := *l.segs.Load()
	if i := segment.Floor(segs, offset); i >= 0 {
		return segs[i].Base
	}
	return -1
}

// active is the last segment.
func (l *Log) active() *segment.Segment {
	segs := *l.segs.Load()
	return segs[len(segs)-1]
}

// failed takes the log and its directory offline because of err, and returns the error to report to callers.
func (l *Log) failed(t *task.T, err error) error {
	out := l.fail(err)
	l.Dir().failed(t, err)
	return out
}

// fail takes the log offline.
func (l *Log) fail(err error) error {
	if errors.Is(err, ErrOffline) {
		return err
	}
	l.mu.Lock()
	first := l.err == nil
	if first {
		l.err = fmt.Errorf("%w: %s in %s: %w", ErrOffline, l.Name(), l.Dir().path, err)
	}
	out := l.err
	wake := l.syncer.takeWaiters()
	l.mu.Unlock()
	for _, w := range wake {
		w.Wake()
	}
	if first {
		l.observe(Event{Kind: LogOffline, Err: err})
	}
	return out
}

// observe adds the log's identity to an event and reports it. The caller must hold no mutex.
func (l *Log) observe(e Event) {
	e.Dir = l.Dir().path
	e.Topic = l.topic
	e.Partition = l.partition
	l.env.observe(e)
}

// observe reports an event to the Observer, if there is one.
func (e *Env) observe(ev Event) {
	if e.Events != nil {
		e.Events.Observe(ev)
	}
}
