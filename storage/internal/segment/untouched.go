package segment

import "seedlog/storage/index"

// ActivateUntouched is like Activate, but opens no file, so the indexes are not padded to their full size. The
// segment's files must already exist, be durable and contain all index entries. The segment must not be shared
// yet.
func (s *Segment) ActivateUntouched() {
	s.file = s.files.Resume(&s.log)
	s.untouched = true
	s.offsets.active = true
	s.times.active = true
}

// Untouched reports whether the segment was activated by ActivateUntouched and its files have not changed
// since. The caller holds the log's Gate, the lock that serializes writers.
func (s *Segment) Untouched() bool { return s.untouched }

// LoadEmpty replaces Load for a segment whose files are known to be empty: it sets up empty indexes without
// reading the disk. The segment must not be shared yet.
func (s *Segment) LoadEmpty() {
	var offsets, times index.Table
	offsets.Init(index.OffsetEntrySize)
	times.Init(index.TimeEntrySize)
	s.mu.Lock()
	s.setTables(offsets, times)
	s.mu.Unlock()
	s.SetTxns(nil)
}
