package replica

import (
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/partition"
	"seedlog/storage"
)

// partitionCore is the state that a [Partition] shares with its parts: the log, the settings, the role and the operations that
// wait. The parts depend on the core, and the core knows none of them.
//
// A part decides from the role together with its own fields, so mu guards both.
type partitionCore struct {
	key      Key
	topic    string
	env      *brokerEnv
	log      *storage.Log
	traffic  *metrics.Traffic
	settings task.Published[config.Topic]

	// Appended lists the operations that wait for new records. Committed lists those that wait for the high
	// watermark or the synced end of the log to advance. Code that makes one of these changes must then call
	// Purgatory.Check on the list, to wake the operations. [Purgatory] has the overview.
	Appended, Committed Watchers
	bytes               task.Int64 // appended since the broker started
	announced           task.Int64 // the high watermark at the last notifyWaiters that has checked Appended

	// role serializes a follower's log writes with role changes. Leader appends do not take it; see
	// storage.LeaderEpochs.Fence.
	role task.Gate

	mu      task.Mutex
	leader  *partition.Leader      // nil unless this broker leads
	reg     partition.Registration // the partition's leader, epochs, replicas and ISR in the newest metadata
	brokers brokerStates           // the state of the replicas' brokers in the newest metadata
	closed  bool                   // the replica was removed, or the node is stopping
}

func (p *partitionCore) init(env *brokerEnv, key Key, log *storage.Log, settings *config.Topic) {
	p.key = key
	p.topic = log.Topic()
	p.env = env
	p.log = log
	p.reg = partition.Registration{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1}
	p.role.Init(env.rt, "replica.Partition.role")
	p.mu.Init(env.rt, "replica.Partition")
	p.Appended.Init(env.rt)
	p.Committed.Init(env.rt)
	p.settings.Init(env.rt, settings)
	p.traffic = env.metrics.AddReplica(p.topic, key.Partition)
}

// Key is the topic's id and the partition's index.
func (p *partitionCore) Key() Key { return p.key }

// Topic is the topic's name.
func (p *partitionCore) Topic() string { return p.topic }

// Log is the replica's log.
func (p *partitionCore) Log() *storage.Log { return p.log }

// Traffic holds the partition's counters for monitoring.
func (p *partitionCore) Traffic() *metrics.Traffic { return p.traffic }

// Settings are the topic's settings. Partitions share them, so the caller must not change them.
func (p *partitionCore) Settings() *config.Topic { return p.settings.Load() }

// BytesAppended returns a running count of appended bytes, for fetches that wait for a minimum size.
func (p *partitionCore) BytesAppended() int64 { return p.bytes.Load() }

func (p *partitionCore) String() string { return fmt.Sprintf("%s-%d", p.topic, p.key.Partition) }

// metadata returns the partition's state in the newest metadata, or nil if its topic has been deleted.
func (p *partitionCore) metadata() *meta.Partition {
	return p.env.image.Load().Partition(p.key.Topic, p.key.Partition)
}

// removals returns what the newest metadata records about the partition's DeleteRecords requests and its
// expired tombstones and transaction markers.
func (p *partitionCore) removals() meta.Removals {
	if state := p.metadata(); state != nil {
		return state.Removals
	}
	return meta.Removals{}
}

// beingAdded reports whether a reassignment is adding a replica on broker, and that replica is not in the ISR
// yet.
func (p *partitionCore) beingAdded(broker int32) bool {
	state := p.metadata()
	return state != nil && slices.Contains(state.AddingReplicas, broker) && !slices.Contains(state.ISR, broker)
}

func (p *partitionCore) minInSync() int { return int(p.Settings().MinInsyncReplicas) }

// syncsEveryAppend reports whether records must be synced before they are committed (flush.messages=1).
func (p *partitionCore) syncsEveryAppend() bool { return p.Settings().FlushMessages == 1 }

// assert fails a simulated run unless err is nil.
func (p *partitionCore) assert(invariant string, err error) {
	if err != nil {
		task.Violated(p.env.rt, invariant, "%s: %v", p, err)
	}
}

