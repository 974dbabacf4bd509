package storage

import (
	"bytes"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/simdisk"
)

func TestARemovalInAnOfflineDirectoryReportsAFailedSync(t *testing.T) {
	for _, remove := range []func(*Dir, *task.T, *Log) error{(*Dir).Delete, (*Dir).Stray} {
		m := newMachine(t, 1)
		m.boot(func(t *task.T, env Env) {
			d := openDir(t, env, lossDir)
			l := must(d.Create(t, "a", [16]byte{1}, 0, Config{}))
			d.Fail(disk.ErrIO)
			m.d.Arm(&simdisk.Injection{Fault: simdisk.SyncError})
			expectOffline(remove(d, t, l), nil)
		})
	}
}

// A failed sync may drop unsynced data from the page cache at any point of a read.
func TestAReadBesideAFailedSyncReturnsNoDroppedData(t *testing.T) {
	for seed := range uint64(200) {
		m := newMachine(t, seed)
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			for range 10 {
				must(l.Append(t, 0, plainBatch(), Client))
			}
			want := readAll(t, l, ToLogEnd)
			m.d.Arm(&simdisk.Injection{Fault: simdisk.SyncForgets})
			t.Go("sync", func(t *task.T) { _ = l.Flush(t) })
			for range 20 {
				got, err := l.ReadInto(t, 0, 1<<20, ToLogEnd, true, nil)
				ensure(err != nil || bytes.HasPrefix(want, got), "seed %d: the read returns other bytes than were appended", seed)
			}
		})
	}
}
