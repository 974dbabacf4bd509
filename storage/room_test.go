package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/simdisk"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/segment"
	"seedlog/storage/space"
)

// sealRecords writes and seals a segment of 10 kB records with the keys [from, to). It writes the first key
// twice, so that compaction has a record to remove.
func sealRecords(t *task.T, l *Log, from, to int) {
	pairs := []string{fmt.Sprintf("%d=old", from)}
	for i := from; i < to; i++ {
		pairs = append(pairs, fmt.Sprintf("%d=%s", i, strings.Repeat("v", 10_000)))
	}
	sealKeyed(t, l, pairs...)
}

// onSmallDisk calls main with a new compacted log on a 16 MiB disk. The log directory has
// DirConfig.ReserveBytes set to 1 MiB.
func onSmallDisk(t *testing.T, cfg Config, main func(t *task.T, m *machine, d *Dir, l *Log)) {
	m := newMachine(t, 1)
	m.d.SetCapacity(16 << 20)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		cfg.Compact = true
		main(tk, m, d, must(d.Create(tk, "a", [16]byte{1}, 0, cfg)))
	})
}

func tryCompact(t *task.T, l *Log, meanwhile func(*task.T, int64)) error {
	_, err := (&Compactor{MapBytes: 1 << 20, MapLoadPPM: 900_000, Throttle: meanwhile}).Compact(t, l, false)
	return err
}

func TestCompactionThatDoesNotFitRefusesNoProducer(t *testing.T) {
	for _, size := range []int{1, 20_000} { // record size of the appends during the compaction
		onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, l *Log) {
			other := must(d.Create(tk, "b", [16]byte{2}, 0, Config{}))
			sealRecords(tk, l, 0, 800)
			before := m.d.Used()
			err := tryCompact(tk, l, func(tk *task.T, _ int64) { must(other.Append(tk, 0, logtest.Batch(1, size, 0, nil), Client)) })
			expectErr("compaction", err, ErrFull)
			expect("times full", m.events.count(DirFull), 0)
			ensure(m.d.Used()-other.Size() < before+64<<10, "the compaction left its files")
		})
	}
}

func TestCompactionOfManySegmentsReusesTheirSpace(t *testing.T) {
	onSmallDisk(t, Config{FileDeleteDelayMs: 60_000}, func(tk *task.T, m *machine, _ *Dir, l *Log) {
		for i := range 12 {
			sealRecords(tk, l, 100*i, 100*i+100)
		}
		check(tryCompact(tk, l, nil))
		expect("records", len(readCommitted(tk, l)), 1200)
		expect("times full", m.events.count(DirFull), 0)
	})
}

func TestCompactionMakesRoomOnAFullDisk(t *testing.T) {
	onSmallDisk(t, Config{SegmentBytes: 1 << 20}, func(tk *task.T, _ *machine, d *Dir, l *Log) {
		value := "k=" + strings.Repeat("v", 10_000)
		for !d.Full() {
			_, err := l.Append(tk, 0, logtest.KeyedBatch(1, nil, value), Client)
			ensure(err == nil || errors.Is(err, ErrFull), "append: %v", err)
		}
		l.SetHighWatermark(l.LogEndOffset())
		check(tryCompact(tk, l, nil))
		tk.Sleep(tk.Now().Add(time.Second))
		must(l.Append(tk, 0, logtest.KeyedBatch(1, nil, value), Client))
	})
}

// An operator turns compaction on because the disk is full.
func TestCompactionOnAFullDiskClaimsTheFolder(t *testing.T) {
	onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, _ *Log) {
		l := must(d.Create(tk, "b", [16]byte{2}, 0, Config{SegmentBytes: 1 << 20}))
		for !d.Full() {
			_, err := l.Append(tk, 0, logtest.KeyedBatch(1, nil, "k="+strings.Repeat("v", 10_000)), Client)
			ensure(err == nil || errors.Is(err, ErrFull), "append: %v", err)
		}
		l.SetHighWatermark(l.LogEndOffset())
		l.SetConfig(Config{SegmentBytes: 1 << 20, Compact: true})
		check(tryCompact(tk, l, nil))
		_, claimed := m.d.ReadFile(l.Path() + "/" + layout.ClaimFile)
		expect("the folder is claimed", claimed, true)
	})
}

