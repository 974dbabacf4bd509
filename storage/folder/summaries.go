package folder

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/files"
	"seedlog/storage/layout"
	"seedlog/storage/segment"
)

// The summaries file is rewritten once it has more than 2*segments + spareSummaries records.
const spareSummaries = 32

// Summarized pairs a segment with its segment.Summary, the description against which recovery checks the
// segment's files. The summary may not be stored yet.
type Summarized struct {
	seg     *segment.Segment
	summary segment.Summary
}

// Summaries is the file that describes a folder's durable segments, so that recovery need not read them.
type Summaries struct {
	folder *Folder

	gate    *task.Gate // Folder.summarizing; guards the fields below
	owed    bool       // the disk had no room for all or part of the file
	missing task.Bool  // see Missing; may be read without the gate
}

func (sm *Summaries) summarize(s *segment.Segment, end int64) Summarized {
	return Summarized{s, s.Summarize(end, sm.folder.owner.EpochAt(end-1))}
}

// SummarizeSealed returns a summary for each segment of the list "sealed" that is still among segs, the log's
// current segments. The parameter "end" is the log end offset.
func (sm *Summaries) SummarizeSealed(segs, sealed []*segment.Segment, end int64) (list []Summarized) {
	for _, s := range sealed {
		switch i := segment.Floor(segs, s.Base); {
		case i < 0 || segs[i] != s:
		case i+1 < len(segs):
			list = append(list, sm.summarize(s, segs[i+1].Base))
		case end > s.Base: // s is the log's last segment, which a clean shutdown has sealed
			list = append(list, sm.summarize(s, end))
		}
	}
	return list
}

// Store writes and syncs the summaries that are not stored yet. Their segments must be durable. The
// caller need not hold the log's Gate (its write lock).
func (sm *Summaries) Store(t *task.T, list []Summarized) error {
	if len(list) == 0 {
		return nil
	}
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	var b []byte
	for _, m := range list {
		if m.seg.Summary.Update(m.summary) {
			b = segment.AppendSummary(b, m.summary)
		}
	}
	if len(b) == 0 {
		return nil
	}
	if !sm.owed {
		var size int64
		err := sm.writeSummaries(t, func(d disk.Disk, path string) (err error) {
			size, err = appendSummaries(t, d, path, b)
			return err
		})
		if err != nil || size/segment.SummarySize <= int64(2*len(sm.folder.owner.Segments())+task.Knob(sm.folder.rt, "spare-summaries", 1, spareSummaries)) {
			return err
		}
	}
	return sm.replaceSummaries(t)
}

// writeSummaries changes the summaries file without using the emergency disk space (the ballast of package
// space). A lack of space is not an error: the log works without summaries, and the next write replaces the
// whole file. The caller holds f.summarizing.
func (sm *Summaries) writeSummaries(t *task.T, write func(d disk.Disk, path string) error) (err error) {
	g := sm.folder.Space()
	path := sm.folder.Path() + "/" + layout.SummariesFile
	sm.owed, err = g.WriteOptional(t, func(d disk.Disk) error { return write(d, path) })
	if !sm.owed && err == nil {
		sm.missing.Store(false)
	}
	return err
}

// Create is like Store, for a folder without a summaries file. It creates the file
// atomically, because recovery takes its existence as proof that Seedlog has summarized the log.
func (sm *Summaries) Create(t *task.T, list []Summarized) error {
	for _, m := range list {
		m.seg.Summary.Update(m.summary)
	}
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	sm.owed = true
	sm.missing.Store(true)
	return sm.replaceSummaries(t)
}

// Missing reports whether the summaries file is still absent because the disk had no room for it in
// Create. It does not block.
func (sm *Summaries) Missing() bool { return sm.missing.Load() }

// replaceSummaries rewrites the summaries file, unless the directory is full. The caller holds f.summarizing.
func (sm *Summaries) replaceSummaries(t *task.T) error {
	if sm.folder.Space().Full() {
		return nil
	}
	return sm.writeSummaries(t, func(d disk.Disk, path string) error { return checkpoint.Replace(t, d, path, sm.liveSummaries()) })
}

