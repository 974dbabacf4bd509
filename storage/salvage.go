package storage

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/record"
)

// Salvaged describes one damaged part of a segment.
type Salvaged struct {
	Damage
	Segment string // the path of the .log
	Backup  string // the path of its copy; empty in a dry run, or if the segment is missing
	Bytes   int64
	// Restored says that only offsets or leader epochs were wrong, so that no record is lost.
	Restored bool
	Cause    error
}

// Salvage makes the log in a partition's folder readable without another replica, by removing its
// damaged batches. All other records keep their offsets. Each changed segment is first copied to a
// backup. The node must be stopped: otherwise the error is disk.ErrLocked. With an error it also
// returns what it has already changed.
func Salvage(t *task.T, env Env, folder string, dryRun bool) (done []Salvaged, err error) {
	topic, partition, ok := parseLogDir(path.Base(folder))
	if !ok {
		return nil, fmt.Errorf("%s is not a partition's folder, which is named <topic>-<partition>", folder)
	}
	if topic == MetadataTopic {
		return nil, errors.New("the metadata log cannot do without any of its records")
	}
	list, err := env.Disk.ReadDir(t, folder)
	if err != nil {
		return nil, err
	}
	list = logFiles(list)
	has := func(suffix string) bool {
		return slices.ContainsFunc(list, func(in disk.Info) bool { return strings.HasSuffix(in.Name, suffix) })
	}
	if has(swapSuffix) {
		return nil, fmt.Errorf("%s has an unfinished compaction or repair: start and stop the node first", folder)
	} else if !has(logSuffix) {
		return nil, fmt.Errorf("%s has no segments", folder)
	}
	d := newDir(env, parent(folder), DirConfig{})
	if d.lock, err = env.Disk.Lock(t, d.path+"/"+lockFile); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close(t)) }()
	l := d.newLog(topic, [16]byte{}, partition, Config{})
	var stored [4]int64
	for i, file := range []string{checkpoint.LogStartOffsetFile, checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile, checkpoint.CleanerOffsetFile} {
		offsets, err := d.readOffsets(t, file)
		if err != nil {
			return nil, err
		}
		stored[i] = offsets[l.Name()]
	}
	// Recovery would cut everything after damage above the recovery point, committed or not.
	l.unloaded, l.start, l.synced, l.cleanerOffset = true, stored[0], max(stored[1], stored[2]), stored[3]
	if l.synced == 0 && slices.ContainsFunc(list, func(in disk.Info) bool { return in.Size > 0 && strings.HasSuffix(in.Name, logSuffix) }) {
		return nil, fmt.Errorf("the checkpoints in %s do not say where %s ends; repair it inside its log directory", d.path, l.Name())
	}
	if err := l.surveyFiles(t, true); err != nil {
		return nil, err
	}
	for _, s := range *l.segs.Load() {
		more, err := l.salvageSegment(t, s, stored[1], dryRun)
		if err != nil {
			return done, err
		}
		done = append(done, more...)
	}
	return done, nil
}

func (l *Log) salvageSegment(t *task.T, s *segment, recoveryPoint int64, dryRun bool) (done []Salvaged, err error) {
	x, err := l.extent(s)
	if err != nil || len(x.holes) == 0 {
		return nil, err
	}
	file, backup := segmentName(l.path, s.base, logSuffix), ""
	if !dryRun && x.size > 0 {
		backup = fmt.Sprintf("%s.%d.damaged", file, t.UnixMilli())
	}
	var holes []hole
	for _, h := range x.holes {
		parts, err := x.splitHole(t, h)
		if err != nil {
			return nil, err
		}
		holes = append(holes, parts...)
	}
	var patches []*patch
	for _, h := range holes {
		restored := x.restamp(t, h)
		p := newPatch(&x, h, h.To, []Peer{func(*task.T, int64) PeerData { return PeerData{Batches: restored} }})
		p.anchor = recoveryPoint
		patches = append(patches, p)
		done = append(done, Salvaged{h.Damage, file, backup, h.end - h.pos, restored != nil, h.cause})
	}
	if dryRun {
		return done, nil
	}
	if backup != "" {
		if err := l.backUp(t, s, backup); err != nil {
			return nil, fmt.Errorf("backing up %s: %w", file, err)
		}
	}
	return done, l.replaceUnloaded(t, s, patches)
}

// restamp returns the batches of a hole with corrected offsets and leader epochs, if their CRCs are
// right and they fill its offsets exactly. Otherwise it returns nil.
func (x *extent) restamp(t *task.T, h hole) (batches []byte) {
	next := h.From
	err := x.seg.walk(t, h.pos, h.end, replayChunk, func(sc *scanner, b *batch) (bool, error) {
		one, err := sc.verified(t, b)
		if err != nil || b.Magic != record.MagicV2 {
			return false, err
		}
		last := next + int64(b.LastOffsetDelta)
		record.Stamp(one, next, max(x.epochs.EpochFor(last), h.epoch))
		batches, next = append(batches, one...), last+1
		return true, nil
	})
	if err != nil || next < h.To || next > h.To && !h.open {
		return nil
	}
	return batches
}

// backUp copies a segment's .log, with zeros for unreadable blocks.
func (l *Log) backUp(t *task.T, s *segment, to string) error {
	return s.files.with(t, &s.log, func(f disk.File) error {
		return writeNewFile(t, l.env.Disk, to, func(emit func([]byte) error) error {
			sc := scanner{file: f, limit: s.size.Load(), chunk: replacementChunk}
			for pos := int64(0); pos < sc.limit; pos += blockBytes {
				n := int(min(blockBytes, sc.limit-pos))
				block, err := sc.peek(t, pos, n)
				if errors.Is(err, disk.ErrIO) {
					block, err = make([]byte, n), nil
				}
				if err == nil {
					err = emit(block)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	})
}
