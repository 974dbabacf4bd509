package dirmove

// This file fills the future log: the copy of a replica's log in the directory that it is moving to.

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/storage"
	"seedlog/storage/destroy"
	"seedlog/storage/record"
)

// completeChunks is the most chunks that move.complete copies while appends are blocked.
const completeChunks = 8

// copyEpochs adapts a future log to partition.EpochCache.
type copyEpochs struct{ log *storage.Log }

func (e copyEpochs) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return e.log.Epochs().ReplicaEnd(epoch)
}

// admit returns storage.ErrFull unless the uncopied part of the log fits into the target directory. If that
// directory is so full that it rejects producers, admit also empties the future log to free space. The future
// log is kept, however, if the move has been announced to the controller.
func (x *move) admit(t *task.T, source storage.OffsetSnapshot) error {
	d := x.target.Dir
	copied := x.future.Size()
	err := d.AdmitCopy(t, max(x.r.log.Size()-copied, 0))
	if err != nil && d.Full() && copied > 0 && !x.state.Announced() {
		return errors.Join(err, x.correct(t, source, partition.MoveDecision{Step: partition.MoveRestart, Offset: source.LogStart}))
	}
	return err
}

// positions returns the offsets of the current log and of the future log. It reads the future log's offsets
// first, and then takes an atomic snapshot of the current log's offsets.
func (x *move) positions(t *task.T) (storage.OffsetSnapshot, partition.Copied) {
	o := x.future.Offsets()
	local := x.future.LocalStartOffset()
	s := x.r.log.OffsetSnapshot(o.LatestEpoch)
	if x.future.Size() == 0 {
		x.origin = partition.CopyOrigin{Rewrites: s.Rewrites}
	}
	outdated := x.origin.Outdated(o.LogEnd, s.Rewrites, x.r.expiredBelow())
	if outdated || o.LogEnd < s.LocalStart || local > s.LocalStart || x.epochlessTailDiffers(t, o) {
		return s, partition.Copied{LogStart: -1, LogEnd: -1, LatestEpoch: -1} // -1 makes the caller restart the copy
	}
	return s, partition.Copied{LogStart: o.LogStart, LogEnd: o.LogEnd, LatestEpoch: o.LatestEpoch}
}

// epochlessTailDiffers reports whether the future log may end with messages of magic 0 or 1 that the current
// log has since replaced. Such messages have no leader epoch to compare.
func (x *move) epochlessTailDiffers(t *task.T, copied storage.Offsets) bool {
	if copied.LatestEpoch >= 0 || x.future.Size() == 0 {
		return false
	}
	end, err := storage.EpochlessEnd(t, x.r.log, copied.LogEnd)
	return err != nil || end < copied.LogEnd
}

func original(s storage.OffsetSnapshot) partition.Original {
	return partition.Original{LogStart: s.LogStart, LogEnd: s.LogEnd, Epoch: s.Epoch, EpochEnd: s.EpochEnd}
}

// correct applies the decision d to the future log, so that it becomes a prefix of the current log.
func (x *move) correct(t *task.T, source storage.OffsetSnapshot, d partition.MoveDecision) error {
	f := x.future
	from := f.LogEndOffset()
	err := destroy.Check(0, from, destroy.UnfinishedCopy{Unfinished: f.Mover().IsFuture()})
	if err != nil {
		return err
	}
	switch d.Step {
	case partition.MoveTruncate:
		err = f.TruncateTo(t, d.Offset)
	case partition.MoveRestart:
		err = x.r.log.Mover().RestartCopy(t, f, d.Offset, source)
	case partition.MoveRaise:
		return f.Cleanup().MoveLogStart(t, d.Offset, nil)
	}
	if err == nil && from > 0 {
		x.r.host.Diverged(from, f.LogEndOffset(), d.Step)
	}
	return err
}

// copy copies one chunk from the current log to the future log. It discards the chunk if the current log has
// been truncated since the snapshot in source was taken.
func (x *move) copy(t *task.T, source storage.OffsetSnapshot) error {
	log := x.r.log
	f := x.future
	at := f.LogEndOffset()
	b, err := log.ReadInto(t, at, x.r.m.env.Config().ReplicaFetchMaxBytes, storage.ToLogEnd, true, x.buf)
	if cap(b) <= 2*int(x.r.m.env.Config().ReplicaFetchMaxBytes) {
		x.buf = b[:0]
	}
	switch {
	case !log.UnchangedSince(source), errors.Is(err, storage.ErrOffsetOutOfRange), errors.Is(err, storage.ErrNotLocal):
		return nil
	case err != nil:
		return err
	}
	info, err := f.AppendFollower(t, b)
	if errors.Is(err, storage.ErrUnexpectedOffset) {
		info, err = x.appendStraddling(t, source, b, err)
	}
	if err != nil {
		return err
	}
	if info.Batches == 0 {
		return errNothingCopied
	}
	x.r.m.env.Copied(int64(len(b)), t.Now())
	f.SetHighWatermark(source.HighWatermark)
	if x.listSchedule.Due(f.Producers().Count()) { // keep the expired producers out of the copy's memory and snapshots
		if list := log.Producers().Census(); log.UnchangedSince(source) {
			x.listSchedule.Taken(list, f.Producers().Forget(list, t.UnixMilli()))
		}
	}
	return nil
}

var errNothingCopied = errors.New("the log has no complete batch at the future replica's end offset")

// appendStraddling handles a failed append of b; its last argument is that append's error. If b's first batch
// straddles the log start offset, it restarts the future log at that batch's base offset and appends again.
// Otherwise it returns the error unchanged.
func (x *move) appendStraddling(t *task.T, source storage.OffsetSnapshot, b []byte, why error) (storage.AppendInfo, error) {
	h, err := record.ParseHeader(b)
	if err != nil {
		return storage.AppendInfo{}, why
	}
	o := x.future.Offsets()
	d := partition.AfterOffsetMismatch(partition.Replica{LogStart: o.LogStart, LogEnd: o.LogEnd}, source.LogStart, h.BaseOffset, h.LastOffset())
	if d.Step != partition.RestartAt {
		return storage.AppendInfo{}, why
	}
	if err := destroy.Check(o.LogStart, o.LogEnd, destroy.RecordedStart{Offset: source.LogStart}); err != nil {
		return storage.AppendInfo{}, err
	}
	if err := x.r.log.Mover().RestartCopy(t, x.future, d.Offset, source); err != nil {
		return storage.AppendInfo{}, err
	}
	return x.future.AppendFollower(t, b)
}

// complete copies the last records while appends are blocked. It reports whether the future log has caught up.
func (x *move) complete(t *task.T) (bool, error) {
	for range task.Knob(t.Runtime(), "move-chunks", 1, completeChunks) {
		source, copied := x.positions(t)
		switch d := partition.Reconcile(original(source), copied, copyEpochs{x.future}); d.Step {
		case partition.MoveSwap:
			return true, nil
		case partition.MoveCopy:
			if err := x.copy(t, source); err != nil {
				return false, err
			}
		default:
			return false, nil
		}
	}
	return false, nil
}