func TestMovedReplicaLeavesSpaceForProducers(t *testing.T) {
	onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, l *Log) {
		future := must(d.CreateFuture(tk, "b", [16]byte{2}, 0, Config{}))
		ensure(fillLog(tk, future, Coordinator) > 12<<20, "the copy was refused early")
		expect("times full", m.events.count(DirFull), 0)
		ensure(fillLog(tk, l, Client) > 900<<10, "producers have less than the reserve left")
	})
}

func TestEveryLackOfRoomIsFull(t *testing.T) {
	fullOnly(t)
	limits := map[string]func(d *simdisk.Disk){
		"inodes":          func(d *simdisk.Disk) { d.SetInodes(d.UsedInodes()) },
		"quota of bytes":  func(d *simdisk.Disk) { d.SetQuota(d.Used(), 0) },
		"quota of inodes": func(d *simdisk.Disk) { d.SetQuota(0, d.UsedInodes()) },
	}
	cfg := func(string, [16]byte) Config { return Config{SegmentBytes: 30_000} }
	for name, limit := range limits {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, 1)
			m.d.SetInodes(10_000)
			var stored int
			m.boot(func(tk *task.T, env Env) {
				d := openWithReserve(tk, env)
				for i := range int32(2 * space.BallastInodes) {
					l := must(d.Create(tk, "a", [16]byte{1}, i, cfg("", [16]byte{})))
					must(l.Append(tk, 0, logtest.Batch(1, 10_000, 0, nil), Client))
				}
				limit(m.d)
				stored = len(logtest.Batch(1, 10_000, 0, nil)) + fillLog(tk, d.Logs()[0], Client)
				fillLog(tk, d.Logs()[1], Coordinator)
				_, err := d.Create(tk, "b", [16]byte{2}, 0, Config{})
				expectErr("create", err, ErrFull)
				check(d.CloseClean(tk, 1))
			})
			for i := range 2 * space.BallastInodes {
				m.boot(func(tk *task.T, env Env) {
					d := openWithReserve(tk, env)
					logs := must(d.Load(tk, cfg, nil))
					expect("bytes", len(readAll(tk, logs[0], ToLogEnd)), stored)
					check(d.Err())
					if i%8 != 0 {
						check(d.CloseClean(tk, 1))
					}
				})
			}
			m.boot(func(tk *task.T, env Env) {
				d := openWithReserve(tk, env)
				logs := must(d.Load(tk, cfg, nil))
				tk.Go("housekeeping", d.Housekeeper().Run)
				for _, l := range logs[1:] {
					check(d.Delete(tk, l))
				}
				tk.Sleep(tk.Now().Add(2 * time.Minute))
				ensure(fillLog(tk, logs[0], Client) > 100_000, "deleting logs made no room")
			})
		})
	}
}

func TestSegmentsStayBelowTheFileSizeLimit(t *testing.T) {
	m := newMachine(t, 1)
	m.d.SetFileSizeLimit(50_000)
	m.boot(func(tk *task.T, env Env) {
		l := must(openWithReserve(tk, env).Create(tk, "a", [16]byte{1}, 0, Config{Compact: true}))
		sealRecords(tk, l, 0, 30)
		compactNow(tk, l)
		expect("records", len(readCommitted(tk, l)), 30)
		_, err := l.Append(tk, 0, logtest.Batch(1, 50_000, 0, nil), Client)
		expectErr("a batch above the limit", err, ErrBatchTooLarge)
	})
}

func TestCheckpointSurvivesALackOfSpaceInAnyCall(t *testing.T) {
	for _, fault := range []simdisk.Fault{simdisk.NameFull, simdisk.WriteFull, simdisk.SyncFull, simdisk.CloseFull} {
		for skip := range 3 {
			onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, _ *Log) {
				in := m.d.Arm(&simdisk.Injection{Fault: fault, Skip: skip, Match: func(path string) bool { return strings.Contains(path, ".tmp") }})
				for range 3 {
					check(d.Checkpoints().WriteHighWatermarks(tk))
				}
				ensure(in.Fired && d.Err() == nil, "%v in call %d: fired %v, directory: %v", fault, skip, in.Fired, d.Err())
			})
		}
	}
}

