package storage

import (
	"errors"
	"math"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
)

// finishSwaps completes or undoes the replacements that a crash interrupted, ours or Kafka's, and
// removes deleted files. A .swap file is complete unless a .cleaned file lies at or below it.
//
// A power loss keeps any subset of the unsynced changes of names. So where there are swaps, the
// directory is synced before each step. The caller syncs it after the last one.
func finishSwaps(t *task.T, d disk.Disk, dir string, infos []disk.Info) (changed bool, err error) {
	minCleaned := int64(math.MaxInt64)
	for _, in := range infos {
		if base := segmentFileBase(in.Name, cleanedSuffix); base >= 0 {
			minCleaned = min(minCleaned, base)
		}
	}
	var incomplete, obsolete, logs, indexes []string
	for _, in := range infos {
		switch base := segmentFileBase(in.Name, swapSuffix); {
		case strings.HasSuffix(in.Name, deletedSuffix) && !strings.HasSuffix(in.Name, ".checkpoint"+deletedSuffix),
			strings.HasSuffix(in.Name, cleanedSuffix):
			obsolete = append(obsolete, in.Name)
		case base < 0:
		case base >= minCleaned:
			incomplete = append(incomplete, in.Name)
		case !strings.HasSuffix(in.Name, logSuffix+swapSuffix):
			indexes = append(indexes, in.Name)
		default:
			end, err := endOf(t, d, dir+"/"+in.Name, base)
			if err != nil {
				return false, err
			}
			logs = append(logs, in.Name)
			obsolete = append(obsolete, segmentFiles(infos, base, max(end, base+1))...)
		}
	}
	slices.Sort(obsolete)
	remove := func(path string) error { return d.Remove(t, path) }
	rename := func(path string) error { return d.Rename(t, path, strings.TrimSuffix(path, swapSuffix)) }
	swaps := len(incomplete)+len(logs)+len(indexes) > 0
	for _, step := range []struct {
		names []string
		do    func(path string) error
	}{{incomplete, remove}, {slices.Compact(obsolete), remove}, {logs, rename}, {indexes, rename}} {
		if swaps && len(step.names) > 0 {
			if err := d.SyncDir(t, dir); err != nil {
				return true, err
			}
		}
		for _, name := range step.names {
			if err := step.do(dir + "/" + name); err != nil {
				return true, err
			}
		}
	}
	return swaps || len(obsolete) > 0, nil
}

// segmentFiles lists the files of the segments whose base offsets lie in [from, to).
func segmentFiles(infos []disk.Info, from, to int64) (names []string) {
	for _, in := range infos {
		if base := segmentFileBase(in.Name, ""); base >= from && base < to {
			names = append(names, in.Name)
		}
	}
	return names
}

// segmentFileBase is the base offset of a segment's file that has the extra suffix, or -1.
func segmentFileBase(name, extra string) int64 {
	name, ok := strings.CutSuffix(name, extra)
	if !ok {
		return -1
	}
	for _, suffix := range [...]string{logSuffix, offsetsSuffix, timesSuffix, txnsSuffix} {
		if o, ok := offsetName(name, suffix); ok {
			return o
		}
	}
	return -1
}

// endOf is the offset after the last batch of a .log file.
func endOf(t *task.T, d disk.Disk, path string, base int64) (int64, error) {
	f, err := d.Open(t, path, disk.Read)
	if err != nil {
		return base, err
	}
	defer f.Close(t)
	size, err := f.Size(t)
	if err != nil {
		return base, err
	}
	end := base
	sc := scanner{file: f, limit: size, chunk: replayChunk}
	for {
		b, ok, err := sc.next(t)
		if errors.Is(err, errBadBatch) {
			return end, nil
		}
		if err != nil || !ok {
			return end, err
		}
		end = b.NextOffset()
	}
}
