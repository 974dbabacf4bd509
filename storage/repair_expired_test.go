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

// forgottenAbort returns a log whose first segment is damaged, and a peer that ends after that segment. The segment has an aborted batch
// of the producer 7 and a committed one of the producer 8. The log has compacted the first away, and so no longer lists its abort.
func forgottenAbort(t *task.T, m *machine, env Env) (l, peer *Log) {
	var logs []*Log
	for i := range 2 {
		l := must(openDir(t, env, fmt.Sprint("/data/", i)).Create(t, "a", [16]byte{1}, 0, Config{Compact: true, DeleteRetentionMs: 1000}))
		for id, pair := range []string{7: "b=aborted", 8: "e=committed"} {
			if pair == "" {
				continue
			}
			must(l.Append(t, 0, logtest.KeyedBatch(1, nil, fmt.Sprint("a", id, "=1")), Client))
			must(l.Append(t, 0, logtest.KeyedBatch(1, func(o *record.Options) {
				o.ProducerID = int64(id)
				o.ProducerEpoch = 0
				o.BaseSequence = 0
				o.Transactional = true
			}, pair), Client))
		}
		sealKeyed(t, l, "c=1")
		logs = append(logs, l)
	}
	l, peer = logs[0], logs[1]
	commitInNewEpoch(t, l)
	appendMarker(t, l, 1, 7, record.Abort)
	sealKeyed(t, l)
	compactNow(t, l)
	expect("aborts that the log lists", len(peersOf(l)[0](t, 0).Aborted), 0)

	check(l.Syncer().Flush(t))
	m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 30, make([]byte, 170))
	ensure(len(findDamage(t, l)) == 1, "damage %v", l.Integrity().Damage())
	return l, peer
}

// appendMarker ends a transaction with a new producer epoch, so that compaction keeps no empty batch for the producer.
func appendMarker(t *task.T, l *Log, leaderEpoch int32, producer int64, kind record.ControlType) {
	must(l.Append(t, leaderEpoch, record.AppendEndTxnBatch(nil, producer, 1, record.EndTxnMarker{Type: kind}, 1), Coordinator))
}

// commitInNewEpoch appends the offsets 5 and 6 of the history of forgottenAbort.
func commitInNewEpoch(t *task.T, l *Log) {
	must(l.Append(t, 1, logtest.KeyedBatch(1, nil, "d=1"), Client))
	appendMarker(t, l, 1, 8, record.Commit)
}

// The peer has both markers in a diverged tail. It rejoins its leader after any number of reads, and then has only the commit.
func TestRepairBringsNoAbortedRecordBack(t *testing.T) {
	for _, expiredBelow := range []int64{0, 5} {
		for readsBefore := range 45 {
			m := newMachine(t, 4)
			m.boot(func(tk *task.T, env Env) {
				l, peer := forgottenAbort(tk, m, env)
				err := l.Integrity().Repair(tk, peersOf(peer), expiredBelow)
				ensure(errors.Is(err, ErrNoCopy) && l.Integrity().NeedsRepair(), "a repair from a peer without the markers: %v", err)

				appendMarker(tk, peer, 0, 7, record.Abort)
				appendMarker(tk, peer, 0, 8, record.Commit)
				readsLeft := readsBefore
				rejoining := func(t *task.T, offset int64) PeerData {
					readsLeft--
					if readsLeft == -1 {
						check(peer.TruncateTo(t, 5))
						commitInNewEpoch(t, peer)
					}
					data := peersOf(peer)[0](t, offset)
					if it := record.NewBatches(data.Batches); offset >= 5 && it.Next() { // the search must read each marker separately
						data.Batches = it.Bytes()
					}
					return data
				}
				if err := l.Integrity().Repair(tk, []Peer{rejoining}, expiredBelow); err != nil {
					ensure(errors.Is(err, ErrNoCopy), "a repair from a peer that loses a marker: %v", err)
					appendMarker(tk, peer, 1, 7, record.Abort)
					check(l.Integrity().Repair(tk, peersOf(peer), expiredBelow))
				}
				expect("repaired", contents(tk, l), "0:a7=1 2:a8=1 3:e=committed 4:c=1 5:d=1")
			})
		}
	}
}
