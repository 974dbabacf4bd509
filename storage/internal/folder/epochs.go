package folder

import (
	"encoding/binary"
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/epoch"
)

const (
	epochEntrySize = 12
	// truncatedEpochsMax is how many truncated epochs a log remembers.
	truncatedEpochsMax = 64
)

// Epochs stores a log's leader epochs twice: in Kafka's leader-epoch-checkpoint, and in a copy that gets a new
// file name on each write (see generations). Restoring an old backup over the folder therefore overwrites the
// checkpoint, but not the newest copy. That copy still shows which batches belong to the log, so it takes
// precedence.
//
// The copy is not synced, and is ignored if it is torn. Each write removes the previous copy and then writes
// the checkpoint, whose directory sync also makes that removal durable. A log that has only had epoch 0 needs
// no copy. All methods require the log's Gate.
type Epochs struct {
	// NoCopy disables the copy, so that only the checkpoint is written. It is set for the metadata log.
	NoCopy bool

	files       generations
	copied      bool // the folder has an intact copy
	stored      epoch.Cache
	truncated   []epoch.Entry // epochs that the log has lost from its end, oldest loss first
	formerStart int64         // see FormerStart
}

// Read returns the stored epochs. The "found" result is false if the checkpoint is missing or damaged, even if
// the copy is intact, because operators remove the checkpoint to have the epochs rebuilt. The "rewrite" result
// is true if one of the files is outdated or damaged.
func (e *Epochs) Read(t *task.T, infos []disk.Info) (c epoch.Cache, found, rewrite bool, err error) {
	if slices.ContainsFunc(infos, func(in disk.Info) bool { return in.Name == checkpoint.LeaderEpochFile && in.Size > 0 }) {
		c, err = readEpochs(t, e.files.f.Disk(), e.files.f.path)
		found = err == nil
		if !found && !errors.Is(err, disk.ErrNotExist) && !errors.Is(err, epoch.ErrDamaged) && !errors.Is(err, checkpoint.ErrDamaged) {
			return c, false, false, err
		}
	}
	b, intact, err := e.files.read(t, infos)
	intact, e.formerStart = intact && e.decode(b), 0
	if first, ok := e.stored.Earliest(); ok && intact && !found {
		e.formerStart = first.Start
	}
	if e.copied = found && intact; !e.copied {
		e.stored, e.truncated = c.Clone(), nil
		return c, found, len(e.files.numbers) > 0, err
	}
	return e.stored.Clone(), true, len(e.files.numbers) > 1 || !slices.Equal(c.Entries(), e.stored.Entries()), nil
}

// FormerStart returns the first offset of the epochs in the copy, if Read found only the copy and not the
// checkpoint. Otherwise it returns 0.
func (e *Epochs) FormerStart() int64 { return e.formerStart }

// Write durably replaces the stored epochs.
func (e *Epochs) Write(t *task.T, c *epoch.Cache) error {
	truncated := e.truncatedBy(c)
	err := e.writeCopy(t, c, truncated)
	if err == nil {
		err = writeEpochs(t, e.files.f.Disk(), e.files.f.path, c)
	}
	if err == nil {
		e.stored, e.truncated = c.Clone(), truncated
	} else if len(e.files.numbers) > 0 { // the write failed, so the log keeps its old epochs; remove the copy, which may already have the new ones
		e.copied = false
		err = errors.Join(err, e.files.removeAll(t))
	}
	return err
}

func (e *Epochs) writeCopy(t *task.T, c *epoch.Cache, truncated []epoch.Entry) error {
	if e.NoCopy || c.Latest() <= 0 && e.stored.Latest() <= 0 && len(e.files.numbers) == 0 {
		return nil
	}
	if len(e.files.numbers) == 0 && e.files.f.Space().Full() {
		return nil // on a full disk, a new file for each log would use up the space reserved for deletions and restarts
	}
	if len(e.files.numbers) > 1 { // first remove older copies durably, or a power loss could leave only a copy from an old backup
		if err := errors.Join(e.files.keepNewest(t, 1), e.files.f.Disk().SyncDir(t, e.files.f.path)); err != nil {
			return err
		}
	}
	b := binary.BigEndian.AppendUint32(nil, uint32(c.Len()))
	for _, entry := range append(c.Entries(), truncated...) {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(entry.Epoch)), uint64(entry.Start))
	}
	noRoom, err := e.files.add(t, b, false)
	if e.copied = err == nil && !noRoom; !e.copied {
		return errors.Join(err, e.files.keepNewest(t, 0))
	}
	return e.files.keepNewest(t, 1)
}

func (e *Epochs) decode(b []byte) bool {
	if len(b)%epochEntrySize != 4 {
		return false
	}
	var entries []epoch.Entry
	for entry := range slices.Chunk(b[4:], epochEntrySize) {
		entries = append(entries, epoch.Entry{Epoch: int32(binary.BigEndian.Uint32(entry)), Start: int64(binary.BigEndian.Uint64(entry[4:]))})
	}
	n := min(binary.BigEndian.Uint32(b), uint32(len(entries)))
	c, err := epoch.FromEntries(entries[:n])
	e.stored, e.truncated = c, slices.Clone(entries[n:])
	return err == nil
}

// truncatedBy returns the value that e.truncated must have once the given cache replaces e.stored. The stored
// epochs above next.Latest() are added to the list. The epoch next.Latest() is removed from the list, because
// a follower may fetch an epoch again after having truncated it.
func (e *Epochs) truncatedBy(next *epoch.Cache) []epoch.Entry {
	list := slices.DeleteFunc(slices.Clone(e.truncated), func(x epoch.Entry) bool { return x.Epoch == next.Latest() })
	for _, x := range e.stored.Entries() {
		if x.Epoch > next.Latest() {
			list = append(list, x)
		}
	}
	return list[max(len(list)-truncatedEpochsMax, 0):]
}

// WasTruncated reports whether the stored epochs prove that a record with this offset and leaderEpoch was
// truncated from the log. It is always false without an intact copy.
func (e *Epochs) WasTruncated(offset int64, leaderEpoch int32) bool {
	listed := e.stored.EpochFor(offset)
	if !e.copied || listed == epoch.None || leaderEpoch < 0 || leaderEpoch == listed {
		return false
	}
	// An epoch below the listed one proves a truncation. A higher epoch does so only if it is in e.truncated,
	// because a checkpoint that Kafka wrote may simply have omitted that epoch.
	return leaderEpoch < listed || slices.ContainsFunc(e.truncated, func(x epoch.Entry) bool { return x.Epoch == leaderEpoch && x.Start <= offset })
}

// TruncationPoints returns the offsets at which the log may have been truncated, in any order.
func (e *Epochs) TruncationPoints() (offsets []int64) {
	for _, x := range append(e.stored.Entries(), e.truncated...) {
		if e.copied && x.Epoch > 0 {
			offsets = append(offsets, x.Start)
		}
	}
	return offsets
}

// HasCopy reports whether the copy of the epochs is intact. If so, the last program to use the folder was
// neither Kafka nor an earlier Seedlog release, since those write no copy.
func (e *Epochs) HasCopy() bool { return e.copied }
