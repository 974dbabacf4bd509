package storage

// A tiered log may begin below its first segment: the offsets from the log start to the local start are
// in an object store. It keeps their leader epochs, and the log start checkpoint holds the log start.
// Whatever is lost or cut short by a crash leaves that start lower, never higher, because a higher one
// would have the remote segments deleted.

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/destroy"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/cleanup"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// LocalStartOffset is the first offset that may be read from the log's files. It is above the log
// start offset only in a tiered log.
func (l *Log) LocalStartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.localStart()
}

// localStart is LocalStartOffset under mu.
func (l *Log) localStart() int64 {
	if segs := *l.segs.Load(); len(segs) > 0 {
		return max(l.start, segs[0].Base)
	}
	return l.start
}

// HasEvicted reports whether the log has left segments to the remote log of its current generation, or may
// have: it was tiered when it was created or found without any.
func (l *Log) HasEvicted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.evicted.Happened && l.evicted.Holds(l.cfg.settings())
}

// EvictedBelow is an offset that the remote log of the current generation is known to have reached, or 0.
func (l *Log) EvictedBelow() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.evicted.Holds(l.cfg.settings()) {
		return 0
	}
	return l.evicted.Below
}

// forgetRemote raises the log start to the local start. It needs no checkpoint: recovery concludes the
// same from the settings. Under mu.
func (l *Log) forgetRemote() {
	if local := l.localStart(); !l.unloaded && l.start < local {
		l.start, l.forgot = local, true
	}
}

// FinishDisabling follows a SetConfig that has given up the remote log. It reports the new log start, and drops the
// leader epochs and the producers' batches below it.
func (l *Log) FinishDisabling(t *task.T) error {
	l.mu.Lock()
	due := l.forgot
	l.mu.Unlock()
	if !due {
		return nil
	}
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	return w.applyForgotten(t)
}

func (w *writer) applyForgotten(t *task.T) error {
	w.mu.Lock()
	due, start := w.forgot, w.start
	w.forgot = false
	w.mu.Unlock()
	if !due {
		return nil
	}
	return w.applyStart(t, start)
}

// SegmentSpan describes a segment for retention.
type SegmentSpan struct {
	Base, End, Size int64
	// NewestMs is its largest timestamp, or its file's modification time. If neither can be read, it is the present.
	NewestMs int64
	Damaged  bool
}

// Spans describes the segments. The last one is active.
func (l *Log) Spans(t *task.T) []SegmentSpan {
	v := logView{l}.Snapshot()
	spans := make([]SegmentSpan, len(v.Segments))
	for i, s := range v.Segments {
		d, err := cleanup.Describe(t, &v, i)
		if err != nil {
			d.NewestMs = t.UnixMilli()
		}
		spans[i] = SegmentSpan{d.Base, d.End, d.Size, d.NewestMs, len(s.Holes()) > 0}
	}
	return spans
}

// Evict removes the committed segments below an offset without moving the log start, and returns their
// size. The caller has seen that the remote log of the generation has them, with lastEpoch as the leader
// epoch of the record before the offset. The error is ErrInterrupted if this log disagrees.
func (l *Log) Evict(t *task.T, generation, offset int64, lastEpoch int32) (bytes int64, err error) {
	// The next segment's name and the snapshot before it must survive those that go.
	if err := l.syncUntil(t, func() bool { return len(l.unsealed) == 0 || l.unsealed[0].Base >= offset }); err != nil {
		return 0, err
	}
	w := l.enter(t)
	defer l.gate.Leave(t)
	post := postconditions{l}
	defer post.segmentsReplaced("an eviction", post.prior(), &err)
	if err := l.Err(); err != nil {
		return 0, err
	}
	l.mu.Lock()
	segs := *l.segs.Load()
	agrees := l.cfg.Tiered && l.cfg.TierGeneration == generation && offset <= l.hw.offset && l.epochs.EpochFor(offset-1) == lastEpoch &&
		(len(l.unsealed) == 0 || l.unsealed[0].Base >= offset)
	l.mu.Unlock()
	if !agrees {
		return 0, ErrInterrupted
	}
	n := segment.Floor(segs, offset)
	if n <= 0 {
		return 0, nil
	}
	if err := destroy.Check(segs[0].Base, segs[n].Base, destroy.Replaced{End: offset}); err != nil {
		return 0, err
	}
	if err := w.storeEviction(t, generation, segs[n].Base); err != nil {
		return 0, err
	}
	for _, s := range segs[:n] {
		bytes += s.Size()
	}
	err = w.removeFront(t, segs, n)
	if w.checkGeneration(); err != nil {
		return bytes, err
	}
	return bytes, w.applyForgotten(t)
}

// storeEviction makes durable that the segments below an offset go. A power loss may bring back any of them.
func (w *writer) storeEviction(t *task.T, generation, below int64) error {
	if w.evicted.Happened && w.evicted.Generation != generation { // the old file is all that records forgetRemote
		if err := w.Dir().CheckpointLogStarts(t); err != nil {
			return w.failed(t, err)
		}
	}
	e := folder.Eviction{Happened: true, Generation: generation, Below: below}
	if err := w.folder.WriteEviction(t, e); err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	w.evicted = e
	w.mu.Unlock()
	return nil
}

// withdrawEviction is called before the log begins again, maybe at a lower offset.
func (w *writer) withdrawEviction(t *task.T) error {
	if w.evicted.Below == 0 {
		return nil
	}
	return w.storeEviction(t, w.evicted.Generation, 0)
}

// checkGeneration catches up with a SetConfig that came while the local start was being raised.
func (w *writer) checkGeneration() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.evicted.Holds(w.cfg.settings()) {
		w.forgetRemote()
	}
}

