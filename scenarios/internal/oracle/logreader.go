package oracle

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"seedlog/checker/cluster"
	"seedlog/checker/logfile"
	"seedlog/checker/store"
	"seedlog/sim/simdisk"
)

// watched is one log directory as it was read last.
type watched struct {
	// version is that of the directory when it was last read completely, or 0.
	version  uint64
	reading  bool
	id       cluster.ID
	named    simdisk.Seen // the file that says the id
	files    []file
	entries  []cluster.Entry
	batches  []logfile.Batch // of the metadata log only
	metadata bool
	// current is set while the checks have this folder as the replica.
	current bool
	// had is where it ended before a failed sync forgot some of it under the running process, or 0.
	had int64
	// snapshots are those of the metadata log that were seen.
	snapshots map[string]bool
}

// file is a segment, with how many batches lie below it and in it.
type file struct {
	path  string
	base  int64
	seen  simdisk.Seen
	count int   // entries of this file
	end   int64 // bytes that are whole batches
}

// epoch is that of the last batch, or -1.
func (w *watched) epoch() int32 {
	if n := len(w.entries); n > 0 {
		return w.entries[n-1].Epoch
	}
	return -1
}

// segments lists the segments of a directory.
func segments(s *Node, path string) (out []int64, names []string) {
	for _, info := range liveFiles(s.Disk, path) {
		if digits, ok := strings.CutSuffix(liveName(info), ".log"); ok && len(digits) == 20 {
			if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
				out, names = append(out, n), append(names, info.Name)
			}
		}
	}
	return out, names
}

// read brings what is known of the log up to date; entries[:kept] are as they were. It runs in the
// midst of the nodes' tasks, and nothing that it calls may wait or take a task's lock: another task
// would read meanwhile.
func (w *watched) read(s *Node, path string) (kept int, changed bool) {
	if w.reading {
		panic("scenarios: a check waited while it read " + path)
	}
	version := s.Disk.Version(path)
	if version != 0 && version == w.version {
		return len(w.entries), false
	}
	w.version = version
	w.reading = true
	defer func() { w.reading = false }()
	bases, names := segments(s, path)
	// Segments that were removed from the front take their entries along.
	for len(w.files) > 0 && (len(bases) == 0 || w.files[0].base < bases[0]) {
		w.drop(0, w.files[0].count)
		w.files = w.files[1:]
		changed = true
	}
	kept = len(w.entries)
	at := 0 // entries before the segment
	for i, start := range bases {
		if i < len(w.files) && w.files[i].base != start || i == len(w.files) {
			w.forget(i, at)
			kept = min(kept, at)
			w.files = append(w.files, file{base: start})
		}
		f := &w.files[i]
		if !strings.HasSuffix(f.path, names[i]) {
			f.path = path + "/" + names[i]
		}
		b, now, all, ok := s.Disk.Appended(f.path, f.seen)
		if !ok || f.seen == now && f.end == now.Size {
			at += f.count
			continue
		}
		if all {
			w.forget(i+1, at+f.count)
			w.drop(at, f.count)
			f = &w.files[i]
			kept, f.count, f.end = min(kept, at), 0, 0
		} else if f.end < f.seen.Size { // a batch was half written the last time
			b, now, _, _ = s.Disk.Appended(f.path, f.seen.At(f.end))
		}
		changed = true
		f.seen = now
		batches, whole, _ := logfile.Scan(b)
		next, epoch := start, int32(-1)
		if n := at + f.count; n > 0 {
			next, epoch = max(start, w.entries[n-1].Last+1), w.entries[n-1].Epoch
		}
		batches = s.r.archives[Base(path)].Restore(next, epoch, batches)
		if !s.serves || s.dropped() {
			before := w.entries[at : at+f.count]
			if n := sound(before, start, batches); n < len(batches) {
				batches, whole = batches[:n], batches[n].Pos
			}
		}
		for k := range batches {
			batches[k].Pos += f.end
		}
		f.end += whole
		if f.end < now.Size {
			w.version = 0
		}
		w.insert(at+f.count, batches)
		f.count += len(batches)
		at += f.count
	}
	w.forget(len(bases), at)
	return min(kept, len(w.entries)), changed || kept > len(w.entries)
}

