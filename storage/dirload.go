package storage

import (
	"errors"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/recovery"
)

// The overview of recovery is in storage/recovery/load.go.

// recoverySyncs is how many more logs may wait for their syncs while others are read after a crash. A file system
// serves concurrent syncs with one commit of its journal.
const recoverySyncs = 24

// Load recovers the logs in the directory, and returns them sorted by name. It reads
// num.recovery.threads.per.data.dir logs at a time. progress, if not nil, is called after every segment. A log
// with damage below its recovery point is returned too, unchanged, and its Err describes the damage. Load's own
// error concerns the whole directory.
func (d *Dir) Load(t *task.T, cfgOf func(topic string, id checkpoint.UUID) Config, progress func(Progress)) ([]*Log, error) {
	if err := d.Err(); err != nil {
		return nil, err
	}
	found, err := d.discover(t)
	if err != nil {
		return nil, d.fault(t, err)
	}

	r := d.newLoad(found, cfgOf, progress)
	logs := r.logs
	tasks := d.cfg.RecoveryThreads
	if !d.clean {
		tasks += task.Knob(d.env.RT, "recovery-syncs", 1, recoverySyncs)
	}
	if err := d.each(t, "recover", tasks, len(logs), r.load); err != nil {
		for _, l := range logs {
			err = errors.Join(err, l.closeSegments(t)) // close the files of the logs that were loaded before the failure
		}
		return nil, d.fault(t, err)
	}
	for _, l := range logs {
		l.integrity.lossUntold = l.integrity.lostTail // no other task has the log yet
		if err := d.add(t, l); err != nil {
			return nil, err
		}
	}

	d.checkpoints.noteMissing()
	d.checkpoints.prune()

	// Correct the checkpoints before the logs take appends. New records would make an outdated entry look plausible at
	// the next start.
	if slices.ContainsFunc(logs, d.checkpoints.markAbove) {
		if err := d.checkpoints.WriteHighWatermarks(t); err != nil {
			return nil, err
		}
	}
	// A new directory gets the file at once. Without it, a first segment that held one record and is missing looks deleted.
	// A full directory does without, because a failed write would take it offline.
	isNew := d.checkpoints.startsLost && len(logs) == 0 && !d.Full()
	if isNew || slices.ContainsFunc(logs, d.checkpoints.startNotStored) {
		if err := d.checkpoints.WriteLogStarts(t); err != nil {
			return nil, err
		}
	}
	if err := d.checkpoints.checkpointInferred(t, logs...); err != nil {
		return nil, err
	}
	if err := d.checkpoints.checkCleanerOffsets(t, logs); err != nil {
		return nil, err
	}

	d.checkpoints.dropLoaded(logs)
	return d.Logs(), d.Err()
}

// discover reads the folders that are named like partitions, and schedules the removal of deleted ones.
func (d *Dir) discover(t *task.T) (found []logFolder, err error) {
	infos, err := d.env.Disk.ReadDir(t, d.path)
	if err != nil {
		return nil, err
	}
	seen := make(map[string]bool, len(infos)) // the names of the logs for which a folder has been found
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

			// The checkpoints may still list the deleted log. Without this note, a new topic of the same name would
			// seem to have lost those offsets, and its sole replica would stay offline.
			d.checkpoints.noteDeleted(in.Name[:strings.LastIndexByte(in.Name, '.')])
			continue
		}
		topic, partition, future, ok := layout.ParseAnyDir(in.Name)
		quorumBackup := strings.HasPrefix(in.Name, layout.QuorumBackupPrefix)
		own := in.Name == layout.RemoteCacheDir || quorumBackup || layout.IsRetiredLogDir(in.Name, layout.StrayDirSuffix)
		if !ok && !own && !IsSystemFile(in.Name) {
			d.warnForeign(d.path+"/"+in.Name, "its name is not that of a partition")
		}
		if !ok || topic == MetadataTopic {
			continue
		}
		name := layout.LogName(topic, partition)
		if future {
			if seen[name] { // the directory already has this log, or another future log for it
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
		found = append(found, logFolder{path: d.path + "/" + in.Name, topic: topic, partition: partition, future: future})
	}
	return found, d.each(t, "examine", d.cfg.RecoveryThreads, len(found), func(t *task.T, i int) error { return d.examine(t, &found[i]) })
}

// dirLoad is the state of one call of Dir.Load, shared by the tasks that recover the logs.
type dirLoad struct {
	logs    []*Log
	files   [][]disk.Info // the folder listing of each log, until it is loaded
	report  func(Progress)
	readers *task.Queue[struct{}] // holds an element for each task that is reading a log

	mu       task.Mutex
	progress Progress
}

// newLoad prepares to load the folders that are logs, and warns about the others.
func (d *Dir) newLoad(found []logFolder, cfgOf func(topic string, id checkpoint.UUID) Config, report func(Progress)) *dirLoad {
	r := &dirLoad{report: report, readers: task.NewQueue[struct{}](d.env.RT, "storage.recovery.readers", d.cfg.RecoveryThreads)}
	r.mu.Init(d.env.RT, "storage.recovery")
	var last *Log
	for _, f := range found {
		if f.foreign != "" {
			d.warnForeign(f.path, f.foreign)
			continue
		}
		if last != nil && last.topic == f.topic && last.id == f.id {
			last = d.newLog(last.topic, f.id, f.partition, *last.cfg)
		} else {
			last = d.newLog(f.topic, f.id, f.partition, cfgOf(f.topic, f.id))
		}
		last.folder.Renamed(f.path)
		last.mover.future = f.future
		last.noBackups = !f.hasBackups
		last.folder.HasPeers = d.catalog != nil && d.catalog.Replicated(f.id, f.partition)
		if d.catalog != nil && !f.future {
			id := f.id
			if id == (checkpoint.UUID{}) { // partition.metadata may be lost together with the segments
				id = d.checkpoints.checkpointedID(f.topic, layout.LogName(f.topic, f.partition))
			}
			last.integrity.sole.DeletedBelow, last.integrity.sole.Is = d.catalog.Sole(id, f.partition)
		}
		r.logs = append(r.logs, last)
		r.files = append(r.files, f.files)
		r.progress.SegmentsTotal += f.segments
	}
	r.progress.LogsTotal = len(r.logs)
	return r
}

