package segment

import "seedlog/storage/index"

// ActivateUntouched is Activate for a segment whose files exist, are durable and have all index entries. It opens none
// of them, so the indexes are not padded to their full size. The segment must not be shared yet.
func (s *Segment) ActivateUntouched() {
	s.file, s.untouched = s.files.Resume(&s.log), true
	s.offsets.active, s.times.active = true, true
}

// Untouched reports whether the files are as ActivateUntouched found them. The caller holds the log's Gate.
func (s *Segment) Untouched() bool { return s.untouched }

// LoadEmpty is Load for a segment whose files are all empty. The segment must not be shared yet.
func (s *Segment) LoadEmpty() {
	var offsets, times index.Table
	offsets.Init(index.OffsetEntrySize)
	times.Init(index.TimeEntrySize)
	s.mu.Lock()
	s.setTables(offsets, times)
	s.mu.Unlock()
	s.SetTxns(nil)
}