// sound is how many batches of a segment that begins at start a recovery may keep, behind those
// before. Offset and epoch lie outside of a batch's CRC, and a power loss may have torn it there:
// it names nothing then; so may a failed sync that drops what it did not write. What a node has
// written since it serves is not excused otherwise.
func sound(before []cluster.Entry, start int64, batches []logfile.Batch) int {
	next, epoch := int64(-1), int32(math.MinInt32)
	if n := len(before); n > 0 {
		next, epoch = before[n-1].Last+1, before[n-1].Epoch
	}
	for i := range batches {
		b := &batches[i]
		first := next < 0 && b.Base <= start && b.Last >= start
		if !first && b.Base != next || b.Epoch < epoch {
			return i
		}
		next, epoch = b.Last+1, b.Epoch
	}
	return len(batches)
}

// start is where the first segment begins.
func (w *watched) start() int64 {
	if len(w.files) == 0 {
		return 0
	}
	return w.files[0].base
}

// end is where the last batch ends, if there is one.
func (w *watched) end() int64 {
	if n := len(w.entries); n > 0 {
		return w.entries[n-1].Last + 1
	}
	return 0
}

// begins is where a metadata log begins: where its first segment does, or where the snapshot
// ends that is taking its place. That one is durable before the segments go, one after the
// other, and the one that begins there comes after them.
func (w *watched) begins(s *Node, path string) int64 {
	start, end := w.start(), w.end()
	for _, info := range s.Disk.List(path) {
		at, _, ok := cluster.SnapshotID(info.Name)
		if !ok || at <= max(start, end) {
			continue
		}
		if b, ok := s.Disk.ReadDurable(path + "/" + info.Name); ok && len(b) > 0 && store.ScanFile(b) == "" {
			start = at
		}
	}
	return start
}

// forget drops the segments from the i-th on, before which there are so many entries.
func (w *watched) forget(i, entries int) {
	if i < len(w.files) {
		w.files = w.files[:i]
	}
	if entries < len(w.entries) {
		w.drop(entries, len(w.entries)-entries)
	}
}

func (w *watched) drop(at, n int) {
	w.entries = slices.Delete(w.entries, at, at+n)
	if w.metadata {
		w.batches = slices.Delete(w.batches, at, at+n)
	}
}

func (w *watched) insert(at int, batches []logfile.Batch) {
	for i := range batches {
		b := &batches[i]
		w.entries = slices.Insert(w.entries, at+i, cluster.Entry{Base: b.Base, Last: b.Last, Epoch: b.Epoch, CRC: binary.BigEndian.Uint32(b.Raw[17:])})
		if w.metadata {
			w.batches = slices.Insert(w.batches, at+i, *b)
		}
	}
}

// durable is the offset below which a power loss takes nothing of the log.
func (w *watched) durable(s *Node) int64 {
	at := 0
	end := int64(0)
	for _, f := range w.files {
		bytes := s.Disk.DurableEnd(f.path)
		for _, b := range w.batches[at : at+f.count] {
			if b.Pos+b.Size() > bytes {
				return end
			}
			end = b.Last + 1
		}
		at += f.count
	}
	return end
}

func keeps(s *Node, path string, below int64) bool {
	if below <= s.r.archives[Base(path)].End() {
		return true // the file may be in the middle of a swap, which was checked to be durable
	}
	bases, _ := segments(s, path)
	for _, base := range slices.Backward(bases) {
		if base >= below {
			continue
		}
		file := fmt.Sprintf("%s/%020d.log", path, base)
		b, _ := s.Disk.ReadFile(file)
		batches, _, _ := logfile.Scan(b[:min(int64(len(b)), s.Disk.DurableEnd(file))])
		return len(batches) > 0 && batches[len(batches)-1].Last >= below-1
	}
	return true // it begins above
}
