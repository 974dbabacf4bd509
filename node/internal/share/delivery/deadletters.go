package delivery

// DeadLetters is a run of records that go to the dead-letter topic for the same reason.
type DeadLetters struct {
	First, Last int64
	Count       int16
	// Rejected is false if they have reached the delivery limit.
	Rejected bool
}

// PendingDeadLetters counts the offsets whose dead letters are not written yet.
func (w *Window) PendingDeadLetters() int64 { return w.summary.archiving }

// DueDeadLetters returns the lowest offsets whose Archiving state is stored. most limits their number.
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

// Archive finishes the offsets of due, up to last, because their dead letters are written.
func (w *Window) Archive(due []DeadLetters, last int64) {
	for _, d := range due {
		spans := w.cut(d.First, min(d.Last, last, w.end-1))
		for i := range spans {
			if spans[i].State == Archiving {
				spans[i].become(Archived)
			}
		}
	}
	w.settle()
}
