package replica

// This file applies a leader's responses to a follower's log. partition.AfterAnswer has the overview.

import (
	"errors"
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/health/stuck"
	"seedlog/node/metrics"
	"seedlog/node/partition"
	"seedlog/storage"
	"seedlog/storage/destroy"
	"seedlog/storage/record"
)

// errStaleFetch means that the partition's role or log changed after the request was built, so the response
// must be dropped.
var errStaleFetch = errors.New("the replica's role or log changed during the fetch")

// replicaEpochs adapts a log to the partition.EpochCache interface.
type replicaEpochs struct{ log *storage.Log }

func (e replicaEpochs) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return e.log.Epochs().ReplicaEnd(epoch)
}

// position is the point in its log from which a follower fetches.
type position struct {
	offset    int64
	lastEpoch int32 // the leader epoch of the record before offset, or -1
	logStart  int64
}

func (a position) sameEnd(b position) bool { return a.offset == b.offset && a.lastEpoch == b.lastEpoch }

// follower applies a leader's responses to a replica's log: it appends, truncates, and adopts the log start and the high
// watermark. Its state outlasts leader epochs and fetchers. A [followedPartition] has what belongs to one of each.
type follower struct {
	core        *partitionCore
	env         *brokerEnv
	log         *storage.Log
	commits     *groupCommit
	replacement *replacement
	removals    *Removals

	lastTruncation truncation         // guarded by core.role
	leaderHW       task.Int64         // the high watermark in the leader's last response
	followed       *followedPartition // the newest entry of this follower in a fetcher, or nil; guarded by fetcherPool.mu
	readers        followerReaders
}

// position returns the position of the follower's next fetch, or errStaleFetch if it does not follow in the
// given leader epoch. With flush.messages=1 it syncs the log first, because the leader may commit all records
// below the fetch offset.
func (f *follower) position(t *task.T, epoch int32) (position, error) {
	if !f.core.follows(epoch) {
		return position{}, errStaleFetch
	}

	o := f.log.Offsets()
	if f.core.syncsEveryAppend() && o.SyncedEnd < o.LogEnd {
		if err := f.commits.syncTo(t, o.LogEnd); err != nil {
			return position{}, err
		}
		o = f.log.Offsets()
		if o.SyncedEnd < o.LogEnd {
			return position{}, errStaleFetch
		}
	}

	if err := f.log.Err(); err != nil {
		return position{}, err
	}

	// Every fetch takes the last epoch from the log, also after a response without batches. A fetch without that epoch
	// would skip the leader's comparison of epochs.
	return position{offset: o.LogEnd, lastEpoch: o.LatestEpoch, logStart: o.LogStart}, nil
}

// giveBack removes the empty batches with which an offline repair has ended the log, so that the follower fetches those offsets
// again. The fetcher must not send a position before it has succeeded, because a log that ends where the leader's does joins the ISR
// at once.
func (f *follower) giveBack(t *task.T, epoch int32) error {
	if !f.log.Shortening().MustGiveBack() {
		return nil
	}

	// Partition.follow holds the role gate until the last append of an earlier leadership has ended.
	f.core.role.Enter(t)
	defer f.core.role.Leave(t)
	if !f.core.follows(epoch) {
		return errStaleFetch
	}
	return f.log.Shortening().GiveBack(t)
}

// mustSync reports whether position would have to sync the log.
func (f *follower) mustSync() bool {
	return f.core.syncsEveryAppend() && f.log.SyncedEnd() < f.log.LogEndOffset()
}

