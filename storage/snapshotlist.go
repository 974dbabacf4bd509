package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
)

// snapshotList is the offsets of a log's producer snapshots, ascending. With it, deleting or merging
// segments does not list the folder. It is changed under the Gate.
type snapshotList struct{ offsets []int64 }

// knownSnapshots returns the list, or nil if the folder has not been listed yet.
func (l *Log) knownSnapshots() *snapshotList {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshotList
}

// listSnapshots makes the list anew from the folder.
func (l *Log) listSnapshots(t *task.T) (*snapshotList, error) {
	offsets, err := l.snapshots(t)
	if err != nil {
		return nil, err
	}
	list := &snapshotList{offsets}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.snapshotList = list
	return list, nil
}

// noteSnapshot adds a snapshot that is about to be written.
func (l *Log) noteSnapshot(offset int64) {
	if list := l.knownSnapshots(); list != nil {
		if i, found := slices.BinarySearch(list.offsets, offset); !found {
			list.offsets = slices.Insert(list.offsets, i, offset)
		}
	}
}

// snapshots lists the producer snapshots in the log's directory, ascending.
func (l *Log) snapshots(t *task.T) ([]int64, error) {
	infos, err := l.env.Disk.ReadDir(t, l.Path())
	if err != nil {
		return nil, err
	}
	var list []int64
	for _, in := range infos {
		if o, ok := offsetName(in.Name, snapshotSuffix); ok {
			list = append(list, o)
		}
	}
	return list, nil
}

// removeSnapshots lists the folder and removes the snapshots whose offset satisfies which.
func (l *Log) removeSnapshots(t *task.T, which func(offset int64) bool) error {
	list, err := l.listSnapshots(t)
	if err != nil {
		return err
	}
	for _, o := range list.offsets {
		if !which(o) {
			continue
		}
		if err := l.discardSnapshot(t, o); err != nil {
			return err
		}
	}
	list.offsets = slices.DeleteFunc(list.offsets, which)
	return nil
}

// removeSnapshotsIn removes the snapshots with offsets in [from, to).
func (l *Log) removeSnapshotsIn(t *task.T, from, to int64) (err error) {
	list := l.knownSnapshots()
	if list == nil {
		if list, err = l.listSnapshots(t); err != nil {
			return err
		}
	}
	i, _ := slices.BinarySearch(list.offsets, from)
	j, _ := slices.BinarySearch(list.offsets, max(to, from))
	for _, o := range list.offsets[i:j] {
		if err := l.discardSnapshot(t, o); err != nil && !errors.Is(err, disk.ErrNotExist) {
			return err
		}
	}
	list.offsets = slices.Delete(list.offsets, i, j)
	return nil
}

// discardSnapshot renames a snapshot to .deleted and leaves the unlinking to housekeeping.
func (l *Log) discardSnapshot(t *task.T, offset int64) error {
	path := segmentName(l.path, offset, snapshotSuffix)
	to := l.Dir().trashName(path)
	if err := l.env.Disk.Rename(t, path, to); err != nil {
		return err
	}
	l.Dir().oweUnlink(trash{path: to, at: l.deleteDue(t)})
	return nil
}