func TestReleasingBallastSurvivesALackOfSpace(t *testing.T) {
	for failures := 1; failures < 2*space.ReleaseAttempts; failures++ {
		onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, _ *Log) {
			m.d.Arm(&simdisk.Injection{Fault: simdisk.WriteFull})
			var last *simdisk.Injection
			for range failures {
				last = m.d.Arm(&simdisk.Injection{Fault: simdisk.NameFull, Match: func(path string) bool { return strings.HasSuffix(path, space.BallastFile) }})
			}
			check(d.Checkpoints().WriteHighWatermarks(tk))
			ensure(last.Fired && d.Err() == nil, "%d failures: fired %v, directory: %v", failures, last.Fired, d.Err())
			_, kept := m.d.Size(d.path + "/" + space.BallastFile)
			expect("the rest of the ballast is kept", kept, failures < space.ReleaseAttempts)
		})
	}
}

func TestReleasingTheLastInodeSurvivesALackOfSpace(t *testing.T) {
	m := newMachine(t, 1)
	m.d.SetInodes(10_000)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		must(d.Create(tk, "a", [16]byte{1}, 0, Config{}))
		last := d.path + "/" + space.BallastFile + "-00"
		in := m.d.Arm(&simdisk.Injection{Fault: simdisk.NameFull, Match: func(path string) bool { return path == last }})
		check(d.ReleaseBallast(tk))
		_, kept := m.d.Size(last)
		ensure(!kept && in.Fired, "the last inode was kept, or the fault did not fire")
	})
}

func TestRetentionDeletesWithoutFreeInodes(t *testing.T) {
	m := newMachine(t, 1)
	m.d.SetInodes(10_000)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		for i := range int32(space.BallastInodes) {
			l := must(d.Create(tk, "a", [16]byte{1}, i, Config{Delete: true, RetentionMs: 1, RetentionBytes: -1}))
			must(l.Append(tk, 0, logtest.Batch(1, 100, 1, nil), Client))
			l.SetHighWatermark(1)
			check(l.Roll(tk))
			must(l.Append(tk, 0, logtest.Batch(1, 100, 1, nil), Client))
			l.SetHighWatermark(2)
		}
		m.d.SetInodes(m.d.UsedInodes())
		var moves []*StartMove
		for _, l := range d.Logs() {
			moves = append(moves, must(l.Cleanup().PlanRetention(tk)))
		}
		raiseStarts(tk, moves)
		check(d.Err())
		for _, l := range d.Logs() {
			expect("size", l.Size(), int64(0))
		}
	})
}

func TestAFullDiskStartsWithoutSummaries(t *testing.T) {
	for name, limit := range map[string]func(d *simdisk.Disk){
		"bytes":           func(d *simdisk.Disk) { d.SetCapacity(d.Used()) },
		"inodes":          func(d *simdisk.Disk) { d.SetInodes(d.UsedInodes()) },
		"quota of bytes":  func(d *simdisk.Disk) { d.SetQuota(d.Used()+2000, 0) },
		"quota of inodes": func(d *simdisk.Disk) { d.SetQuota(0, d.UsedInodes()+5) },
	} {
		t.Run(name, func(t *testing.T) {
			const logs = 2 * space.BallastInodes
			m := newMachine(t, 1)
			m.boot(func(tk *task.T, env Env) { // imitate an earlier release, which wrote no segment summaries and reserved no inodes
				d := must(OpenDir(tk, env, lossDir, DirConfig{BallastBytes: 8 << 10}))
				for i := range int32(logs) {
					l := must(d.Create(tk, "a", [16]byte{1}, i, Config{}))
					for range 3 {
						must(l.Append(tk, 0, plainBatch(), Client))
						check(l.Roll(tk))
					}
				}
				check(d.CloseClean(tk, 1))
			})
			summaries := func(i int) string { return fmt.Sprintf("%s/a-%d/%s", lossDir, i, layout.SummariesFile) }
			for i := range logs {
				m.d.RemoveFile(summaries(i))
			}
			start := func() {
				m.boot(func(tk *task.T, env Env) {
					d := openWithReserve(tk, env)
					for _, l := range must(d.Load(tk, defaultConfig, nil)) {
						expect("records", countRecords(readAll(tk, l, ToLogEnd)), 3)
					}
					check(d.CloseClean(tk, 1))
				})
			}
			m.d.SetInodes(10_000)
			limit(m.d)
			start()
			start()
			m.d.SetCapacity(1 << 30)
			m.d.SetInodes(0)
			m.d.SetQuota(0, 0)
			start()
			size, _ := m.d.Size(summaries(logs - 1))
			expect("summaries once there is room", size, int64(3*segment.SummarySize))
		})
	}
}

