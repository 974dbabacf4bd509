package storage

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/recovery"
)

// Checkpoints reads and writes the four offset checkpoints of a log directory: recovery points, log start offsets, high
// watermarks and cleaner offsets. Each file has a line for every log, and is replaced whole with the logs' current
// offsets. Checkpoints also keeps the lines of logs that are not loaded, and removes those of deleted logs before their
// names are used again.
type Checkpoints struct {
	dir *Dir

	// These two fields are constant once the directory is open.
	pointsLost bool // the recovery point checkpoint was missing or had no entries
	startsLost bool // the log start offset checkpoint was missing, damaged or empty

	startsDirty task.Bool  // true if a log was emptied and now starts above its checkpointed start offset
	calls       task.Int64 // numbers the calls of writeOffsets

	// gate is held while a file is written, so that only one task writes at a time. It guards the next two fields.
	gate        task.Gate
	callsServed map[string]int64 // for each file, the last call that its content covers
	storedMarks writtenOffsets   // the last write of the high watermarks

	mu *task.Mutex // the directory's mutex; guards the fields below
	// These maps hold the entries that were read at startup, by log name, until their logs are loaded.
	points     map[string]int64      // recovery points
	starts     map[string]int64      // log start offsets
	marks      map[string]int64      // high watermarks
	cleaned    map[string]int64      // cleaner offsets
	missing    map[string]missingLog // see Dir.OpenMissing
	compacted  bool                  // the directory has a cleaner checkpoint, or needs one
	stale      map[string]int64      // log names whose entries may outlive the log, each with staleMarks at the time it was added
	staleMarks int64                 // counts the calls of markStale
	// deleted has the names, as layout.Trimmed shortens them, of deleted logs whose entries may still be stored.
	// Their folders stay until those entries are gone; see checkpointedID. The values count each name's deletions.
	deleted map[string]int
}

// read reads the four files of a directory that is not shared yet. It reports whether the recovery point checkpoint is
// missing or damaged.
func (c *Checkpoints) read(t *task.T) (pointsMissing bool, err error) {
	if c.points, pointsMissing, err = c.readCheckpoint(t, checkpoint.RecoveryPointFile); err != nil {
		return false, err
	}
	if c.starts, c.startsLost, err = c.readCheckpoint(t, checkpoint.LogStartOffsetFile); err != nil {
		return false, err
	}
	if c.marks, err = c.readOffsets(t, checkpoint.HighWatermarkFile); err != nil {
		return false, err
	}
	if c.cleaned, err = c.readOffsets(t, checkpoint.CleanerOffsetFile); err != nil {
		return false, err
	}

	c.compacted = len(c.cleaned) > 0
	c.pointsLost = len(c.points) == 0
	return pointsMissing, nil
}

// stored returns what the checkpoints say about a log that is not loaded yet. clean means that the directory had the
// clean-shutdown marker.
func (c *Checkpoints) stored(name string, clean bool) recovery.Stored {
	c.mu.Lock()
	defer c.mu.Unlock()
	point, listed := c.points[name]
	return recovery.Stored{
		// Recovery skips verification for a clean log. That needs the marker, and a checkpoint entry to show that the
		// shutdown covered this log.
		Clean:         clean && listed,
		RecoveryPoint: point, LogStart: c.starts[name], HighWatermark: c.marks[name], Cleaned: c.cleaned[name],
		Listed: listed, StoppedCleanly: clean && c.pointsLost, NoCleaner: !c.compacted, StartsLost: c.startsLost,
	}
}

// setStoredPoint sets the recovery point from which an unloaded log will be recovered again.
func (c *Checkpoints) setStoredPoint(name string, point int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.points[name] = point
}

// noteCompacted records that the directory needs the cleaner checkpoint from now on.
func (c *Checkpoints) noteCompacted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compacted = true
}

// readOffsets is like readCheckpoint, but treats a missing or damaged file as an empty one.
func (c *Checkpoints) readOffsets(t *task.T, file string) (map[string]int64, error) {
	offsets, _, err := c.readCheckpoint(t, file)
	return offsets, err
}

