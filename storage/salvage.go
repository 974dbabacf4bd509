package storage

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/destroy"
	"seedlog/storage/folder"
	"seedlog/storage/layout"
	"seedlog/storage/recovery/decision"
	"seedlog/storage/repair"
	"seedlog/storage/segment"
)

// Salvaged describes one damaged part of a segment.
type Salvaged struct {
	Damage
	Segment string // the path of the .log
	Backup  string // the path of the segment's backup; empty in a dry run, or if the segment is missing
	Bytes   int64
	// Open means that any records after To are lost too. After a crash, the checkpoints do not say where the log ended.
	Open  bool
	Cause error
}

// RestoreTopicID writes the partition.metadata of a partition's folder that has lost it, and reports whether the file
// was missing or damaged. It fails if the file has another ID. The node must be stopped: otherwise the error is
// disk.ErrLocked.
func RestoreTopicID(t *task.T, env Env, path string, id checkpoint.UUID, dryRun bool) (lost bool, err error) {
	if _, _, err := parseFolder(path); err != nil {
		return false, err
	}
	if _, err := env.Disk.Stat(t, path); err != nil {
		return false, err
	}
	lock, err := env.Disk.Lock(t, parent(path)+"/"+layout.LockFile)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, lock.Close(t)) }()
	switch stored, err := folder.ReadMetadata(t, env.Disk, path); {
	case err != nil || stored == id:
		return false, err
	case stored != (checkpoint.UUID{}):
		return false, fmt.Errorf("%s belongs to the topic with the ID %s", path, checkpoint.FormatUUID(stored))
	case dryRun:
		return true, nil
	}
	return true, folder.WriteMetadata(t, env.Disk, path, id)
}

// parseFolder returns the partition whose folder an operator has asked to repair.
func parseFolder(folder string) (topic string, partition int32, err error) {
	topic, partition, ok := layout.ParseLogDir(path.Base(folder))
	if !ok {
		return "", 0, fmt.Errorf("%s is not a partition's folder, which is named <topic>-<partition>", folder)
	}
	if topic == MetadataTopic {
		return "", 0, errors.New("the metadata log cannot be repaired, because all of its records are needed: " +
			"keep the other folders, and see docs/quorum-recovery.md#lost-metadata-on-one-node")
	}
	return topic, partition, nil
}

// Salvage makes the log in a partition's folder readable without another replica, by removing its
// damaged and doubtful batches. All other records keep their offsets. Each changed segment is first copied to a
// backup. The node must be stopped: otherwise the error is disk.ErrLocked. With an error it also
// returns what it has already changed.
func Salvage(t *task.T, env Env, folder string, dryRun bool) (done []Salvaged, err error) {
	topic, partition, err := parseFolder(folder)
	if err != nil {
		return nil, err
	}
	list, err := env.Disk.ReadDir(t, folder)
	if err != nil {
		return nil, err
	}
	list = layout.LogFiles(list)
	has := func(suffix string) bool {
		return slices.ContainsFunc(list, func(in disk.Info) bool { return strings.HasSuffix(in.Name, suffix) })
	}
	if has(layout.SwapSuffix) {
		return nil, fmt.Errorf("%s has an unfinished compaction or repair: start and stop the node first", folder)
	}
	reader := &repair.Rereader{Disk: env.Disk}
	env.Disk = reader
	d := newDir(env, parent(folder), DirConfig{})
	if d.lock, err = env.Disk.Lock(t, d.path+"/"+layout.LockFile); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close(t)) }()
	if !dryRun { // a killed repair may have left names that a power loss would undo, although this one finds no damage
		if err := env.Disk.SyncDir(t, folder); err != nil {
			return nil, err
		}
	}
	l := d.newLog(topic, checkpoint.UUID{}, partition, Config{})
	l.folder.HasPeers = true // Salvage must find missing offsets, which count as damage only if the partition has other replicas
	var stored [4]int64
	for i, file := range []string{checkpoint.LogStartOffsetFile, checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile, checkpoint.CleanerOffsetFile} {
		offsets, err := d.checkpoints.readOffsets(t, file)
		if err != nil {
			return nil, err
		}
		stored[i] = offsets[l.Name()]
	}
	// Treat everything below the high watermark as durable, even above the recovery point. If damage were left
	// there, recovery would truncate all that follows it, including committed records.
	l.integrity.unloaded = true
	l.start = stored[0]
	l.syncer.synced = max(stored[1], stored[2])
	l.hw.offset = stored[2]
	l.cleanup.progress.CleanerOffset = stored[3]
	if !has(layout.LogSuffix) {
		return l.integrity.skipLostSegments(t, list, dryRun)
	}
	if l.syncer.synced == 0 && slices.ContainsFunc(list, func(in disk.Info) bool { return in.Size > 0 && strings.HasSuffix(in.Name, layout.LogSuffix) }) {
		return nil, fmt.Errorf("the checkpoints in %s do not say where %s ends; repair it inside its log directory", d.path, l.Name())
	}
	// A start takes the segments that compaction has written for complete, even if the recovery point is older than they are.
	for _, in := range list {
		if base, ok := layout.OffsetName(in.Name, layout.LogSuffix); ok && base <= stored[3] {
			l.syncer.synced = max(l.syncer.synced, base)
		}
	}
	// One damage can hide another, so the repair is complete only when a survey finds nothing.
	for round := range salvageRounds {
		more, err := l.integrity.salvageOnce(t, stored[1], dryRun, reader)
		for _, m := range more {
			// A rewritten segment no longer matches its summary, which may have explained a gap that Kafka's cleaner left after
			// it. The next round fills that gap, because a start would doubt it too. It is no loss, or the first survey would
			// have reported it.
			reported := m.Bytes == 0 && slices.ContainsFunc(done, func(s Salvaged) bool { return s.From <= m.From && m.To <= s.To })
			if round == 0 || (!m.MayBeCompacted && !reported) {
				done = append(done, Salvaged{Damage(m.Range), m.Segment, m.Backup, m.Bytes, m.Open, m.Cause})
			}
		}
		if err != nil || dryRun || len(more) == 0 {
			return done, err
		}
		t.Sleep(t.Now().Add(time.Millisecond)) // backups are named by the time, and the next round must not replace one
	}
	return done, fmt.Errorf("%s may still be damaged after %d rounds of repair; keep the backups, and check the disk", folder, salvageRounds)
}

