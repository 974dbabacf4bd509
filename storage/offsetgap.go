package storage

// This file leaves offsets unused after a loss of records. Package seedlog/node/offsetgap has the overview.

import (
	"errors"
	"fmt"
	"math"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
	"seedlog/storage/files"
	"seedlog/storage/layout"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// gapBatchOffsets is the most offsets that one empty batch of a gap covers. Relative offsets have 31 bits, so the first new
// record still fits into the segment of a gap that needs only one batch.
const gapBatchOffsets = math.MaxInt32 / 2

// SetFloor makes a leader's appends begin at or above the offset. The log does not store the floor, and its end stays where it is
// until the next such append.
func (l *Log) SetFloor(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.floor = offset
}

// fillGap extends the log with empty batches up to the given offset. Recovery, followers and repair would take a mere hole in
// the offsets for damage.
func (w *writer) fillGap(t *task.T, leaderEpoch int32, to int64, cfg *Config) error {
	// The gap goes into the segment of the new records. In that of the old ones, it would expire with them, and a reader that is
	// still before the new records would find its offset below the log start.
	if err := w.writeStaged(t); err != nil {
		return err
	}
	if w.active().Size() > 0 {
		if err := w.roll(t, w.LogEndOffset()); err != nil {
			return err
		}
	}

	for from := w.LogEndOffset(); from < to; from = w.LogEndOffset() {
		info := AppendInfo{BaseOffset: from, LastOffset: min(to, from+gapBatchOffsets) - 1}
		batch := record.AppendEmptyBatch(nil, record.Header{
			BaseOffset: from, LastOffsetDelta: int32(info.LastOffset - from), LeaderEpoch: leaderEpoch, MaxTimestamp: record.NoTimestamp,
			ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence,
		})
		if err := w.writeLeader(t, leaderEpoch, batch, &info, record.NoTimestamp, cfg); err != nil {
			return err
		}
	}
	return nil
}

// Shortening is the note with which a repair asks for a gap after a log that has lost its last records. The note is
// the file layout.ShortenedFile, which holds the three numbers of a [Shortened] in decimal.
type Shortening struct {
	log          *Log
	mustGiveBack task.Bool

	// The log's mutex guards these.
	noted   bool // the file exists
	content Shortened
}

// Shortened is the content of a [Shortening].
type Shortened struct {
	// Offsets is the size of the gap that the operator has chosen, -1 for none, or 0 to have it estimated.
	Offsets int64
	// From and To are the offsets that the log had, if it has lost all its segments or has given its end back. After the loss of all
	// segments, the repair leaves an empty log at To.
	From, To int64
}

func (s Shortened) store(t *task.T, dk disk.Disk, folder string) error {
	text := fmt.Appendln(nil, s.Offsets, s.From, s.To)
	return errors.Join(files.Replace(t, dk, folder+"/"+layout.ShortenedFile, text), dk.SyncDir(t, folder))
}

// readShortened returns a folder's note. What is damaged in it counts as 0, so the gap is then estimated.
func readShortened(t *task.T, dk disk.Disk, folder string) (s Shortened, found bool) {
	text, err := files.Read(t, dk, folder+"/"+layout.ShortenedFile)
	_, _ = fmt.Sscan(string(text), &s.Offsets, &s.From, &s.To)
	return s, err == nil && len(text) > 0
}

// ChooseGap sets Shortened.Offsets in the note that [Salvage] has left in a partition's folder, and reports whether there is one.
// An offsets of 0 changes nothing.
func ChooseGap(t *task.T, env Env, folder string, offsets int64) (shortened bool, err error) {
	s, found := readShortened(t, env.Disk, folder)
	if !found || offsets == 0 {
		return found, nil
	}
	s.Offsets = offsets
	return true, s.store(t, env.Disk, folder)
}

// Shortening returns the log's note, whether or not it exists.
func (l *Log) Shortening() *Shortening { return &l.shortening }

// note durably creates the note of an unloaded log. It keeps the content of an earlier one.
func (s *Shortening) note(t *task.T) error {
	f := &s.log.folder
	earlier, _ := readShortened(t, f.Disk(), f.HeldPath())
	return earlier.store(t, f.Disk(), f.HeldPath())
}

// Noted reports whether the note exists. It needs no I/O.
func (s *Shortening) Noted() bool {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.noted
}

// Content returns the content of the note, which is zero if there is none. It needs no I/O.
func (s *Shortening) Content() Shortened {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.content
}

// Emptied reports whether the log has lost all its segments, and is still empty at the note's To. Unlike in any other log, the
// offsets below its local start may then be neither deleted nor uploaded.
func (s *Shortening) Emptied() bool {
	to := s.Content().To
	return to > 0 && s.log.LocalStartOffset() == to && s.log.LogEndOffset() == to
}

// Rewind moves a log that has lost all its segments from the note's To back to its From. Mirrors and the backup would take the
// offsets in between for deleted, and delete the only copies that are left. The gap covers those offsets instead.
//
// remoteEnd is the end of a tiered log's remote log, or else -1. Nothing is lost if that reaches To. The offline repair cannot
// rewind the log, because it does not know whether the log is tiered.
func (s *Shortening) Rewind(t *task.T, remoteEnd int64) error {
	note := s.Content()
	if !s.Emptied() || max(note.From, remoteEnd) >= note.To {
		return nil
	}
	if err := destroy.Check(note.To, note.To, destroy.Operator{Confirmed: true}); err != nil {
		return err
	}
	return s.log.TruncateFullyAt(t, note.From)
}

// GiveBack makes a follower fetch the offsets again that the repair has given up at the end of its log. The leader may still have
// their records. Without this the log would look complete, and as the next leader it would hide those records, or have them deleted.
//
// Once it has succeeded, it does nothing until the log is loaded again, so that it does not undo the follower's fetches.
func (s *Shortening) GiveBack(t *task.T) error {
	if !s.MustGiveBack() {
		return nil
	}
	err := s.truncateLost(t)
	s.mustGiveBack.Store(err != nil)
	return err
}

// MustGiveBack reports whether the note exists, and GiveBack has not succeeded since the log was loaded. It needs no I/O.
func (s *Shortening) MustGiveBack() bool { return s.mustGiveBack.Load() }

func (s *Shortening) truncateLost(t *task.T) error {
	if s.Emptied() {
		return s.Rewind(t, -1)
	}

	// The repair has left a few empty batches among the lost offsets. Only such batches are removed, whatever the note says.
	l := s.log
	end := l.LogEndOffset()
	cut, err := l.endOfRecords(t)
	if err != nil || cut == end {
		return err
	}

	// The old end is stored first. If this replica leads before it has caught up, its gap must begin above all that readers have seen.
	note := s.Content()
	note.From = l.LogStartOffset()
	note.To = max(note.To, end)
	if err := s.replace(t, note); err != nil {
		return err
	}
	if err := destroy.Check(cut, end, destroy.Operator{Confirmed: true}); err != nil {
		return err
	}
	return l.TruncateTo(t, cut)
}

// endOfRecords returns the offset after the last local batch that has records, or else the local start. A log cannot be read
// backwards across offsets that no batch covers, so this is a binary search.
func (l *Log) endOfRecords(t *task.T) (int64, error) {
	low, high := l.LocalStartOffset(), l.LogEndOffset()
	for low < high {
		middle := low + (high-low)/2
		h, err := l.firstWithRecords(t, middle)
		switch {
		case err != nil:
			return 0, err
		case h.Count > 0:
			low = h.NextOffset()
		default:
			high = middle
		}
	}
	return low, nil
}

// firstWithRecords returns the header of the first batch that has records and reaches the offset. It is zero if there is none.
func (l *Log) firstWithRecords(t *task.T, offset int64) (record.Header, error) {
	for {
		data, err := l.ReadInto(t, offset, 1, ToLogEnd, true, nil)
		if err != nil || len(data) == 0 {
			return record.Header{}, err
		}
		b, err := segment.ParseBatch(data)
		if err != nil || b.Count > 0 {
			return b.Header, err
		}
		offset = b.NextOffset()
	}
}

// replace changes the note durably. A failure takes the log offline.
func (s *Shortening) replace(t *task.T, note Shortened) error {
	w := s.log.enter(t)
	defer s.log.gate.Leave(t)
	if err := w.Err(); err != nil {
		return err
	}
	if err := note.store(t, w.folder.Disk(), w.folder.HeldPath()); err != nil {
		return w.failed(t, err)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	s.content = note
	return nil
}

// Forget removes the note durably, if there is one. A failure takes the log offline.
func (s *Shortening) Forget(t *task.T) error {
	if !s.Noted() {
		return nil
	}
	w := s.log.enter(t)
	defer s.log.gate.Leave(t)
	if err := w.Err(); err != nil {
		return err
	}

	err := w.folder.Disk().Remove(t, w.folder.HeldPath()+"/"+layout.ShortenedFile)
	if err == nil || errors.Is(err, disk.ErrNotExist) {
		err = w.folder.Disk().SyncDir(t, w.folder.HeldPath())
	}
	if err != nil {
		return w.failed(t, err)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	s.noted = false
	s.mustGiveBack.Store(false)
	s.content = Shortened{}
	return nil
}
