package folder

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/epoch"
)

// ReadEpochs reads the leader epoch checkpoint. The result "found" is false if the file is missing or damaged.
func (f *Folder) ReadEpochs(t *task.T) (c epoch.Cache, found bool, err error) {
	file, err := checkpoint.ReadAppendedEpochs(t, f.Disk(), f.epochsPath())
	if errors.Is(err, disk.ErrNotExist) || errors.Is(err, checkpoint.ErrDamaged) {
		return c, false, nil
	} else if err != nil {
		return c, false, err
	}
	f.epochsAppended = file.Appended
	entries := make([]epoch.Entry, len(file.List))
	for i, e := range file.List {
		entries[i] = epoch.Entry{Epoch: e.Epoch, Start: e.StartOffset}
	}
	if c, err = epoch.FromEntries(entries); errors.Is(err, epoch.ErrDamaged) {
		return epoch.Cache{}, false, nil
	}
	return c, err == nil, err
}

// WriteEpochs durably replaces the leader epoch checkpoint.
func (f *Folder) WriteEpochs(t *task.T, c *epoch.Cache) error {
	entries := c.Entries()
	list := make([]checkpoint.Epoch, len(entries))
	for i, e := range entries {
		list[i] = checkpoint.Epoch{Epoch: e.Epoch, StartOffset: e.Start}
	}
	if err := checkpoint.WriteEpochs(t, f.Disk(), f.epochsPath(), list); err != nil {
		return err
	}
	f.epochsAppended = false
	return nil
}

// AppendEpoch is a faster WriteEpochs for a checkpoint that lacks only the latest epoch of c. It leaves a file that
// Kafka cannot read; see EpochsAppended.
func (f *Folder) AppendEpoch(t *task.T, c *epoch.Cache) error {
	if c.Len() < 2 { // a log without epochs may have no file, or a damaged one
		return f.WriteEpochs(t, c)
	}
	last, _ := c.LatestEntry()
	f.epochsAppended = true
	err := checkpoint.AppendEpoch(t, f.Disk(), f.epochsPath(), checkpoint.Epoch{Epoch: last.Epoch, StartOffset: last.Start})
	if errors.Is(err, disk.ErrNotExist) || errors.Is(err, disk.ErrNoSpace) { // a new file can use the reserved space
		return f.WriteEpochs(t, c)
	}
	return err
}

// EpochsAppended reports whether the leader epoch checkpoint needs WriteEpochs to return to Kafka's format.
func (f *Folder) EpochsAppended() bool { return f.epochsAppended }

func (f *Folder) epochsPath() string { return f.path + "/" + checkpoint.LeaderEpochFile }
