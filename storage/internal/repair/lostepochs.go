package repair

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
)

// errEpochsLost comes with ErrNoCopy if a peer may have the offsets, but nothing shows that they are this log's.
var errEpochsLost = errors.New("leader-epoch-checkpoint is lost too, and no copy has the leader epoch of the next local batch; " +
	"put either file back, or stop the broker and move the partition's folder away, which gives up the records that only this replica has")

// peersByNextBatch stands in for the leader epoch cache of a log that has lost it together with a segment. It
// returns the peers that have the epoch of the next local batch at or just before that batch, and so the same
// history below it.
func (r Repairer) peersByNextBatch(t *task.T, h segment.Hole, peers []Peer) (agreeing []Peer) {
	offset, leaderEpoch := r.firstBatchFrom(t, h.To)
	for _, peer := range peers {
		has := func(offset int64) bool {
			b, err := segment.ParseBatch(peer(t, offset).Batches)
			return err == nil && b.LastOffset() >= offset && b.LeaderEpoch == leaderEpoch
		}
		if leaderEpoch != epoch.None && (has(offset-1) || has(offset)) {
			agreeing = append(agreeing, func(t *task.T, offset int64) PeerData {
				data := peer(t, offset)
				data.sameHistory = true
				return data
			})
		}
	}
	return agreeing
}

// firstBatchFrom describes the first batch of the segments from a base offset on. The epoch is None if there is none.
func (r Repairer) firstBatchFrom(t *task.T, base int64) (offset int64, leaderEpoch int32) {
	leaderEpoch = epoch.None
	for _, s := range r.folder.Segments() {
		if s.Base < base || s.Size() == 0 {
			continue
		}
		_ = s.Walk(t, 0, s.Size(), segment.LookupChunk, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			if _, err := sc.Verified(t, b); err == nil && b.BaseOffset >= s.Base && s.Fits(b.LastOffset()) {
				offset, leaderEpoch = b.BaseOffset, b.LeaderEpoch
			}
			return false, nil
		})
		break
	}
	return offset, leaderEpoch
}