// salvageRounds ends a repair that keeps finding damage, as on a failing disk.
const salvageRounds = 4

// salvageOnce surveys all segments, and removes the damage that it finds.
func (ig *Integrity) salvageOnce(t *task.T, recoveryPoint int64, dryRun bool, reader *repair.Rereader) (done []repair.Salvaged, err error) {
	if err := ig.surveyFiles(t, &ig.log.writer, true); err != nil {
		return nil, err
	}
	segments := *ig.log.segs.Load()
	last := segments[len(segments)-1]
	for i, s := range segments {
		// After a crash, the recovery point can lie in an earlier segment. If that loses its end, the next start drops the later ones.
		if reachesPoint := s == last || segments[i+1].Base > recoveryPoint; reachesPoint && !dryRun {
			if err := ig.noteLostTail(t, s, recoveryPoint, reader); err != nil {
				return done, err
			}
		}
		more, err := ig.repairer().Salvage(t, s, recoveryPoint, dryRun, reader)
		if err != nil {
			return done, err
		}
		done = append(done, more...)
	}

	// A repaired log ends with an empty batch at its last lost offset, so that followers reach its end. After a wide gap, the last
	// segment that is left may be too far below that offset. The next round then puts the batch into a new segment.
	if n := len(done); n > 0 && !dryRun && done[n-1].To > last.Base && !last.Fits(done[n-1].To-1) {
		return done, ig.continueAt(t, done[n-1].To-1)
	}
	return done, nil
}

// continueAt durably adds an empty last segment to the unloaded log.
func (ig *Integrity) continueAt(t *task.T, offset int64) error {
	s, err := ig.log.folder.NewFirst(t, offset)
	if err != nil {
		return err
	}
	return errors.Join(s.Close(t), ig.log.Dir().env.Disk.SyncDir(t, ig.log.Path()))
}

// noteLostTail leaves a [Shortening] if the repair of the segment will give up the log's last records. Readers may have
// seen offsets beyond those that the checkpoints show. The note must come first, because a repeated repair would find no loss.
func (ig *Integrity) noteLostTail(t *task.T, seg *segment.Segment, recoveryPoint int64, reader *repair.Rereader) error {
	l := ig.log
	lost, err := ig.repairer().Salvage(t, seg, recoveryPoint, true, reader)
	atEnd := func(s repair.Salvaged) bool { return s.Open || (s.From < s.To && s.To >= l.syncer.synced) }
	if err != nil || !slices.ContainsFunc(lost, atEnd) {
		return err
	}
	return l.shortening.note(t)
}

// skipLostSegments gives up the offsets of a log that has lost all its segments, so that it continues at its recovery
// point. It removes the files that describe those segments.
func (ig *Integrity) skipLostSegments(t *task.T, list []disk.Info, dryRun bool) ([]Salvaged, error) {
	l := ig.log
	dk := l.Dir().env.Disk
	dir := l.Path()
	if l.syncer.synced <= l.start {
		return nil, fmt.Errorf("%s has no segments, and the checkpoints show no records; start the node first", dir)
	}
	_, err := dk.Stat(t, parent(dir)+"/"+checkpoint.CleanShutdownFile)
	done := []Salvaged{{
		Damage: Damage{l.start, l.syncer.synced}, Segment: layout.SegmentName(dir, l.start, layout.LogSuffix), Open: err != nil, Cause: decision.ErrNoSegments,
	}}
	if destroy.Check(l.start, l.syncer.synced, destroy.Operator{Confirmed: !dryRun}) != nil {
		return done, nil
	}
	if err := (Shortened{From: l.start, To: l.syncer.synced}).store(t, dk, dir); err != nil {
		return nil, err
	}
	for _, in := range list {
		// An operator's own files may be in the folder, so only the log's files go. partition.metadata stays because a
		// replica without its topic ID remains offline.
		kept := []string{checkpoint.PartitionMetadataFile, layout.RemoteLogFile, layout.ShortenedFile, layout.ShortenedFile + ".tmp"}
		if !layout.IsLogFile(in) || slices.Contains(kept, in.Name) {
			continue
		}
		if err := dk.Remove(t, dir+"/"+in.Name); err != nil {
			return nil, err
		}
	}
	if err := dk.SyncDir(t, dir); err != nil {
		return nil, err
	}
	return done, ig.continueAt(t, l.syncer.synced)
}