// applyResponse applies the leader's response to a fetch from the given position. It holds core.role, so records
// fetched in one epoch are never appended in another. Any error is errStaleFetch or comes from the log.
func (f *follower) applyResponse(t *task.T, epoch int32, asked position, a partition.Answer, batches []byte) (partition.Step, error) {
	f.core.role.Enter(t)
	defer f.core.role.Leave(t)

	local, err := f.stateIfUnchanged(epoch, asked)
	if err != nil {
		return 0, err
	}

	defer f.env.purgatory.Check(&f.core.Appended) // wakes consumers that fetch from this follower

	// The response's high watermark is adopted only in appendFetched. Before the log is known to match the leader's, it
	// could let consumers read records that are about to be truncated.
	a.LeaderEpoch = epoch
	d := partition.AfterAnswer(local, a, replicaEpochs{f.log})
	switch d.Step {
	case partition.Append:
		defer f.env.diskCalls.Begin(t).End() // a truncation is not timed, because it may load the whole producer state
		return f.appendFetched(t, epoch, local, a, batches)
	case partition.Truncate, partition.RestartAt:
		if err := f.truncateDiverged(t, d); err != nil {
			return 0, err
		}
		f.env.emit(LogDiverged{Topic: f.core.topic, Partition: f.core.key.Partition, LeaderEpoch: epoch,
			DivergeEpoch: a.DivergeEpoch, DivergeEnd: a.DivergeEnd, From: local.LogEnd, To: f.log.LogEndOffset()})
		return partition.AskAgain, nil
	}
	return d.Step, nil
}

// truncateDiverged carries out a decision to truncate or restart the log.
func (f *follower) truncateDiverged(t *task.T, d partition.Decision) error {
	divergence := storage.Divergence{Offset: d.Offset, Restart: d.Step == partition.RestartAt}
	if state := f.core.metadata(); state != nil {
		// A last leader that another replica has replaced may alone have records that it acknowledged with acks=1. They
		// are above its high watermark, so only the epoch of that takeover makes the log set them aside.
		divergence.UncleanEpoch = max(state.UncleanEpoch, state.TakeoverEpoch)
	}

	_, epoch := f.core.Leader()
	this := truncation{d, epoch}
	if d.Step == partition.Truncate && d.Offset < f.log.HighWatermark() && this == f.lastTruncation {
		// Fail rather than repeat the truncation. Each repetition would save another copy of the removed records for
		// the operator.
		return fmt.Errorf(
			"%w: the leader sends records from offset %d on, and then denies them; stop it, remove the partition's leader-epoch-checkpoint and start it",
			storage.ErrCorrupt, d.Offset)
	}

	err := f.log.CutDiverged(t, divergence)
	if err == nil {
		f.lastTruncation = this
	}
	return err
}

// truncation records how a follower truncated or restarted its log, and in which leader epoch.
type truncation struct {
	partition.Decision
	leaderEpoch int32
}

// stateIfUnchanged returns the log's offsets, or errStaleFetch if the role or the log end has changed since
// the request. It compares the last epoch too: while the replica moves between fetchers, the other may
// have truncated the log and refilled it to the same length.
func (f *follower) stateIfUnchanged(epoch int32, asked position) (partition.Replica, error) {
	// An earlier leader's response may hold records that the current leader lacks, or truncate records that it has
	// committed since. The log end does not show that the leader has changed.
	if !f.core.follows(epoch) {
		return partition.Replica{}, errStaleFetch
	}

	o := f.log.Offsets()
	if o.LogEnd != asked.offset || o.LatestEpoch != asked.lastEpoch {
		return partition.Replica{}, errStaleFetch
	}
	return partition.Replica{LogStart: o.LogStart, LogEnd: o.LogEnd, HighWatermark: o.HighWatermark, LastEpoch: o.LatestEpoch}, nil
}

