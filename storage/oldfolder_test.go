package storage

import (
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/simdisk"
)

// withOldFolder returns a machine on which a log's folder has been restored from an outdated backup. It
// creates the log, calls before(), backs up the folder, calls after(), shuts down cleanly, and restores the
// backup.
func withOldFolder(t *testing.T, cfg Config, before, after func(*task.T, *Log)) *machine {
	m, folder := newMachine(t, 1), lossDir+"/a-0"
	var old simdisk.Backup
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, cfg))
		before(t, l)
		old = m.d.Backup(folder)
		after(t, l)
		check(l.Dir().CloseClean(t, 1))
	})
	m.d.RemoveFolder(folder)
	m.d.Restore(old)
	return m
}

func TestAnOldFolderRevivesNoKey(t *testing.T) {
	cfg := Config{Compact: true, DeleteRetentionMs: 1000}
	m := withOldFolder(t, cfg, func(t *task.T, l *Log) { sealKeyed(t, l, "a=1", "b=1", "a=") }, func(t *task.T, l *Log) { compactNow(t, l) })
	m.load(cfg, func(t *task.T, l *Log) {
		compactNow(t, l)
		t.Sleep(t.Now().Add(time.Minute))
		compactNow(t, l)
		expect("contents", contents(t, l), "1:b=1")
	})
}

func TestAnAcceptedLossIsNoDamageAfterACrash(t *testing.T) {
	write := func(t *task.T, l *Log) { sealKeyed(t, l, "a=1") }
	m := withOldFolder(t, Config{}, write, write)
	m.load(Config{}, func(t *task.T, l *Log) {
		expect("lost tail", l.Integrity().LostTail(), true)
		check(l.Integrity().AcceptLostTail(t))
	})
	m.load(Config{}, func(_ *task.T, l *Log) { check(l.Err()) })
}

func TestACleanStopCountsOnlyWithItsRecoveryPoints(t *testing.T) {
	const file = lossDir + "/recovery-point-offset-checkpoint"
	for points, want := range map[string]int64{"0\n1\na 0 2\n": 1, "0\n1\na 0 1\n": -1, "": -1, "missing": -1} {
		m := withOldFolder(t, Config{}, func(t *task.T, l *Log) { sealKeyed(t, l, "a=1", "b=1") }, func(*task.T, *Log) {})
		m.d.WriteFile(file, []byte(points))
		if points == "missing" {
			m.d.RemoveFile(file)
		}
		m.load(Config{}, func(_ *task.T, l *Log) { expect("the epoch with "+points, l.Dir().PreviousBrokerEpoch(), want) })
	}
}

// The leader epochs keep the record below the log start, so only the checkpoint could show that offset 0 was not deleted.
func TestAnEmptiedCheckpointDoesNotClaimADeletedRecord(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		sealKeyed(t, l, "a=1")
		sealKeyed(t, l, "b=1")
		must(l.Cleanup().DeleteRecords(t, 1))
		check(l.Dir().CloseClean(t, 1))
	})

	m.d.WriteFile(lossDir+"/log-start-offset-checkpoint", nil)
	m.load(Config{}, func(_ *task.T, l *Log) {
		check(l.Err())
		expect("log start", l.LogStartOffset(), int64(1))
	})
}

func TestACleanStopDoesNotHideALostTail(t *testing.T) {
	write := func(t *task.T, l *Log) { sealKeyed(t, l, "a=1") }
	for accepted, want := range map[bool]int64{true: 2, false: -1} {
		m := withOldFolder(t, Config{}, write, write)
		m.load(Config{}, func(t *task.T, l *Log) {
			if accepted {
				check(l.Integrity().AcceptLostTail(t))
			}
			check(l.Dir().CloseClean(t, 2))
		})
		m.load(Config{}, func(_ *task.T, l *Log) { expect("the previous broker epoch", l.Dir().PreviousBrokerEpoch(), want) })
	}
}