// readCheckpoint reads a checkpoint file into a map keyed by log name. The boolean result is true if the file
// is missing, damaged or empty. Package recovery then infers the offsets from each log's files.
func (c *Checkpoints) readCheckpoint(t *task.T, file string) (offsets map[string]int64, lost bool, err error) {
	list, err := checkpoint.ReadOffsets(t, c.dir.env.Disk, c.dir.path+"/"+file)
	if err != nil && !errors.Is(err, disk.ErrNotExist) && !errors.Is(err, checkpoint.ErrDamaged) {
		return nil, false, err
	}
	out := make(map[string]int64, len(list))
	for _, o := range list {
		name := layout.LogName(o.Topic, o.Partition)
		out[name] = o.Offset
		c.markStale(name)
	}
	return out, list == nil, nil
}

// WriteRecoveryPoints writes the recovery points of all logs.
func (c *Checkpoints) WriteRecoveryPoints(t *task.T) error {
	// List the new logs before the write. A log that is created during the write may get no entry. If it lost its
	// marker too, recovery would treat it as a log whose recovery point is lost, and could take a torn write for
	// damage.
	marked := c.markedLogs()
	if err := c.writeOffsets(t, checkpoint.RecoveryPointFile, c.points, func(l *Log) int64 { return l.syncer.recoveryPoint() }); err != nil {
		return err
	}
	c.unmark(t, marked)
	return nil
}

// WriteLogStarts writes the log start offsets of all logs.
func (c *Checkpoints) WriteLogStarts(t *task.T) error {
	return c.writeOffsets(t, checkpoint.LogStartOffsetFile, c.starts, logStartToStore)
}

// WriteHighWatermarks writes the high watermarks of all logs.
func (c *Checkpoints) WriteHighWatermarks(t *task.T) error {
	return c.writeOffsets(t, checkpoint.HighWatermarkFile, c.marks, highWatermarkToStore)
}

// highWatermarkToStore returns the log's entry for the high watermark checkpoint. The caller holds l.mu.
func highWatermarkToStore(l *Log) int64 { return max(l.hw.offset, 0) }

// writtenOffsets records the last write of a checkpoint file: the logs that were loaded then, and the offset
// that was written for each.
type writtenOffsets struct {
	logs    []*Log
	offsets []int64
}

// RefreshHighWatermarks is like WriteHighWatermarks, but skips the write if the file's content would not
// change.
func (c *Checkpoints) RefreshHighWatermarks(t *task.T) error {
	c.gate.Enter(t)
	stored := c.storedMarks
	c.gate.Leave(t)
	c.mu.Lock()
	current := slices.Equal(stored.logs, c.dir.sortedLogs())
	c.mu.Unlock()
	for i := 0; current && i < len(stored.logs); i++ {
		l := stored.logs[i]
		l.mu.Lock()
		current = highWatermarkToStore(l) == stored.offsets[i]
		l.mu.Unlock()
	}
	if current && len(stored.logs) > 0 {
		return c.dir.Err()
	}
	return c.WriteHighWatermarks(t)
}

// WriteCleanerOffsets writes the cleaner offsets of all logs. It writes nothing in a directory that never
// had a compacted log.
func (c *Checkpoints) WriteCleanerOffsets(t *task.T) error {
	c.mu.Lock()
	needed := c.compacted
	c.mu.Unlock()
	if !needed {
		return nil
	}
	return c.writeOffsets(t, checkpoint.CleanerOffsetFile, c.cleaned, func(l *Log) int64 { return l.cleanup.progress.CleanerOffset })
}

// writeOffsets makes a checkpoint file at least as new as this call. Concurrent callers share a write, so that
// truncating many logs does not rewrite the file once for each.
func (c *Checkpoints) writeOffsets(t *task.T, file string, stored map[string]int64, of func(l *Log) int64) error {
	t.NoteSync()
	call := c.calls.Add(1)
	c.gate.Enter(t)
	defer c.gate.Leave(t)
	if c.callsServed[file] >= call {
		return c.dir.Err()
	}
	return c.replaceOffsets(t, file, stored, of)
}

