package delivery

// DeadLetters is a run of records that go to the dead-letter topic for the same reason.
type DeadLetters struct {
	First, Last int64
	Count       int16
	// Rejected is true if a consumer rejected the records, and false if they reached the delivery limit.
	Rejected bool
}

// PendingDeadLetters counts the offsets whose dead letters are not written yet.
func (w *Window) PendingDeadLetters() int64 { return w.summary.archiving }

// DueDeadLetters returns the offsets whose dead letters may be written now, because the share coordinator has
// stored them as Archiving. It returns the lowest such offsets, and no more than the given number.
func (w *Window) DueDeadLetters(most int64) (due []DeadLetters) {
	for i := 0; i < len(w.spans) && most > 0 && w.summary.archiving > 0; i++ {
		if s := &w.spans[i]; s.State == Archiving && s.storage == stored {
			n := min(most, s.size())
			due = append(due, DeadLetters{First: s.First, Last: s.First + n - 1, Count: s.Count, Rejected: s.rejected})
			most -= n
		}
	}
	return due
}

// Archive marks as Archived each offset in the given ranges for which offset <= last. Call it once the dead
// letters of those offsets are written.
func (w *Window) Archive(due []DeadLetters, last int64) {
	for _, d := range due {
		spans := w.splitRange(d.First, min(d.Last, last, w.end-1))
		for i := range spans {
			if spans[i].State == Archiving {
				spans[i].become(Archived)
			}
		}
	}
	w.settle()
}