// Recovery uses the segment summaries file to tell a tail that a crash lost from a missing segment. While that
// file cannot be written, a roll must therefore sync the old segment first, so that no tail can be lost.
func TestARollLeavesNoTailToLoseWhileSummariesAreMissing(t *testing.T) {
	m := newMachine(t, 1)
	cfg := writePlain(m, true)
	m.d.RemoveFile(lossFolder + "/" + layout.SummariesFile)
	full := m.d.Arm(&simdisk.Injection{Fault: simdisk.WriteFull, Match: isSummaries})
	m.load(cfg, func(tk *task.T, l *Log) {
		ensure(full.Fired, "the start had room")
		tk.Go("housekeeping", l.Dir().Housekeeper().Run)
		tk.Sleep(tk.Now().Add(5 * time.Second)) // wait until the directory's background task has noticed that the disk has room again
		must(l.Append(tk, 0, plainBatch(), Client))
		rolled := l.active()
		check(l.Roll(tk))
		durable, _ := m.d.ReadDurable(layout.SegmentName(lossFolder, rolled.Base, layout.LogSuffix))
		expect("durable bytes", int64(len(durable)), rolled.Size())
	})
}

func isSummaries(path string) bool { return strings.Contains(path, layout.SummariesFile) }

func TestRetentionTakesNoInodesForMissingSummaries(t *testing.T) {
	const logs = 4 * space.BallastInodes
	m, cfg := newMachine(t, 1), Config{Delete: true, RetentionMs: 1, RetentionBytes: -1}
	m.d.SetInodes(10_000)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		for i := range int32(logs) {
			l := must(d.Create(tk, "a", [16]byte{1}, i, cfg))
			must(l.Append(tk, 0, logtest.Batch(1, 100, 1, nil), Client))
			l.SetHighWatermark(1)
		}
		check(d.CloseClean(tk, 1))
	})
	for i := range logs {
		m.d.RemoveFile(fmt.Sprintf("%s/a-%d/%s", lossDir, i, layout.SummariesFile))
	}
	m.d.SetInodes(m.d.UsedInodes())
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		for _, l := range must(d.Load(tk, func(string, [16]byte) Config { return cfg }, nil)) {
			l.SetHighWatermark(1)
			must(l.Cleanup().PlanRetention(tk))
			expect("size", l.Size(), int64(0))
		}
		check(d.Err())
	})
}

func TestARollDoesNotWaitForTheSyncOfSummaries(t *testing.T) {
	onSmallDisk(t, Config{}, func(tk *task.T, m *machine, _ *Dir, l *Log) {
		m.d.HoldFor(simdisk.OpSync, time.Hour, isSummaries)
		began := tk.Now()
		for range 2 {
			must(l.Append(tk, 0, plainBatch(), Coordinator))
			check(l.Roll(tk))
			tk.Sleep(tk.Now().Add(time.Minute))
		}
		ensure(tk.Now() < began.Add(time.Hour), "the second roll has waited for the summary of the first")
	})
}

