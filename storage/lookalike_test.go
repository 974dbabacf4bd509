package storage

import (
	"bytes"
	"errors"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/checkpoint"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/logtest"
	"seedlog/storage/record"
)

func TestABatchInTheValueAtWhichASegmentIsCutIsNotServed(t *testing.T) {
	for _, pointLost := range []bool{false, true} {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			l := newReplica(tk, env, 1)
			inner := numberedBatch(99)
			record.Stamp(inner, 21, 3)
			must(l.Append(tk, 3, logtest.KeyedBatch(1, nil, "k="+string(inner)), Client))
			l.SetHighWatermark(21)
			path := layout.SegmentName(l.Path(), l.active().Base, layout.LogSuffix)
			check(l.Dir().CloseClean(tk, 1))
			data, _ := m.d.ReadFile(path)
			m.d.WriteFile(path, bytes.Clone(data[:len(data)-1])) // only the count of headers follows the value
			if pointLost {
				m.d.RemoveFile("/data/1/" + checkpoint.RecoveryPointFile)
				check(loadReplica(tk, env, 1).Dir().Close(tk))
			}

			must(Salvage(tk, env, l.Path(), false))
			l = loadReplica(tk, env, 1)
			expect("the value is served as a batch", bytes.Contains(readAll(tk, l, ToLogEnd), inner), false)
			expect("the log end", l.LogEndOffset(), int64(21))
		})
	}
}

func TestARaisedOffsetIsNotTakenForTheEndOfALogWithoutARecoveryPoint(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		m.rot(l, 17, 7, 64) // changes the base offset from 17 to 81
		check(l.Dir().CloseClean(tk, 1))
		m.d.RemoveFile("/data/1/" + checkpoint.RecoveryPointFile)

		l = loadReplica(tk, env, 1)
		check(errors.Join(l.Survey(tk), l.Repair(tk, peersOf(good)), l.Reload(tk)))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
	})
}

func TestAWrongOffsetDoesNotHideThatASegmentHasLostItsEnd(t *testing.T) {
	for damaged := range 2 {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, Config{}))
			for i := range 9 {
				must(l.Append(tk, 0, numberedBatch(i), Client))
				if i%2 == 1 {
					check(l.Roll(tk))
				}
			}
			check(l.Dir().CloseClean(tk, 1))
			m.d.FlipBits(layout.SegmentName(l.Path(), 4, layout.LogSuffix), int64(damaged*len(numberedBatch(0))+7), 64)
			path := layout.SegmentName(l.Path(), 0, layout.LogSuffix)
			data, _ := m.d.ReadFile(path)
			m.d.WriteFile(path, bytes.Clone(data[:len(data)/2]))

			found := must(Salvage(tk, env, l.Path(), true))
			ensure(len(found) == 2 && found[0].Damage == Damage{1, 2}, "found %+v, want the loss of offset 1 and the wrong offset", found)
		})
	}
}
