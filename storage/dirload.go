package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/recovery"
)

// Load recovers the logs in the directory, num.recovery.threads.per.data.dir at a time, and
// returns them in the order of their names. progress, if not nil, is called after every
// segment. A log with damage below its recovery point is returned as well: its Err says
// what is damaged, and nothing of it was changed. The error is the directory's own.
func (d *Dir) Load(t *task.T, cfgOf func(topic string, id [16]byte) Config, progress func(Progress)) ([]*Log, error) {
	if err := d.Err(); err != nil {
		return nil, err
	}
	logs, segments, err := d.discover(t, cfgOf)
	if err != nil {
		return nil, d.fault(t, err)
	}
	r := dirLoad{d: d, logs: logs, report: progress}
	r.mu.Init(d.env.RT, "storage.recovery")
	r.progress = Progress{LogsTotal: len(logs), SegmentsTotal: segments}
	group := task.NewGroup(d.env.RT, "recover "+d.path)
	for range min(d.cfg.RecoveryThreads, len(logs)) {
		group.Go("recover "+d.path, r.run)
	}
	group.Wait(t)
	if r.err != nil {
		for _, l := range logs {
			r.err = errors.Join(r.err, l.closeSegments(t)) // those that were loaded before the failure
		}
		return nil, d.fault(t, r.err)
	}
	for _, l := range logs {
		if err := d.add(t, l); err != nil {
			return nil, err
		}
	}
	d.prune()
	if slices.ContainsFunc(logs, d.markAbove) {
		if err := d.CheckpointHighWatermarks(t); err != nil {
			return nil, err
		}
	}
	if err := d.checkpointInferred(t, logs...); err != nil {
		return nil, err
	}
	if err := d.checkCleanerOffsets(t, logs); err != nil {
		return nil, err
	}
	return d.Logs(), d.Err()
}

// markAbove reports whether the stored high watermark lies above the log's end: some of what was
// committed is lost. It must not stay stored, for the next start would take what is appended from
// now on for committed.
func (d *Dir) markAbove(l *Log) bool {
	d.mu.Lock()
	mark := d.marks[l.Name()]
	d.mu.Unlock()
	return l.Err() == nil && mark > l.LogEndOffset()
}

// discover lists the log directories that are to be loaded, and clears what deletions left.
func (d *Dir) discover(t *task.T, cfgOf func(topic string, id [16]byte) Config) (logs []*Log, segments int, err error) {
	infos, err := d.env.Disk.ReadDir(t, d.path)
	if err != nil {
		return nil, 0, err
	}
	seen := make(map[string]bool, len(infos)) // by log name
	for _, in := range infos {
		if _, _, future, ok := layout.ParseAnyDir(in.Name); ok && !future && in.Dir {
			seen[in.Name] = true
		}
	}
	for _, in := range infos {
		if !in.Dir {
			continue
		}
		if layout.IsRetiredLogDir(in.Name, layout.DeleteDirSuffix) {
			d.trash.AddFolder(d.path+"/"+in.Name, t.Now())
			continue
		}
		topic, partition, future, ok := layout.ParseAnyDir(in.Name)
		if !ok && !IsSystemFile(in.Name) && in.Name != layout.RemoteCacheDir && !layout.IsRetiredLogDir(in.Name, layout.StrayDirSuffix) {
			d.warnForeign(d.path+"/"+in.Name, "its name is not that of a partition")
		}
		if !ok || topic == MetadataTopic {
			continue
		}
		name := layout.LogName(topic, partition)
		if future {
			if seen[name] { // what a copy would be made into is there, or another copy
				d.trash.AddFolder(d.path+"/"+in.Name, t.Now())
				continue
			}
			seen[name] = true
		}
		d.mu.Lock()
		_, open := d.logs[name]
		d.mu.Unlock()
		if open {
			continue
		}
		path := d.path + "/" + in.Name
		found, err := d.examine(t, path, topic, partition)
		if err != nil {
			return nil, 0, err
		}
		if found.foreign != "" {
			d.warnForeign(path, found.foreign)
			continue
		}
		segments += found.segments
		l := d.newLog(topic, found.id, partition, cfgOf(topic, found.id))
		l.folder.Renamed(path)
		l.future = future
		logs = append(logs, l)
	}
	return logs, segments, nil
}