func (f *follower) appendFetched(t *task.T, epoch int32, local partition.Replica, a partition.Answer, batches []byte) (partition.Step, error) {
	start := destroy.RecordedStart{Offset: a.LogStart}
	if len(batches) > 0 {
		if err := f.admitFetched(t, len(batches)); err != nil {
			stuck.Repeat(f.env.events, f.refusal(0, err))
			return partition.RetryLater, f.log.Cleanup().AdoptLogStart(t, start)
		}
		info, err := f.log.AppendFetched(t, epoch, batches)
		if errors.Is(err, storage.ErrUnexpectedOffset) {
			info, err = f.appendUnaligned(t, epoch, local, a.LogStart, batches, err)
		}
		switch {
		case errors.Is(err, storage.ErrOffline), errors.Is(err, storage.ErrClosed):
			return 0, err
		case errors.Is(err, storage.ErrFull): // adopting the leader's log start may free space
			stuck.Repeat(f.env.events, f.refusal(0, err))
			return partition.RetryLater, f.log.Cleanup().AdoptLogStart(t, start)
		case err != nil: // the batches are invalid, or do not continue the log
			f.env.emit(FetchRefused{Topic: f.core.topic, Partition: f.core.key.Partition, Err: err})
			return partition.RetryLater, nil
		case info.Batches > 0:
			f.core.bytes.Add(int64(len(batches)))
			local.LogEnd = info.LastOffset + 1
			f.core.traffic.Add(metrics.ReplicationBytesIn, int64(len(batches)))
			if f.core.beingAdded(f.env.self) {
				f.core.traffic.Add(metrics.ReassignmentBytesIn, int64(len(batches)))
			}
		}
	}

	// Move the log start first, so that raising the high watermark never exposes deleted records.
	if a.LogStart > f.log.LogStartOffset() {
		if err := f.log.Cleanup().AdoptLogStart(t, start); err != nil {
			return 0, err
		}
	}

	if len(batches) > 0 || local.LogEnd >= a.HighWatermark {
		f.replacement.fetchedFromLeader()
	}

	// Another replica has had the records that a repair has given up here, or has left a gap itself.
	if local.LogEnd >= a.HighWatermark {
		if err := f.log.Shortening().Forget(t); err != nil {
			return 0, err
		}
	}
	f.leaderHW.Store(a.HighWatermark)
	if hw := partition.FollowerHighWatermark(local, a.HighWatermark); hw > local.HighWatermark {
		f.readers.committed(f.env.rt)
		f.log.SetHighWatermark(hw)
	}
	return partition.Append, nil
}

// admitFetched returns storage.ErrFull if a reassignment is adding the replica and n more bytes would take
// disk space that producers need. All other followers are allowed to use that space.
func (f *follower) admitFetched(t *task.T, n int) error {
	if !f.core.beingAdded(f.env.self) {
		return nil
	}
	return f.log.Dir().AdmitCopy(t, int64(n))
}

// appendUnaligned handles batches whose append failed because they do not begin at the log end. If
// partition.AfterOffsetMismatch allows, it empties the log, restarts it at a new offset and appends them. Otherwise it
// returns its last argument, the error of the failed append.
func (f *follower) appendUnaligned(t *task.T, epoch int32, local partition.Replica, leaderStart int64, batches []byte, why error) (storage.AppendInfo, error) {
	h, err := record.ParseHeader(batches)
	if err != nil {
		return storage.AppendInfo{}, why
	}
	d := partition.AfterOffsetMismatch(local, leaderStart, h.BaseOffset, h.LastOffset())
	if d.Step != partition.RestartAt {
		return storage.AppendInfo{}, why
	}
	if err := destroy.Check(local.LogStart, local.LogEnd, destroy.RecordedStart{Offset: leaderStart}); err != nil {
		return storage.AppendInfo{}, err
	}
	if err := f.log.TruncateFullyAt(t, d.Offset); err != nil {
		return storage.AppendInfo{}, err
	}
	f.env.emit(LogRestarted{Topic: f.core.topic, Partition: f.core.key.Partition, From: local.LogEnd, To: d.Offset, Step: d.Step})
	return f.log.AppendFetched(t, epoch, batches)
}

// applyLeaderOffsets truncates or restarts the log after OFFSET_OUT_OF_RANGE, given the leader's log start and
// end.
func (f *follower) applyLeaderOffsets(t *task.T, epoch int32, asked position, leaderStart, leaderEnd int64) (partition.Step, error) {
	f.core.role.Enter(t)
	defer f.core.role.Leave(t)

	local, err := f.stateIfUnchanged(epoch, asked)
	if err != nil {
		return 0, err
	}

	defer f.env.purgatory.Check(&f.core.Appended)
	d := partition.AfterOffsets(local, leaderStart, leaderEnd)
	if d.Step != partition.RestartAt && d.Step != partition.Truncate {
		return d.Step, nil
	}

	if err := f.truncateDiverged(t, d); err != nil {
		return 0, err
	}
	f.env.emit(LogRestarted{Topic: f.core.topic, Partition: f.core.key.Partition, From: asked.offset, To: f.log.LogEndOffset(), Step: d.Step})
	return partition.AskAgain, nil
}

// behind reports whether the log ends below the leader's last known high watermark.
func (f *follower) behind() bool { return f.log.LogEndOffset() < f.leaderHW.Load() }