func TestSummariesThatDoNotFitAreWrittenLater(t *testing.T) {
	for _, fault := range []simdisk.Fault{simdisk.WriteFull, simdisk.SyncFull} {
		onSmallDisk(t, Config{}, func(tk *task.T, m *machine, d *Dir, l *Log) {
			in := m.d.Arm(&simdisk.Injection{Fault: fault, Match: func(path string) bool { return strings.HasSuffix(path, layout.SummariesFile) }})
			for i := range 2 {
				tk.Sleep(tk.Now().Add(time.Second))
				sealRecords(tk, l, i, i+1)
				check(l.syncer.until(tk, func() bool { return len(l.syncer.sealedDirty) == 0 }))
			}
			stored, _ := m.d.ReadDurable(l.Path() + "/" + layout.SummariesFile)
			written := in.Fired && d.Err() == nil && len(segment.ParseSummaries(stored)) == 2
			ensure(written, "%v: fired %v, %d bytes, directory: %v", fault, in.Fired, len(stored), d.Err())
		})
	}
}

func TestALackOfSpaceInALogsSyncLeavesRoomToRestart(t *testing.T) {
	m := newMachine(t, 1)
	m.d.SetCapacity(16 << 20)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		l, other := must(d.Create(tk, "a", [16]byte{1}, 0, Config{})), must(d.Create(tk, "b", [16]byte{2}, 0, Config{}))
		must(other.Append(tk, 0, plainBatch(), Client))
		must(l.Append(tk, 0, plainBatch(), Client))
		check(l.Syncer().Flush(tk))
		must(l.Append(tk, 0, plainBatch(), Client))
		m.d.SetCapacity(m.d.Used())
		m.d.Arm(&simdisk.Injection{Fault: simdisk.SyncFull, Match: logtest.IsLog})
		expectOffline(l.Syncer().Flush(tk), disk.ErrNoSpace)
		expectOffline(l.Syncer().Flush(tk), disk.ErrNoSpace) // the failure is final, because a retried sync could succeed despite lost data
		expect("synced end", l.SyncedEnd(), int64(1))
		expect("records of another log", countRecords(readAll(tk, other, ToLogEnd)), 1)
		check(d.Delete(tk, other))
	})
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		l := must(d.Load(tk, defaultConfig, nil))[0]
		expect("records", countRecords(readAll(tk, l, ToLogEnd)), 2)
		check(errors.Join(d.Delete(tk, l), d.CloseClean(tk, 1)))
	})
}

func TestCheckpointsShareTheLastInode(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) { // the disk has no inode limit yet, so this process creates no ballast files to reserve inodes
		d := openWithReserve(tk, env)
		for i := range int32(8) {
			must(must(d.Create(tk, "a", [16]byte{1}, i, Config{})).Append(tk, 0, plainBatch(), Client))
		}
		check(d.Checkpoints().WriteRecoveryPoints(tk))
	})
	m.d.SetInodes(m.d.UsedInodes())
	m.boot(func(tk *task.T, env Env) {
		d, leaders := openWithReserve(tk, env), task.NewGroup(env.RT, "leaders")
		for _, l := range must(d.Load(tk, defaultConfig, nil)) {
			leaders.Go("leader", func(tk *task.T) { must(l.Epochs().AssignStart(tk, 1)) })
		}
		leaders.Wait(tk)
		check(d.Err())
	})
}

func TestAStopTakesNoBallastForSnapshots(t *testing.T) {
	m := newMachine(t, 1)
	m.d.SetCapacity(64 << 20)
	m.boot(func(tk *task.T, env Env) {
		d := openWithReserve(tk, env)
		for i := range int32(2 * task.DiskTasks) {
			must(must(d.Create(tk, "a", [16]byte{1}, i, Config{})).Append(tk, 0, plainBatch(), Client))
		}
		for _, l := range d.Logs() {
			check(l.active().Seal(tk)) // write the indexes now, so that the shutdown below needs no disk space for them
		}
		m.d.SetCapacity(m.d.Used())
		check(d.CloseClean(tk, 1))
		for _, l := range d.Logs() {
			for _, in := range must(env.Disk.ReadDir(tk, l.Path())) {
				ensure(!strings.Contains(in.Name, layout.SnapshotSuffix), "%s has %s", l.Name(), in.Name)
			}
		}
	})
}