// replaceOffsets replaces a checkpoint file. Logs that are not loaded yet keep their entries. A log start offset
// or cleaner offset of 0 is omitted. A recovery point of 0 is written, so that the next startup can tell a log
// with nothing synced from a log that the checkpoint does not know. The caller holds c.gate.
func (c *Checkpoints) replaceOffsets(t *task.T, file string, stored map[string]int64, of func(l *Log) int64) error {
	d := c.dir
	calls := c.calls.Load() // before the offsets are read, so that they include these callers' changes
	if err := d.Err(); err != nil {
		return err
	}
	c.mu.Lock()
	logs := d.sortedLogs()
	list := make([]checkpoint.Offset, 0, len(logs))
	offsets := make([]int64, 0, len(logs))
	for name, offset := range stored { //order: WriteOffsets sorts
		if topic, partition, ok := layout.ParseLogDir(name); ok && d.logs[name] == nil {
			list = append(list, checkpoint.Offset{Topic: topic, Partition: partition, Offset: offset})
		}
	}
	c.mu.Unlock()
	for _, l := range logs {
		l.mu.Lock()
		offset := of(l)
		l.mu.Unlock()
		offsets = append(offsets, offset)
		if offset > 0 || (file != checkpoint.LogStartOffsetFile && file != checkpoint.CleanerOffsetFile) {
			list = append(list, checkpoint.Offset{Topic: l.topic, Partition: l.partition, Offset: offset})
		}
	}
	// Write the start offsets first: recovery treats offsets missing between the stored start and the recovery point
	// as damage. Check only now, because another task may have emptied a log just before its point was read.
	if file == checkpoint.RecoveryPointFile && c.startsDirty.CompareAndSwap(true, false) {
		if err := c.replaceOffsets(t, checkpoint.LogStartOffsetFile, c.starts, logStartToStore); err != nil {
			return err
		}
	}
	if err := checkpoint.WriteOffsets(t, d.env.Disk, d.path+"/"+file, list); err != nil {
		return d.fault(t, err)
	}
	c.callsServed[file] = calls
	if file == checkpoint.HighWatermarkFile {
		c.storedMarks = writtenOffsets{logs, offsets}
	}
	if file == checkpoint.RecoveryPointFile {
		for i, l := range logs {
			l.mu.Lock()
			l.storedPoint = storedPoint{d, offsets[i]}
			l.mu.Unlock()
		}
	}
	return nil
}

// storedPoint is the recovery point that a directory last wrote for a log.
type storedPoint struct {
	dir    *Dir
	offset int64
}

// pointStoredBelow reports whether the log's current directory has checkpointed a recovery point for the log,
// and the most recently checkpointed value is less than offset.
func (w *writer) pointStoredBelow(offset int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.storedPoint.dir == w.Dir() && w.storedPoint.offset < offset
}

// staleNamesKept is by how many the names of removed logs may outnumber a directory's logs.
const staleNamesKept = 64

// markStale notes that the checkpoint files may have entries for this log name, which a later log of the same
// name must not inherit. The caller holds mu.
func (c *Checkpoints) markStale(name string) {
	c.staleMarks++
	c.stale[name] = c.staleMarks
}

// forget removes a deleted log's entries from the checkpoint files. The new files omit all other deleted logs
// too, so recreating those logs needs no further rewrite.
func (c *Checkpoints) forget(t *task.T, name string) error {
	c.mu.Lock()
	c.dropStoredOffsets(name)
	gone := maps.Clone(c.stale)
	for name := range gone { //order: each by itself
		if c.dir.logs[name] != nil || c.hasStoredOffsets(name) {
			delete(gone, name)
		}
	}
	c.mu.Unlock()
	err := errors.Join(c.WriteRecoveryPoints(t), c.WriteLogStarts(t), c.WriteHighWatermarks(t), c.WriteCleanerOffsets(t))
	if err == nil {
		c.mu.Lock()
		for name, mark := range gone { //order: each by itself
			if c.stale[name] == mark {
				delete(c.stale, name)
			}
		}
		c.mu.Unlock()
	}
	return err
}

// hasStoredOffsets reports whether a log that is not loaded has an entry in a checkpoint file. The caller holds mu.
func (c *Checkpoints) hasStoredOffsets(name string) bool {
	for _, stored := range []map[string]int64{c.points, c.starts, c.marks, c.cleaned} {
		if _, ok := stored[name]; ok {
			return true
		}
	}
	return false
}

// dropStoredOffsets forgets the checkpoint entries that were read for a log. The caller holds mu.
func (c *Checkpoints) dropStoredOffsets(name string) {
	delete(c.points, name)
	delete(c.starts, name)
	delete(c.marks, name)
	delete(c.cleaned, name)
}