// mayServe reports whether consumers may read from the follower. They must neither get deleted records, nor skip offsets that an
// offline repair has given up here, and that another replica may still have.
func (f *follower) mayServe() bool {
	return !f.missesDeletion() && !f.log.Shortening().MustGiveBack()
}

// missesDeletion reports whether a follower still holds records that DeleteRecords removed, and has not
// fetched since the broker started.
func (f *follower) missesDeletion() bool {
	return f.leaderHW.Load() == 0 && f.removals.deletedBelow() > f.log.LogStartOffset()
}

func (f *follower) refusal(code int16, err error) FetchRefused {
	return FetchRefused{Topic: f.core.topic, Partition: f.core.key.Partition, Code: code, Err: err}
}

// Serves returns the leader epoch if a consumer may read from this replica. If anyReplica is true, a follower
// serves too, up to its own high watermark (KIP-392). The errors are those of [Partition.LeaderEpoch].
func (p *Partition) Serves(currentEpoch int32, anyReplica bool) (epoch int32, leads bool, err error) {
	if err := p.log.Err(); err != nil {
		return -1, false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// A replica serves as a follower only if it knows that it is not elected. Otherwise clients may take it for the leader.
	// They would see an old high watermark, or reset their offsets after OFFSET_OUT_OF_RANGE.
	notElected := p.reg.LeaderEpoch >= 0 && p.reg.Leader != p.env.self
	follows := p.leader == nil && !p.closed && notElected
	if follows && anyReplica && p.follower.mayServe() {
		if err := partition.CheckEpoch(currentEpoch, p.reg.LeaderEpoch); err != nil {
			return -1, false, fmt.Errorf("%s: %w", p, err)
		}
		return p.reg.LeaderEpoch, false, nil
	}
	epoch, err = p.leaderEpoch(currentEpoch)
	return epoch, true, err
}

// ServesStill reports whether the epoch and role that Serves returned are still current.
func (p *Partition) ServesStill(epoch int32, leads bool) bool {
	if p.log.Err() != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && (p.leader != nil) == leads && p.reg.LeaderEpoch == epoch
}

// CommittedElsewhere reports whether the leader has committed up to the offset, but this follower has not
// fetched it yet.
func (p *Partition) CommittedElsewhere(offset int64) bool {
	return offset >= p.log.LogEndOffset() && offset <= p.follower.leaderHW.Load()
}

// readersPatience is how long a follower's committed records may stay unread before it takes its consumers to be gone.
const readersPatience = task.Timeout(time.Minute)

// followerReaders tracks whether consumers read from a follower (KIP-392). They can read only up to its high watermark,
// so such a follower asks the leader to respond as soon as that moves. This costs a further Fetch request for each
// write in a quiet cluster, which is why other followers wait for the next records instead (KAFKA-9731).
//
// A consumer's fetch session skips idle partitions, so the time since the last read says nothing. The readers are gone
// only if new records stay unread.
type followerReaders struct {
	// unreadSince is noReaders, allRead, or the clock.Instant of the first commit after the last read.
	unreadSince task.Int64
}

const (
	noReaders = 0
	allRead   = -1
)

// read records a consumer's read. It reports whether there were no readers before.
func (r *followerReaders) read() (first bool) {
	before := r.unreadSince.Load()
	if before != allRead {
		r.unreadSince.Store(allRead)
	}
	return before == noReaders
}

// committed records that the follower's high watermark is about to move.
func (r *followerReaders) committed(rt task.Runtime) {
	switch since := r.unreadSince.Load(); {
	case since == noReaders:
	case since == allRead:
		r.unreadSince.CompareAndSwap(since, max(int64(rt.Now()), 1))
	case rt.Now().Sub(clock.Instant(since)) > readersPatience.In(rt):
		r.unreadSince.CompareAndSwap(since, noReaders)
	}
}

func (r *followerReaders) any() bool { return r.unreadSince.Load() != noReaders }

// ReadAtFollower records that a consumer reads from p, which is a follower.
func (m *Manager) ReadAtFollower(p *Partition) {
	if p.follower.readers.read() {
		m.fetchers.reexamine(p)
	}
}