// RestoreEpochs adds the leader epochs of the remote log to a log that has lost its epoch checkpoint, and
// could rebuild it only from its segments.
func (l *Log) RestoreEpochs(t *task.T, remote []epoch.Entry) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	own, start, local := l.epochs.Entries(), l.start, l.localStart()
	l.mu.Unlock()
	if len(own) == 0 || own[0].Start < local {
		return nil
	}
	var merged epoch.Cache
	for _, e := range remote {
		if e.Start < local && e.Epoch <= own[0].Epoch {
			merged.Assign(e.Epoch, e.Start)
		}
	}
	for _, e := range own {
		merged.Assign(e.Epoch, e.Start)
	}
	merged.TruncateFromStart(l.epochsFrom(start))
	return w.storeEpochs(t, merged)
}

// RemotePrefix describes the offsets [LogStart, End) of a remote log.
type RemotePrefix struct {
	Generation    int64
	LogStart, End int64
	Epochs        []epoch.Entry
	// Producers is a producer snapshot at End. It is empty if there are none.
	Producers []byte
}

// RestartAfter removes all segments and lets the log continue a remote prefix, with its epochs and
// producers. The log start does not go back. After a crash the log is either that, or a part of what it
// was, or empty at its old start.
func (l *Log) RestartAfter(t *task.T, p RemotePrefix) error {
	epochs, err := epoch.FromEntries(p.Epochs)
	state := producer.NewWithoutHistory(p.End, t.UnixMilli())
	if err == nil && len(p.Producers) > 0 {
		state, err = producer.Restore(p.End, p.Producers, t.UnixMilli())
	}
	if err != nil {
		return fmt.Errorf("%s: remote log: %w", l.Name(), err)
	}
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	cfg, start := l.Config(), l.LogStartOffset()
	if !cfg.Tiered || cfg.TierGeneration != p.Generation || max(start, p.LogStart) > p.End {
		return ErrInterrupted
	}
	state.Expire(t.UnixMilli(), cfg.ProducerExpirationMs)
	err = w.giveUpTail(t, Divergence{Offset: w.agreesUpTo(&epochs, p.End)}, func() error { return w.restartAt(t, p.Generation, p.End, epochs, state) })
	if err != nil || p.LogStart <= l.LogStartOffset() {
		return err
	}
	return w.moveStart(t, p.LogStart)
}

// restartAt replaces all segments by an empty one at the end of the state, and keeps the log start.
// The segment comes last: without one, recovery discards the epochs and the snapshot.
func (w *writer) restartAt(t *task.T, generation, uploaded int64, epochs epoch.Cache, state *producer.State) (err error) {
	defer postconditions{w.Log}.restarted(state.End(), true, &err)
	offset := state.End()
	epochs.TruncateFromEnd(offset)
	epochs.TruncateFromStart(w.epochsFrom(w.LogStartOffset()))
	if err := w.prepareCut(t, 0); err != nil {
		return err
	}
	end, committed := w.LogEndOffset(), w.HighWatermark()
	if err := w.lowerRecoveryPoint(t, offset, 0); err != nil {
		return err
	}
	defer w.liftRecoveryPoint()
	if err := w.replaceHistory(t, &epochs, state); err != nil {
		return w.failed(t, err)
	}
	if err := w.storeEviction(t, generation, uploaded); err != nil { // it syncs the folder
		return err
	}
	s, err := w.folder.NewActive(t, offset)
	if err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	w.segs.Store(&[]*segment.Segment{s})
	w.truncations++
	w.recent.reset()
	w.leo = position{offset, offset, 0}
	w.hw, w.lso, w.unsealed = w.leo, unresolved(-1), nil
	w.epochs, w.producers = epochs, state
	w.mu.Unlock()
	w.checkGeneration()
	if err := w.env.Disk.SyncDir(t, w.folder.HeldPath()); err != nil {
		return w.failed(t, err)
	}
	w.observe(Event{Kind: LogTruncated, From: end, Offset: offset})
	if err := w.lowerMark(t, committed); err != nil {
		return err
	}
	w.liftRecoveryPoint() // the restart is complete, and a deletion may follow
	return w.applyForgotten(t)
}

// replaceHistory durably removes all segments and snapshots, and then writes the epochs and the producers.
func (w *writer) replaceHistory(t *task.T, epochs *epoch.Cache, state *producer.State) error {
	segs := *w.segs.Load()
	if err := w.folder.WithdrawSummaries(t, segs); err != nil {
		return err
	}
	if err := w.folder.DiscardAll(t, segs, true); err != nil {
		return err
	}
	if err := w.folder.RemoveSnapshots(t, func(int64) bool { return true }); err != nil {
		return err
	}
	if err := w.env.Disk.SyncDir(t, w.folder.HeldPath()); err != nil {
		return err
	}
	if err := folder.WriteEpochs(t, w.env.Disk, w.folder.HeldPath(), epochs); err != nil {
		return err
	}
	return w.folder.ReplaceSnapshot(t, state.End(), state.FullSnapshot())
}

// restartTieredCopy is RestartCopy for a log that begins below its first segment.
func (l *Log) restartTieredCopy(t *task.T, f *Log, look Standing) error {
	state, err := l.folder.ProducersAt(t, look.LocalStart)
	l.mu.Lock()
	epochs, generation := l.epochs.Clone(), l.cfg.TierGeneration
	l.mu.Unlock()
	if !l.Stands(look) {
		return nil
	}
	if err != nil {
		return err
	}
	w := f.enterStaged(t)
	defer f.gate.Leave(t)
	if err := f.Err(); err != nil {
		return err
	}
	if err := w.truncateFully(t, look.LogStart); err != nil {
		return err
	}
	return w.restartAt(t, generation, min(l.EvictedBelow(), look.LocalStart), epochs, state)
}