// dirLoad is the work of Load, shared by its tasks.
type dirLoad struct {
	d      *Dir
	logs   []*Log
	report func(Progress)

	mu       task.Mutex
	next     int
	progress Progress
	err      error
}

func (r *dirLoad) run(t *task.T) {
	for {
		r.mu.Lock()
		if r.next == len(r.logs) || r.err != nil {
			r.mu.Unlock()
			return
		}
		l := r.logs[r.next]
		r.next++
		r.mu.Unlock()
		err := r.d.loadLog(t, l, func() { r.done(0, 1) })
		if err != nil && !errors.Is(err, ErrCorrupt) {
			r.mu.Lock()
			if r.err == nil {
				r.err = err
			}
			r.mu.Unlock()
			return
		}
		r.done(1, 0)
	}
}

func (r *dirLoad) done(logs, segments int) {
	r.mu.Lock()
	r.progress.LogsDone += logs
	r.progress.SegmentsDone += segments
	p := r.progress
	r.mu.Unlock()
	if r.report != nil {
		r.report(p)
	}
}

// loadLog loads one log. A corrupt one is offline by itself; the directory is not.
func (d *Dir) loadLog(t *task.T, l *Log, onSegment func()) error {
	name := l.Name()
	d.mu.Lock()
	point, known := d.points[name]
	s := recovery.Stored{
		Clean: d.clean && known, RecoveryPoint: point, LogStart: d.starts[name], HighWatermark: d.marks[name], Cleaned: d.cleaned[name],
		Listed: known, StoppedCleanly: d.clean && d.pointsLost, NoCleaner: !d.compacted,
	}
	d.mu.Unlock()
	s.Clean = s.Clean && !l.Unloaded()
	got, err := l.load(t, s, onSegment)
	if l.pointInferred = got.StorePoint; !errors.Is(err, ErrCorrupt) {
		return err
	}
	l.observe(Event{Kind: LogCorrupt, From: min(got.End, got.Point), Offset: got.Point, Err: err})
	if got.StorePoint {
		d.mu.Lock()
		d.points[name] = got.Point // for Reload
		d.mu.Unlock()
	}
	l.mu.Lock()
	l.start, l.synced, l.progress.CleanerOffset = got.Start, got.Point, s.Cleaned
	l.unloaded = true
	l.everSuspected.Store(1)
	l.mu.Unlock()
	l.fail(err)
	return l.Err()
}

// load fills the log in from its folder. Nobody else uses the log yet, or the caller holds its Gate.
func (l *Log) load(t *task.T, s recovery.Stored, onSegment func()) (recovery.Loaded, error) {
	log := recovery.Log{
		Name: l.Name(), Folder: &l.folder, Settings: l.cfg.settings(), EpochsFrom: l.epochsFrom, OnSegment: onSegment,
		OnCut: func(offset, bytes int64, why error) {
			l.observe(Event{Kind: LogCut, Offset: offset, Bytes: bytes, Err: why})
		},
	}
	got, err := recovery.Load(t, log, s, func(got recovery.Loaded) {
		segs, last := got.Segments, got.Segments[len(got.Segments)-1]
		l.mu.Lock()
		defer l.mu.Unlock()
		l.segs.Store(&segs)
		l.writer.loadedPoint = got.Point
		l.lostTail = s.Listed && got.End < got.Point
		l.progress.CleanerOffset = s.Cleaned
		l.start, l.leo, l.synced = got.Start, position{got.End, last.Base, last.Size()}, got.End
		l.epochs, l.producers = got.Epochs, got.Producers
		l.unclean, l.marked, l.evicted = !s.Clean, got.Marked, got.Eviction
		l.hw = unresolved(-1)
		l.setHW(max(s.HighWatermark, segs[0].Base))
	})
	if err == nil {
		l.drawJitter()
		l.observe(Event{Kind: LogRecovered, From: got.Point, Offset: got.End, Bytes: got.Checked, Clean: s.Clean})
	}
	return got, err
}

// LostTail reports whether the log was loaded without records that had been durable, because its
// last segments were removed or shortened while the node was stopped.
func (l *Log) LostTail() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostTail
}
