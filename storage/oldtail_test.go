package storage

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
)

// writeHistory appends batches written as "epoch:key,key", and rolls the log at each "|".
func writeHistory(t *task.T, l *Log, history string) {
	for _, word := range strings.Fields(history) {
		if e, keys, ok := strings.Cut(word, ":"); ok {
			pairs := strings.Split(strings.ReplaceAll(keys, ",", "=1,")+"=1", ",")
			must(l.Append(t, int32(must(strconv.Atoi(e))), keyedBatch(1, nil, pairs...), Client))
		} else {
			check(l.Roll(t))
		}
	}
	check(errors.Join(l.Flush(t), l.Dir().CheckpointRecoveryPoints(t)))
}

// backUp copies the files in lossFolder whose names begin with prefix, and returns a function that puts them
// back.
func backUp(m *machine, prefix string) (restore func()) {
	backup := map[string][]byte{}
	for _, in := range m.d.List(lossFolder) {
		if strings.HasPrefix(in.Name, prefix) {
			backup[in.Name], _ = m.d.ReadFile(lossFolder + "/" + in.Name)
		}
	}
	return func() {
		for name, content := range backup {
			m.d.WriteFile(lossFolder+"/"+name, content)
		}
	}
}

// expectEqualAfterRepair repairs the replica in lossDir, and checks that it then has the same records as its
// peer. If clean is false, the replica has crashed and is allowed to lack the last record, which the recovery
// point does not cover.
func expectEqualAfterRepair(m *machine, clean bool) {
	m.boot(func(t *task.T, env Env) {
		l, peer := loadMixed(t, env, true), loadReplica(t, env, 1)
		for i := 0; i < 4 && l.Unloaded(); i++ {
			check(errors.Join(l.Survey(t), l.Repair(t, peersOf(peer))))
			_ = l.Reload(t) // Reload may fail on another damaged segment, which the next iteration repairs.
		}
		check(l.Err())
		ensure(l.LogEndOffset() == peer.LogEndOffset() || l.lostTail || !clean && l.LogEndOffset() == peer.LogEndOffset()-1, "the log ends at %d, and does not know of its loss", l.LogEndOffset())
		l.SetHighWatermark(l.LogEndOffset())
		peer.SetHighWatermark(l.LogEndOffset())
		expect("records", contents(t, l), contents(t, peer))
		expect("last epoch", l.EpochAt(l.LogEndOffset()-1), peer.EpochAt(l.LogEndOffset()-1))
	})
}

func TestOldFilesDoNotBringBackTruncatedRecords(t *testing.T) {
	for name, c := range map[string]struct{ truncated, committed string }{
		"the same size":            {"0:x 0:y |", "1:b 1:c | 1:d"},
		"one batch":                {"0:x |", "1:b | 1:c"},
		"shorter":                  {"0:x", "1:b 1:c | 1:d"},
		"longer":                   {"0:x 0:y 0:z", "1:b | 1:c 1:d 1:e"},
		"in the active segment":    {"0:x 0:y", "1:b 1:c"},
		"of a higher epoch":        {"1:x 1:y |", "0:b 0:c | 0:d | 2:e"},
		"a base inside of a batch": {"0:x | 0:y 0:z", "1:b,c 1:d | 1:e"},
		"only the epochs are old":  {"", "1:b 2:c | 3:d"},
	} {
		for _, prefix := range []string{"", layout.FileName(0, ""), layout.FileName(0, layout.LogSuffix), layout.FileName(2, "")} {
			for _, clean := range []bool{false, true} {
				t.Run(fmt.Sprint(name, "/", prefix, "/", clean), func(t *testing.T) {
					m, restore := newMachine(t, 1), func() {}
					m.boot(func(t *task.T, env Env) {
						for _, dir := range []string{"/data/1", lossDir} {
							l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, Config{}))
							writeHistory(t, l, "0:a "+c.truncated)
							restore = backUp(m, prefix)
							check(l.TruncateTo(t, 1))
							if writeHistory(t, l, c.committed+" 3:last"); clean {
								check(l.Dir().CloseClean(t, 1))
							}
						}
					})
					restore()
					expectEqualAfterRepair(m, clean)
				})
			}
		}
	}
}

func TestAnOldSegmentOfTheSameSizeComesFromAPeer(t *testing.T) {
	m, restore := newMachine(t, 1), func() {}
	m.boot(func(t *task.T, env Env) {
		for _, dir := range []string{"/data/1", lossDir} {
			l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, Config{Compact: true}))
			sealKeyed(t, l, "a=1")
			size := l.Size()
			restore = backUp(m, layout.FileName(0, ""))
			for _, pair := range []string{"a=2", "a=3"} {
				sealKeyed(t, l, pair)
				compactNow(t, l)
			}
			expect("size", l.Size(), size)
			check(l.Dir().CloseClean(t, 1))
		}
	})
	restore()
	expectEqualAfterRepair(m, true)
}

func TestAnOldFolderWithOldCheckpointsDoesNotRegisterAsClean(t *testing.T) {
	for old, want := range map[bool]int64{false: 7, true: -1} {
		m, points := newMachine(t, 1), lossDir+"/recovery-point-offset-checkpoint"
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			writeHistory(t, l, "0:a")
			check(l.Dir().CloseClean(t, 6))
			restore := backUp(m, "")
			oldPoints, _ := m.d.ReadFile(points)
			l = loadMixed(t, env, true)
			writeHistory(t, l, "0:b")
			if check(l.Dir().CloseClean(t, 7)); old {
				restore()
				m.d.WriteFile(points, oldPoints)
			}
			expect("previous broker epoch", loadMixed(t, env, true).Dir().PreviousBrokerEpoch(), want)
		})
	}
}

func TestAFolderFromBeforeATruncationHasLostItsTail(t *testing.T) {
	for _, c := range []struct {
		truncated, committed string
		restored             bool
	}{{"0:x", "1:b", true}, {"0:x 0:y", "1:b", true}, {"2:x", "1:b", true}, {"0:x", "1:b", false}} {
		m := newMachine(t, 1)
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
			writeHistory(t, l, "0:a "+c.truncated)
			restore := backUp(m, "")
			check(l.TruncateTo(t, 1))
			writeHistory(t, l, c.committed)
			if check(l.Dir().CloseClean(t, 7)); c.restored {
				for _, in := range m.d.List(lossFolder) {
					m.d.RemoveFile(lossFolder + "/" + in.Name)
				}
				restore()
			}
			expect(fmt.Sprint(c), loadMixed(t, env, true).LostTail(), c.restored)
		})
	}
}

func TestAnEmptyActiveSegmentHasNoTruncatedRecords(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		writeHistory(t, l, "3:a |")
		check(l.Dir().CloseClean(t, 1))
		m.d.RemoveFile(layout.SegmentName(lossFolder, 1, layout.OffsetsSuffix))
		check(loadMixed(t, env, true).Err())
	})
}
