package quorum

// This file has the follower's writes. Package raft has the overview.

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/quorum/metadir"
	"seedlog/node/raft"
	"seedlog/storage/destroy"
	"seedlog/storage/record"
)

var errFetched = errors.New("invalid records from the quorum leader")

// appendFetched appends and syncs the records of the current Fetch response, and reports the control records
// among them to raft.Core. It validates all batches before it appends any.
func (l *raftLoop) appendFetched(t *task.T) error {
	batches, controls, err := l.checkFetched(l.fetched)
	if err != nil {
		leader := l.view.currentLeader().LeaderID
		emit(l.events, BadRecords{Leader: leader, Err: err})
		if errors.Is(err, errOtherHistory) {
			l.conflicts.divergedPeer(t, leader)
		}
		l.followUps = append(l.followUps, raft.AppendFailed{})
		return nil
	}

	base := l.log.LogEndOffset()
	if _, err := l.log.AppendFollower(t, batches); err != nil {
		return err
	}
	l.meter.Fetched.Add(l.log.LogEndOffset() - base)
	for _, c := range controls {
		if err := l.reportControl(c.offset, c.value); err != nil {
			return err
		}
	}

	// The next Fetch acknowledges these records, and the leader may commit them on its word, so they must be durable
	// first.
	return l.sync(t)
}

// controlRecord is a control record in a fetched batch.
type controlRecord struct {
	offset int64
	value  record.ControlValue
}

// checkFetched returns the complete batches at the start of b, and their control records. The offsets must
// continue the log. The epochs must not decrease or exceed the current epoch, because a later leader's records
// are safe only once the log has been compared with that leader's (KAFKA-18723).
func (l *raftLoop) checkFetched(b []byte) (batches []byte, controls []controlRecord, err error) {
	next := l.log.LogEndOffset()
	_, latest := raftLog{l.log, l.snapshots}.End()
	it := record.NewBatches(b)
	n := 0
	for it.Next() {
		head := it.Header()
		err = record.CheckCRC(it.Bytes())
		switch {
		case err != nil: // a damaged header proves nothing
		case head.BaseOffset < next && next < head.NextOffset() && n == 0:
			// Two quorums have used the same epoch. The histories do not show that if this node's side has committed nothing.
			err = fmt.Errorf("%w: this log ends at offset %d, inside its batch from %d: %w", errFetched, next, head.BaseOffset, errOtherHistory)
		case head.BaseOffset != next || head.LastOffsetDelta < 0:
			err = fmt.Errorf("%w: offset %d where %d is next", errFetched, head.BaseOffset, next)
		case head.LeaderEpoch < latest || head.LeaderEpoch > l.core.Epoch():
			err = fmt.Errorf("%w: epoch %d at offset %d, after %d and in epoch %d", errFetched, head.LeaderEpoch, next, latest, l.core.Epoch())
		}
		if err == nil && head.IsControl() {
			err = metadir.EachControl(it.Bytes(), func(offset int64, v record.ControlValue) error {
				controls = append(controls, controlRecord{offset, v})
				return nil
			})
		}
		if err != nil {
			return nil, nil, err
		}
		next = head.NextOffset()
		latest = head.LeaderEpoch
		n += len(it.Bytes())
	}
	if it.Err() != nil {
		return nil, nil, fmt.Errorf("%w: %w", errFetched, it.Err())
	}
	if n == 0 {
		return nil, nil, fmt.Errorf("%w: no whole batch in %d bytes", errFetched, len(b))
	}
	return b[:n], controls, nil
}

// truncate truncates the log where it diverges from the leader's. It fails rather than remove committed
// records, which would mean that this node or the leader has lost data.
func (l *raftLoop) truncate(t *task.T, offset int64) error {
	if err := destroy.Check(offset, l.log.LogEndOffset(), destroy.Uncommitted{Committed: l.history.end}); err != nil {
		return fmt.Errorf("%w: cannot truncate %s: %w", ErrLost, l.path, err)
	}
	emit(l.events, Truncated{From: l.log.LogEndOffset(), To: offset})
	if err := l.log.TruncateTo(t, offset); err != nil {
		return err
	}
	return l.sync(t)
}

// finishDownload installs a downloaded snapshot, or reports the failure to raft.Core. It discards the snapshot
// if the leader has changed during the download, including if this node has become the leader.
func (l *raftLoop) finishDownload(t *task.T, d *download) error {
	if l.downloader.currentTarget() != d.target || l.leads() {
		return l.downloader.discard(t, d.part)
	}
	l.downloader.setTarget(nil)
	if d.err == nil && d.target.ID.EndOffset <= l.replay.to {
		d.err = fmt.Errorf("%w: it ends at offset %d, and this node has already applied offsets below %d", errDownload, d.target.ID.EndOffset, l.replay.to)
	}
	if d.err == nil && !l.history.continuedBy(d.image.Recovery().Generation, d.target.ID) {
		d.err = fmt.Errorf("%w: %w", errDownload, errOtherHistory)
		l.conflicts.divergedPeer(t, d.target.To.ID)
	}
	if d.err != nil {
		emit(l.events, SnapshotInstalled{Offset: d.target.ID.EndOffset, Epoch: d.target.ID.Epoch, Err: d.err})
		l.followUps = append(l.followUps, raft.SnapshotFailed{ID: d.target.ID})
		return l.downloader.discard(t, d.part)
	}
	if err := l.installSnapshot(t, d); err != nil {
		return err
	}
	emit(l.events, SnapshotInstalled{Offset: d.target.ID.EndOffset, Epoch: d.target.ID.Epoch})
	voters := metadir.RaftVoters(d.snapshot.Voters)
	l.followUps = append(l.followUps, raft.SnapshotInstalled{ID: d.target.ID, Voters: voters, KRaftVersion: d.snapshot.KRaftVersion})
	return nil
}

// installSnapshot renames the snapshot into place, and then empties the log so that it starts at the
// snapshot's end offset. After a crash between these two steps, loader.alignLog completes the second.
func (l *raftLoop) installSnapshot(t *task.T, d *download) error {
	id := d.target.ID
	if err := l.deletions.save(t, id, d.image, l.replay, l.publisher); err != nil {
		return err
	}
	if err := l.disk.Rename(t, d.part, metadir.SnapshotPath(l.path, id)); err != nil {
		return err
	}
	if err := l.disk.SyncDir(t, l.path); err != nil {
		return err
	}
	if err := restartLog(t, l.log, id.EndOffset, l.history.end); err != nil {
		return err
	}
	l.log.SetHighWatermark(id.EndOffset)
	older := l.snapshots.add(id)
	image, delta := d.image.Since(l.replay.image)
	l.replay.resetTo(id, d.snapshot, image)
	l.replay.commit(id.EndOffset)
	if err := l.history.install(image.Recovery().Generation, id); err != nil {
		return err
	}
	if err := l.publish(delta); err != nil {
		return err
	}
	return l.snapshots.remove(t, older)
}