// dropLoaded forgets the checkpoint entries that were read at startup for the logs. A log that failed to load
// because of damage keeps its entries, because Reload needs them.
func (c *Checkpoints) dropLoaded(logs []*Log) {
	for _, l := range logs {
		if !l.integrity.Unloaded() {
			c.mu.Lock()
			c.dropStoredOffsets(l.Name())
			c.mu.Unlock()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range []*map[string]int64{&c.points, &c.starts, &c.marks, &c.cleaned} {
		small := map[string]int64{} // a map never shrinks, so replace it
		maps.Copy(small, *m)
		*m = small
	}
}

// prune forgets the checkpoint entries of logs whose folders no longer exist. It skips the metadata log, which
// the quorum may open later.
func (c *Checkpoints) prune() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.stale { //order: each is judged by itself
		if c.dir.logs[name] == nil && !strings.HasPrefix(name, MetadataTopic+"-") {
			c.dropStoredOffsets(name)
		}
	}
}

// markAbove reports whether the stored high watermark is above the log end, which means that committed records
// were lost. The checkpoint must then be rewritten, or the next startup would treat new appends as committed.
func (c *Checkpoints) markAbove(l *Log) bool {
	c.mu.Lock()
	mark := c.marks[l.Name()]
	c.mu.Unlock()
	return l.Err() == nil && mark > l.LogEndOffset()
}

// startNotStored reports whether the log's start offset differs from the checkpointed one. The checkpoint must
// then be rewritten. Otherwise, if the topic became tiered, the next startup would treat the offsets below the
// first segment as remote.
func (c *Checkpoints) startNotStored(l *Log) bool {
	c.mu.Lock()
	stored := c.starts[l.Name()]
	c.mu.Unlock()
	return l.Err() == nil && stored != l.LogStartOffset()
}

// checkCleanerOffsets resets each cleaner offset that points into a log's active segment. Otherwise new
// records there would be treated as already compacted.
func (c *Checkpoints) checkCleanerOffsets(t *task.T, logs []*Log) error {
	reset := false
	for _, l := range logs {
		l.mu.Lock()
		if l.err == nil && l.cleanup.progress.CleanerOffset > l.leo.base {
			l.cleanup.resetCleanerOffset()
			reset = true
		}
		l.mu.Unlock()
	}
	if !reset {
		return nil
	}
	return c.WriteCleanerOffsets(t)
}

// A log has no line in the recovery point checkpoint if it is new, if the checkpoint was lost, or if its
// folder was copied from another directory. In a new log, recovery may take any bad batch for a write torn by
// a crash, and truncate there. In the other two cases such a truncation could destroy durable records. So a
// new log is identified by the file layout.NewLogMarker, which stays in its folder until a checkpoint lists
// the log. For an unlisted log without that file, recovery infers a recovery point, and truncates only an
// unfinished last write.

// markedLogs lists the logs whose folders still have layout.NewLogMarker.
func (c *Checkpoints) markedLogs() []*Log {
	return slices.DeleteFunc(c.dir.Logs(), func(l *Log) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return !l.marked
	})
}

// unmark removes the file layout.NewLogMarker from the given logs, which the recovery point checkpoint now
// lists. If a removal fails, it is retried after the next checkpoint.
func (c *Checkpoints) unmark(t *task.T, logs []*Log) {
	for _, l := range logs {
		c.gate.Enter(t) // keeps Dir.create from reusing the name meanwhile, so that a newer log's marker is not removed
		c.mu.Lock()
		here := c.dir.logs[l.Name()] == l
		c.mu.Unlock()
		if path := l.Path(); here && parent(path) == c.dir.path {
			err := c.dir.env.Disk.Remove(t, path+"/"+layout.NewLogMarker)
			l.mu.Lock()
			l.marked = l.marked && (l.folder.HeldPath() != path || (err != nil && !errors.Is(err, disk.ErrNotExist)))
			l.mu.Unlock()
		}
		c.gate.Leave(t)
	}
}

// checkpointInferred stores the inferred recovery points of loaded logs before anything is appended to them.
// Without a stored point, a later torn write could not be distinguished from damage.
func (c *Checkpoints) checkpointInferred(t *task.T, logs ...*Log) error {
	if !slices.ContainsFunc(logs, func(l *Log) bool { return l.integrity.pointInferred }) {
		return nil
	}
	return c.WriteRecoveryPoints(t)
}
