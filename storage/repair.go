package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/logview"
	"seedlog/storage/repair"
	"seedlog/storage/segment"
)

// ErrNoCopy means that no replica could supply the damaged offsets.
var ErrNoCopy = repair.ErrNoCopy

// Peer reads from another replica, which serves the request with ReadForRepair. The result is empty after a
// failure. It is valid until the next call of any Peer.
type Peer func(t *task.T, offset int64) PeerData

// PeerData is what a Peer returns.
type PeerData struct {
	Batches  []byte
	Aborted  []AbortedTxn
	LogStart int64
	// Lags is set if the replica may lack committed records. Aborted then misses the transactions whose markers it lacks.
	Lags bool
}

// ReadForRepair is like Read, but serves another replica's Repair. It returns only verified batches, which may
// be above the high watermark. It also works on a log that damage has kept from loading. An empty result means
// that the log does not have the offset.
func (ig *Integrity) ReadForRepair(t *task.T, offset int64, maxBytes int32, f *Fetched) error {
	for {
		f.Release()
		f.Aborted = f.Aborted[:0]
		if err := ig.repairable(); err != nil {
			return err
		}
		now := logView{ig.log}.Snapshot()
		err := ig.readVerified(t, &now, offset, maxBytes, f)
		if err == nil || !ig.log.overtaken(t, now.Generation) {
			return err
		}
	}
}

// readVerified is one attempt of ReadForRepair, on a snapshot of the log.
func (ig *Integrity) readVerified(t *task.T, now *logview.Snapshot, offset int64, maxBytes int32, f *Fetched) error {
	l := ig.log
	v := newReadView(l, now.Segments, now.Generation)
	v.bound = unresolved(max(now.LogEnd, now.SyncedEnd))
	f.LogStartOffset = now.LogStart
	for i := segment.Floor(v.segs, offset); i >= 0 && i < len(v.segs) && max(offset, v.segs[i].Base) < v.bound.offset; i++ {
		s := v.segs[i]
		_ = l.folder.Load(t, s) // an error is harmless: without an index, the read starts at the segment's first batch
		at, err := l.Dir().reader.Verify(t, &l.folder, s, offset, int64(maxBytes), s.Size())
		if err != nil {
			return err
		}
		if at.Size > 0 {
			if err := v.pin(t, s, at.Pos, at.Limit-at.Pos, f); err != nil {
				return err
			}
			return v.collectAborted(t, i, offset, at.Limit, f)
		}
	}
	return nil
}

// Repair fills the damaged ranges that Survey found with batches from the peers, and replaces the other batches of
// those segments that differ from an intact peer's. It repairs what it can, and returns ErrNoCopy for the rest.
//
// Replicas of a compacted partition may have removed expired tombstones and markers below expiredBelow, which is 0 for
// other partitions. Mixing replicas could then bring back a deleted key: this log may still have the old value, while
// the peer has removed the tombstone. Repair may therefore replace all records below expiredBelow with those of one peer.
func (ig *Integrity) Repair(t *task.T, peers []Peer, expiredBelow int64) error {
	if err := ig.repairer().RepairExpired(t, expiredBelow, repairPeers(peers)); err != nil {
		return err
	}
	return ig.repairer().Repair(t, repairPeers(peers), expiredBelow)
}

// RepairBelow repairs the damaged range that contains offset, but only the part below offset. It is for a log
// that diverges from the peers at offset. The next Survey finds the rest of the damage. If the peers' batches
// cannot be written in place over the damaged bytes, RepairBelow returns false and no error.
func (ig *Integrity) RepairBelow(t *task.T, offset int64, peers []Peer) (repaired bool, err error) {
	return ig.repairer().RepairBelow(t, offset, repairPeers(peers))
}

func repairPeers(peers []Peer) (out []repair.Peer) {
	for _, p := range peers {
		out = append(out, func(t *task.T, offset int64) repair.PeerData {
			got := p(t, offset)
			data := repair.PeerData{Batches: got.Batches, LogStart: got.LogStart, Lags: got.Lags}
			for _, a := range got.Aborted {
				data.Aborted = append(data.Aborted, repair.AbortedTxn(a))
			}
			return data
		})
	}
	return out
}

// DropDamaged truncates the log at the start of the damaged range that contains offset. It is for a follower
// whose log has diverged from the leader's in that range, in which case no replica has a copy to repair it
// from.
func (ig *Integrity) DropDamaged(t *task.T, offset int64) error {
	s, h := segment.HoleOf(*ig.log.segs.Load(), offset)
	switch {
	case s == nil:
		return ErrInterrupted
	case ig.Unloaded():
		return ig.truncateUnloaded(t, s, h)
	}
	return ig.log.CutDiverged(t, Divergence{Offset: h.From})
}

func (ig *Integrity) repairer() repair.Repairer {
	v := repairView{logView{ig.log}}
	return repair.New(v, v, &ig.log.folder)
}

// repairView adapts a Log for package repair. Unlike logView, it also works on a log that damage has kept from
// loading.
type repairView struct{ logView }

func (v repairView) Err() error                      { return v.l.integrity.repairable() }
func (v repairView) Fail(t *task.T, err error) error { return v.l.failed(t, err) }

func (v repairView) SyncIdle(t *task.T) error { return v.l.syncer.awaitIdle(t) }

func (v repairView) StoreRecoveryPoint(t *task.T) error {
	return v.l.Dir().checkpoints.WriteRecoveryPoints(t)
}

func (v repairView) Uncompact(t *task.T, from int64) error {
	l := v.l
	w := l.enter(t)
	defer l.gate.Leave(t)
	return w.cleanup.invalidate(t, w, from)
}

// BeforePatch must finish before the patch is written. Once the damage is gone, no start would know of the repair.
func (v repairView) BeforePatch(t *task.T, from int64, losesTail bool) error {
	l := v.l
	// A sole replica cannot fetch the lost records again, and readers may have seen their offsets.
	if losesTail && l.integrity.sole.Is && !l.Dir().WasClean() {
		if err := l.shortening.note(t); err != nil {
			return l.failed(t, err)
		}
	}

	// The patch may bring back records that compaction has removed.
	l.mu.Lock()
	l.rewrites++
	cleaned := l.cleanup.progress.CleanerOffset
	l.cleanup.progress.CleanerOffset = min(cleaned, from)
	l.mu.Unlock()
	if cleaned <= from {
		return nil
	}
	return l.Dir().checkpoints.WriteCleanerOffsets(t)
}

func (v repairView) ForgetPositions() {
	l := v.l
	l.mu.Lock()
	defer l.mu.Unlock()
	l.truncations++
	l.hw = unresolved(l.hw.offset)
	l.lso = unresolved(-1)
}

func (v repairView) Damaged(r segment.Range, bytes int64, cause error) {
	v.l.observe(Event{Kind: LogDamaged, From: r.From, Offset: r.To, Bytes: bytes, Err: cause})
}

func (v repairView) Repaired(r segment.Range, bytes int64) {
	v.l.observe(Event{Kind: LogRepaired, From: r.From, Offset: r.To, Bytes: bytes})
}