// Withdraw removes the summaries of the segments that a truncation or a new log start is about to delete.
// Recovery uses summaries to detect missing segments. After a truncation, a leftover one would also vouch for a later
// segment with the same offsets, which a power loss may rightly take. The caller holds the log's Gate.
func (sm *Summaries) Withdraw(t *task.T, gone []*segment.Segment) error {
	if len(gone) == 0 {
		return nil
	}
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	stored := false
	for _, s := range gone {
		stored = s.Summary.Withdraw() || stored
	}

	// The file can also have a summary that its segment does not know, because recovery has not used it. For example, a
	// clean stop summarizes the active segment, and the start after a later crash reads that segment instead.
	path := sm.folder.path + "/" + layout.SummariesFile
	if !stored {
		b, err := files.Read(t, sm.folder.Disk(), path)
		if err != nil && !errors.Is(err, disk.ErrNotExist) {
			return err
		}
		listed := segment.ParseSummaries(b)
		if !slices.ContainsFunc(gone, func(s *segment.Segment) bool { return listed[s.Base] != segment.Summary{} }) {
			return nil
		}
	}
	return checkpoint.Replace(t, sm.folder.Disk(), path, sm.liveSummaries())
}

// withdrawSummariesBelow removes the summaries of the segments that begin below an offset, and have left the log.
func (sm *Summaries) withdrawSummariesBelow(t *task.T, offset int64) error {
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	path := sm.folder.path + "/" + layout.SummariesFile
	b, err := files.Read(t, sm.folder.Disk(), path)
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return err
	}

	listed := segment.ParseSummaries(b)
	bases := slices.Sorted(maps.Keys(listed))
	gone, _ := slices.BinarySearch(bases, offset)
	if gone == 0 {
		return nil
	}
	var kept []byte
	for _, base := range bases[gone:] {
		kept = segment.AppendSummary(kept, listed[base])
	}
	return checkpoint.Replace(t, sm.folder.Disk(), path, kept)
}

// liveSummaries encodes the stored summaries of the segments that the log has now.
func (sm *Summaries) liveSummaries() (b []byte) {
	segs := sm.folder.owner.Segments()
	for i, s := range segs {
		if m, ok := s.Summary.Get(); ok && (i+1 < len(segs) || s.Size() > 0) {
			b = segment.AppendSummary(b, m)
		}
	}
	return b
}

// Prune drops the obsolete records from the summaries file, leaving one for each segment. Recovery could
// otherwise take a deleted segment for a missing one. In a full directory it overwrites the file, which needs no space.
func (sm *Summaries) Prune(t *task.T) error {
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	stored, err := files.Read(t, sm.folder.Disk(), sm.folder.Path()+"/"+layout.SummariesFile)
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return err
	}
	if err == nil && !sm.owed && bytes.Equal(stored, sm.liveSummaries()) {
		return nil
	}
	if live := sm.liveSummaries(); sm.folder.Space().Full() && len(live) < len(stored) {
		return sm.writeSummaries(t, func(d disk.Disk, path string) error {
			if err := files.Put(t, d, path, live); err != nil {
				return err
			}
			return files.Sync(t, d, path)
		})
	}
	return sm.replaceSummaries(t)
}

// appendSummaries appends the encoded summaries b after the file's last complete record. If that last record
// and the first record of b describe the same segment, the old record is overwritten. The function syncs the
// file and returns the new file size.
func appendSummaries(t *task.T, d disk.Disk, path string, b []byte) (size int64, err error) {
	f, err := d.Open(t, path, disk.Create)
	if err != nil {
		return 0, err
	}
	defer f.Close(t)
	if size, err = f.Size(t); err != nil {
		return 0, err
	}
	size -= size % segment.SummarySize
	if size > 0 {
		var base [8]byte
		if n, _ := f.ReadAt(t, base[:], size-segment.SummarySize); n == len(base) && base == [8]byte(b) {
			size -= segment.SummarySize
		}
	}
	if _, err := f.WriteAt(t, b, size); err != nil {
		return 0, err
	}
	return size + int64(len(b)), f.Sync(t)
}

// Renew makes the summaries that an earlier process has appended durable, if the disk has room for that.
func (sm *Summaries) Renew(t *task.T) error {
	sm.gate.Enter(t)
	defer sm.gate.Leave(t)
	return sm.renew(t)
}

// renew is Renew for a caller that holds the gate.
func (sm *Summaries) renew(t *task.T) error {
	noRoom, err := sm.folder.Space().WriteOptional(t, func(d disk.Disk) error { return files.Renew(t, d, sm.folder.path+"/"+layout.SummariesFile) })
	sm.owed = sm.owed || noRoom // the file's sync may have failed, so nothing may be appended to it
	return err
}
