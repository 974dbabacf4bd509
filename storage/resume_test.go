package storage

import (
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/checkpoint"
	"seedlog/storage/epoch"
)

func TestRecoveryStoresTheEpochsThatItCorrects(t *testing.T) {
	const file = syncedFolder + "/" + checkpoint.LeaderEpochFile
	m := newMachine(t, 1)
	var older []byte
	withSyncedLog(m, DirConfig{}, func(tk *task.T, l *Log) {
		must(l.Append(tk, 1, batchOf(1, 10, 1, nil), Client))
		older, _ = m.d.ReadFile(file)
		must(l.Append(tk, 2, batchOf(1, 10, 1, nil), Client))
		check(l.Flush(tk))
		check(l.Dir().CheckpointRecoveryPoints(tk))
	})
	m.d.WriteFile(file, older)
	withSyncedLog(m, DirConfig{}, func(tk *task.T, l *Log) { check(l.Dir().CloseClean(tk, 1)) })
	withSyncedLog(m, DirConfig{}, func(_ *task.T, l *Log) {
		if want := []epoch.Entry{{Epoch: 1}, {Epoch: 2, Start: 1}}; l.Err() != nil || !slices.Equal(l.Epochs(), want) {
			t.Errorf("the log has the epochs %v and the error %v, want %v", l.Epochs(), l.Err(), want)
		}
	})
}
