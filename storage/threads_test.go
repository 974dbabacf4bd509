package storage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
)

// overlap measures how many calls are in progress at once.
type overlap struct{ now, most, total int }

func (o *overlap) during(t *task.T, d time.Duration) {
	o.now, o.total = o.now+1, o.total+1
	o.most = max(o.most, o.now)
	t.Sleep(t.Now().Add(d))
	o.now--
}

// slowDisk makes the reads of segments slow, and the syncs of a partition's files far slower.
type slowDisk struct {
	disk.Disk
	reads, syncs overlap
}

type slowFile struct {
	disk.File
	disk *slowDisk
}

func (d *slowDisk) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	f, err := d.Disk.Open(t, path, mode)
	if err != nil || !strings.Contains(path, "-0/") {
		return f, err
	}
	return slowFile{f, d}, nil
}

func (f slowFile) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	if strings.HasSuffix(f.Path(), ".log") {
		f.disk.reads.during(t, time.Second)
	}
	return f.File.ReadAt(t, p, off)
}

func (f slowFile) Sync(t *task.T) error {
	f.disk.syncs.during(t, time.Minute)
	return f.File.Sync(t)
}

// The number of recovery threads can be set after OpenDir, because the setting may come from the metadata log
// in one of the directories.
func TestRecoveryThreadsLimitReadsButNotSyncs(t *testing.T) {
	const logs = 12
	for _, threads := range []int{1, 6} {
		m := newMachine(t, 5)
		m.boot(func(tk *task.T, env Env) {
			d := openDir(tk, env, "/data/logs")
			for i := range logs {
				l := must(d.Create(tk, fmt.Sprint("t", i), [16]byte{byte(i + 1)}, 0, Config{}))
				for range 20 {
					must(l.Append(tk, 0, plainBatch(), Client))
				}
			}
			m.rt.Kill()
		})
		m.boot(func(tk *task.T, env Env) {
			slow := &slowDisk{Disk: env.Disk}
			env.Disk = slow
			dir := openDir(tk, env, "/data/logs")
			dir.SetRecoveryThreads(threads)
			for _, l := range must(dir.Load(tk, func(string, [16]byte) Config { return Config{} }, nil)) {
				if l.SyncedEnd() == 0 || l.SyncedEnd() != l.LogEndOffset() {
					t.Errorf("%s is synced up to %d of %d", l.Name(), l.SyncedEnd(), l.LogEndOffset())
				}
			}
			if slow.reads.most != threads || slow.syncs.most != logs || slow.syncs.total != logs {
				t.Errorf("%d threads and %d logs: reads %+v, syncs %+v", threads, logs, slow.reads, slow.syncs)
			}
			check(dir.Close(tk))
		})
	}
}