// load loads r.logs[i]. It returns nil for a corrupt log, which is left offline.
func (r *dirLoad) load(t *task.T, i int) (err error) {
	l := r.logs[i]
	log := recovery.Log{Files: r.files[i], OnSegment: func() { r.done(0, 1) }, Syncing: r.syncing}
	r.files[i] = nil
	r.readers.Push(t, struct{}{})
	defer r.readers.TryPop()
	if err := l.Dir().loadLog(t, l, log); err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	r.done(1, 0)
	return nil
}

// syncing lets another log be read while this one is synced.
func (r *dirLoad) syncing(t *task.T, sync func(*task.T) error) error {
	r.readers.TryPop()
	defer r.readers.Push(t, struct{}{})

	// The log counts as synced to its end once it is loaded. After a kill, its last batches may be in the page cache
	// only.
	return sync(t)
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

// loadLog loads one log. Corruption takes only that log offline, not the directory. [Log.load] describes opts.
func (d *Dir) loadLog(t *task.T, l *Log, opts recovery.Log) error {
	name := l.Name()
	s := d.checkpoints.stored(name, d.clean)
	s.Clean = s.Clean && !l.integrity.Unloaded()

	got, err := l.load(t, s, opts)
	if err == nil && s.Clean && got.End > s.RecoveryPoint { // after a clean shutdown the recovery point equals the log end, so this checkpoint is outdated
		d.pointsOld.Store(true)
	}
	l.integrity.pointInferred = got.StorePoint
	if !errors.Is(err, ErrCorrupt) {
		return err
	}

	l.observe(Event{Kind: LogCorrupt, From: min(got.End, got.Point), Offset: got.Point, Err: err})
	if got.StorePoint {
		d.checkpoints.setStoredPoint(name, got.Point) // keep the inferred point: Integrity.Reload needs it once the corrupt log has been repaired
	}
	l.mu.Lock()
	l.start = got.Start
	l.syncer.synced = got.Point
	l.cleanup.loadCleanerOffset(s.Cleaned)
	l.integrity.unloaded = true
	l.integrity.noteSuspicion()
	l.mu.Unlock()
	l.fail(err)
	return l.Err()
}

// load recovers the log's state from its folder. Either the log is not shared yet, or the caller holds its
// Gate. Of opts, only the optional fields Files, OnSegment and Syncing are used.
func (l *Log) load(t *task.T, s recovery.Stored, opts recovery.Log) (recovery.Loaded, error) {
	log := recovery.Log{
		Name: l.Name(), Folder: &l.folder, Settings: l.cfg.settings(), EpochsFrom: l.epochs.keptFrom, Snapshotted: l.topic == MetadataTopic,
		Sole: l.integrity.sole, Files: opts.Files, OnSegment: opts.OnSegment, Syncing: opts.Syncing,
		OnTruncate: func(offset, bytes int64, why error) {
			l.observe(Event{Kind: LogCut, Offset: offset, Bytes: bytes, Err: why})
		},
	}
	got, err := recovery.Load(t, log, s, func(got recovery.Loaded) {
		// A copy of the folder from before a truncation can be as long as the current log, so its end does not show
		// that records are lost. Its last leader epoch does. If such a replica stayed eligible and led, it would
		// replace committed records with truncated ones.
		replaced := s.Listed && l.folder.HasPeers && l.Dir().lastEpochs.contradict(l.Name(), &got)
		segs := got.Segments
		last := got.Segments[len(got.Segments)-1]
		var shortened Shortened
		if got.Shortened {
			shortened, _ = readShortened(t, l.folder.Disk(), l.folder.HeldPath())
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		l.segs.Store(&segs)
		l.writer.loadedPoint = got.Point
		l.writer.gaps = gapMarker{got.MayHaveGaps, got.End}
		l.integrity.lostTail = replaced || got.LostTail
		l.cleanup.loadCleanerOffset(s.Cleaned)
		l.cleanup.progress.Unconfirmed = s.Cleaned > 0
		l.start = got.Start
		l.leo = position{got.End, last.Base, last.Size()}
		l.syncer.synced = got.End
		l.epochs.cache = got.Epochs
		l.producers.state = got.Producers
		l.integrity.unclean = !s.Clean
		l.marked = got.Marked
		l.shortening.noted = got.Shortened
		l.shortening.content = shortened
		l.shortening.mustGiveBack.Store(got.Shortened)
		l.tier.evicted = got.Eviction
		l.hw = unresolved(-1)
		l.setHW(max(s.HighWatermark, got.Committed, segs[0].Base))
	})
	postconditions{l}.loaded(&err)
	if err == nil {
		l.drawJitter()
		l.writer.background.loaded(got.Uncovered)
		l.observe(Event{Kind: LogRecovered, From: got.Point, Offset: got.End, Bytes: got.Checked, Clean: s.Clean})
	}
	return got, err
}