// LeaderEpoch returns the epoch in which this broker leads. currentEpoch is the epoch in the client's request,
// or -1. The errors are ErrNotLeader, storage.ErrOffline and those of partition.CheckEpoch.
func (p *partitionCore) LeaderEpoch(currentEpoch int32) (int32, error) {
	if err := p.log.Err(); err != nil {
		return -1, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leaderEpoch(currentEpoch)
}

func (p *partitionCore) leaderEpoch(currentEpoch int32) (int32, error) {
	if p.closed {
		// As in Kafka, only a deleted partition is unknown. A client must look for the leader of one that has moved away.
		if p.metadata() != nil {
			return -1, fmt.Errorf("%s: %w: the replica is closed", p, ErrNotLeader)
		}
		return -1, fmt.Errorf("%s: %w", p, ErrUnknownPartition)
	}
	if err := partition.CheckEpoch(currentEpoch, p.reg.LeaderEpoch); err != nil {
		return -1, fmt.Errorf("%s: %w", p, err)
	}
	if p.leader == nil {
		return -1, fmt.Errorf("%s: %w: broker %d leads in epoch %d", p, ErrNotLeader, p.reg.Leader, p.reg.LeaderEpoch)
	}
	return p.leader.LeaderEpoch(), nil
}

// Leads reports whether this broker still leads in the epoch, and can serve.
func (p *partitionCore) Leads(epoch int32) bool {
	if p.log.Err() != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && p.leader != nil && p.leader.LeaderEpoch() == epoch
}

// checkStillLeads returns an error unless this broker leads in the epoch of an append. The caller holds mu.
func (p *partitionCore) checkStillLeads(epoch int32) error {
	current, err := p.leaderEpoch(-1)
	if err == nil && current != epoch {
		return fmt.Errorf("%s: %w: appended in epoch %d, now leading in %d", p, ErrNotLeader, epoch, current)
	}
	return err
}

// Leader returns the leader and leader epoch in the newest metadata.
func (p *partitionCore) Leader() (id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reg.Leader, p.reg.LeaderEpoch
}

// follows reports whether this broker follows the leader of the epoch.
func (p *partitionCore) follows(epoch int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && p.leader == nil && p.reg.LeaderEpoch == epoch
}

// inISR reports whether the newest metadata has this replica in the ISR.
func (p *partitionCore) inISR() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.reg.ISR, p.env.self)
}

// InSync reports whether this broker leads and has the follower in its ISR.
func (p *partitionCore) InSync(follower int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader != nil && p.leader.InSync(follower)
}

func (p *partitionCore) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// ownEnd returns the leader's end offset for the purpose of computing the high watermark.
func (p *partitionCore) ownEnd() int64 {
	// With flush.messages=1, a committed record must survive a power failure, so the leader's unsynced records do not
	// count.
	if p.syncsEveryAppend() {
		return p.log.SyncedEnd()
	}
	return p.log.LogEndOffset()
}

// advanceHighWatermark raises a leader's high watermark if possible, and then notifies the waiters. It reports
// whether the high watermark moved. partition.Leader has the overview.
func (p *partitionCore) advanceHighWatermark() bool {
	p.mu.Lock()
	moved := p.leader != nil && p.raiseHighWatermark()
	released := p.advanceHold()
	p.mu.Unlock()

	// The waiters are notified after mu is released, because their Ready methods take it.
	if moved {
		p.notifyWaiters()
	} else if released {
		p.env.purgatory.Check(&p.Committed)
	}
	return moved
}

// raiseHighWatermark raises a leader's high watermark as far as possible. The caller holds mu.
func (p *partitionCore) raiseHighWatermark() bool {
	hw, moved := p.leader.AdvanceHighWatermark(p.ownEnd(), p.minInSync(), p.clusterView())
	if moved {
		p.log.SetHighWatermark(hw)
		if task.Checked(p.env.rt) {
			p.assert("I7", p.leader.AssertCommitted(p.minInSync()))
		}
	}
	return moved
}

// advanceHold notes the followers' progress during a hold, and reports whether writes may have been released. The
// caller holds mu.
func (p *partitionCore) advanceHold() bool {
	if p.leader == nil || !p.leader.Holds() {
		return false
	}
	view := p.clusterView()
	view.Now = p.env.rt.Now()
	return p.leader.AdvanceHold(p.ownEnd(), view)
}

// brokerStates returns the state of the replicas' brokers. The caller holds mu while it uses the result.
func (p *partitionCore) brokerStates() *brokerStates {
	p.brokers.brokers = *p.env.brokers.Load()
	return &p.brokers
}

// clusterView returns what partition.Leader needs for its decisions besides the log: the brokers' states, the
// lag limit and the time. It reads the clock only if a replica is outside the ISR.
func (p *partitionCore) clusterView() partition.ClusterView {
	view := partition.ClusterView{Brokers: p.brokerStates(), LagMax: p.env.lagMax()}
	if !p.leader.Complete() {
		view.Now = p.env.rt.Now()
	}
	return view
}

// notifyWaiters checks both watch lists. The caller must have made its change, and must not hold mu.
func (p *partitionCore) notifyWaiters() {
	// Appended comes first, so that the writes which complete below find nothing left to announce.
	hw := p.log.HighWatermark()
	p.env.purgatory.Check(&p.Appended)
	p.announced.Store(hw)
	p.env.purgatory.Check(&p.Committed)
}

// Announce makes sure that the fetch sessions know of the committed records below offset. Call it before acknowledging them.
// A session reads only the partitions that it was told of, and the task that has raised the high watermark may not have told
// it yet. The client could then get its acknowledgement, and afterwards a Fetch response without the record.
func (p *partitionCore) Announce(offset int64) {
	if p.announced.Load() < min(offset, p.log.HighWatermark()) {
		p.env.purgatory.Check(&p.Appended)
	}
}
