package storage

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// Both replicas get a value for the key "a" in their first segment, and that key's tombstone in their second.
// On one replica, compaction then removes both. Repairing either replica from the other must not leave the
// value without its tombstone.
func TestRepairBringsNoDeletedKeyBack(t *testing.T) {
	cfg := Config{Compact: true, DeleteRetentionMs: 1000}
	for name, c := range map[string]struct {
		damaged int // index of the replica to damage; replica 1 is the compacted one
		base    int64
		missing bool
	}{
		"the damage has the tombstone":          {0, 2, false},
		"the missing segment has the tombstone": {0, 2, true},
		"the patch has the value":               {1, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, 4)
			var path string
			m.boot(func(tk *task.T, env Env) {
				for i := range 2 {
					l := must(openDir(tk, env, fmt.Sprint("/data/", i)).Create(tk, "a", [16]byte{1}, 0, cfg))
					sealKeyed(tk, l, "a=1", "b=1")
					sealKeyed(tk, l, "a=", "c=1")
					if i == 1 {
						// The small segment size keeps compaction from merging segments.
						l.SetConfig(Config{Compact: true, DeleteRetentionMs: 1000, SegmentBytes: 100})
						compactNow(tk, l)
						tk.Sleep(tk.Now().Add(time.Minute))
						compactNow(tk, l)
						expect("compacted", contents(tk, l), "1:b=1 3:c=1")
					}
					if i == c.damaged {
						path = layout.SegmentName(l.Path(), c.base, layout.LogSuffix)
					}
					check(l.Syncer().Flush(tk))
					check(l.Dir().Checkpoints().WriteRecoveryPoints(tk))
				}
			})
			if c.missing {
				m.d.RemoveFile(path)
			} else {
				ensure(m.d.FlipBits(path, 62, 1), "no byte 62 in %s", path)
			}
			m.boot(func(tk *task.T, env Env) {
				l, peer := loadReplica(tk, env, c.damaged), loadReplica(tk, env, 1-c.damaged)
				l.Integrity().Scrub(tk, c.base, 1<<20, new([]byte))
				ensure(len(findDamage(tk, l)) == 1, "damage %v, error %v", l.Integrity().Damage(), l.Err())
				check(l.Integrity().Repair(tk, peersOf(peer), 4))
				check(l.Integrity().Reload(tk))
				l.SetHighWatermark(4)
				got := contents(tk, l)
				ensure(got == "1:b=1 3:c=1" || got == "0:a=1 1:b=1 2:a= 3:c=1", "the repaired log has %s", got)
			})
		})
	}
}

func beginTxn(t *task.T, l *Log, pair string) {
	must(l.Append(t, 0, logtest.KeyedBatch(1, func(o *record.Options) {
		o.ProducerID = 7
		o.ProducerEpoch = 0
		o.BaseSequence = 0
		o.Transactional = true
	}, pair), Client))
}

// endTxn ends the transaction of beginTxn, and seals the segment after one more record, "d=1".
func endTxn(t *task.T, l *Log, outcome record.ControlType) {
	must(l.Append(t, 0, record.AppendEndTxnBatch(nil, 7, 0, record.EndTxnMarker{Type: outcome}, 1), Coordinator))
	sealKeyed(t, l, "d=1")
}

// The peer has the damaged offsets, with a value whose tombstone has expired here. The repair must take the tombstone too,
// and so wait until the peer has the marker of a transaction in the same range.
func TestRepairOfExpiredRecordsWaitsForAMarker(t *testing.T) {
	m := newMachine(t, 4)
	m.boot(func(tk *task.T, env Env) {
		var logs []*Log
		for i := range 2 {
			l := must(openDir(tk, env, fmt.Sprint("/data/", i)).Create(tk, "a", [16]byte{1}, 0, Config{Compact: true}))
			sealKeyed(tk, l, "a=1", "b=1")
			sealKeyed(tk, l, "a=")
			beginTxn(tk, l, "t=1")
			sealKeyed(tk, l, "c=1")
			logs = append(logs, l)
		}
		l, peer := logs[0], logs[1]
		endTxn(tk, l, record.Commit)
		l.SetConfig(Config{Compact: true, DeleteRetentionMs: 1000, SegmentBytes: 100})
		compactNow(tk, l)
		tk.Sleep(tk.Now().Add(time.Minute))
		compactNow(tk, l)
		expect("compacted", contents(tk, l), "1:b=1 3:t=1 4:c=1 6:d=1")
		check(l.Syncer().Flush(tk))
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 30, make([]byte, 40))
		ensure(len(findDamage(tk, l)) == 1, "damage %v", l.Integrity().Damage())

		err := l.Integrity().Repair(tk, peersOf(peer), 5)
		ensure(errors.Is(err, ErrNoCopy), "a repair from a peer without the marker: %v", err)
		endTxn(tk, peer, record.Commit)
		check(l.Integrity().Repair(tk, peersOf(peer), 5))
		expect("repaired", contents(tk, l), "0:a=1 1:b=1 2:a= 3:t=1 4:c=1 6:d=1")
	})
}

// The damaged replica has compacted an aborted transaction away, and so no longer lists it. The peer has the records, but not
// yet the marker.
func TestRepairBringsNoAbortedRecordBack(t *testing.T) {
	for _, expiredBelow := range []int64{0, 3} {
		m := newMachine(t, 4)
		m.boot(func(tk *task.T, env Env) {
			var logs []*Log
			for i := range 2 {
				l := must(openDir(tk, env, fmt.Sprint("/data/", i)).Create(tk, "a", [16]byte{1}, 0, Config{Compact: true, DeleteRetentionMs: 1000}))
				must(l.Append(tk, 0, logtest.KeyedBatch(1, nil, "a=1"), Client))
				beginTxn(tk, l, "b=aborted")
				sealKeyed(tk, l, "c=1")
				logs = append(logs, l)
			}
			l, peer := logs[0], logs[1]
			endTxn(tk, l, record.Abort)
			compactNow(tk, l)
			check(l.Syncer().Flush(tk))
			m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 30, make([]byte, 80))
			ensure(len(findDamage(tk, l)) == 1, "damage %v", l.Integrity().Damage())

			err := l.Integrity().Repair(tk, peersOf(peer), expiredBelow)
			ensure(errors.Is(err, ErrNoCopy) && l.Integrity().NeedsRepair(), "a repair from a peer without the marker: %v", err)

			// The peer has a marker in a diverged tail, and truncates it just after the repair has seen it.
			losing := func(t *task.T, offset int64) PeerData {
				data := peersOf(peer)[0](t, offset)
				for it := record.NewBatches(data.Batches); it.Next(); {
					if h := it.Header(); offset > 1 && h.IsControl() {
						check(peer.TruncateTo(t, 3))
					}
				}
				return data
			}
			must(peer.Append(tk, 0, record.AppendEndTxnBatch(nil, 7, 0, record.EndTxnMarker{Type: record.Abort}, 1), Coordinator))
			err = l.Integrity().Repair(tk, []Peer{losing}, expiredBelow)
			ensure(errors.Is(err, ErrNoCopy) && l.Integrity().NeedsRepair(), "a repair from a peer that loses the marker: %v", err)

			endTxn(tk, peer, record.Abort)
			check(l.Integrity().Repair(tk, peersOf(peer), expiredBelow))
			expect("repaired", contents(tk, l), "0:a=1 2:c=1 4:d=1")
		})
	}
}
