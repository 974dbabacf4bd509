package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
)

const (
	// The pause after a failed repair doubles from repairPauseMin to repairPauseMax.
	repairPauseMin = 100 * time.Millisecond
	repairPauseMax = 10 * time.Second
	// repairWarnInterval is the least time between two RepairFailed events of a partition.
	repairWarnInterval = 10 * time.Minute
	repairTimeout      = 5 * time.Second
	repairFetchBytes   = 1 << 20
)

// repairer repairs the damaged logs of a broker, one at a time.
type repairer struct {
	m      *Manager
	due    task.Signal
	remote Remote // nil between attempts
}

// repairState is the progress of one partition's repair. Only the repairer's task uses it.
type repairState struct {
	pause             time.Duration
	retryAt, warnFrom clock.Instant
}

func (r *repairer) start(m *Manager) {
	r.m = m
	r.due.Init(m.rt, "replica.repairer")
	for _, d := range m.dirs {
		d.Dir.OnSuspect(r.due.Raise)
	}
	m.group.Go("scrubber", m.scrub)
	m.group.Go("repair", r.run)
}

func (r *repairer) run(t *task.T) {
	for !t.Stopping() {
		seen, next := r.due.Generation(), t.Now().Add(time.Second) // unloaded logs come without a signal
		for _, p := range r.m.Partitions() {
			if !p.log.NeedsRepair() || t.Stopping() {
				continue
			}
			if t.Now() >= p.repairs.retryAt {
				r.attempt(t, p)
			}
			next = min(next, p.repairs.retryAt)
		}
		r.due.Wait(t, seen, next)
	}
}

// Repairing reports whether the replica is out of service until its log is repaired.
func (p *Partition) Repairing() bool { return p.log.Unloaded() || p.reloading.Load() > 0 }

// attempt tries one repair and schedules the next.
func (r *repairer) attempt(t *task.T, p *Partition) {
	s, began := &p.repairs, t.Now()
	err := r.repair(t, p)
	if r.remote != nil {
		r.remote.Close()
		r.remote = nil
	}
	now := t.Now()
	if err == nil {
		*s = repairState{retryAt: now.Add(repairPauseMin)}
		p.check()
		return
	}
	s.pause = min(max(2*s.pause, repairPauseMin), repairPauseMax)
	s.retryAt = now.Add(s.pause + now.Sub(began))
	alone := len(p.registration().Replicas) < 2
	if (alone || s.pause == repairPauseMax) && now >= s.warnFrom && !errors.Is(err, storage.ErrInterrupted) {
		s.warnFrom = now.Add(repairWarnInterval)
		if errors.Is(err, storage.ErrNoCopy) {
			err = fmt.Errorf("%w; to give them up, stop the node and run: seedlog log repair %s", err, p.log.Path())
		}
		r.m.emit(RepairFailed{Topic: p.topic, Partition: p.key.Partition, Err: err})
	}
}

// registration is the partition in the newest metadata. A replica that could not lead has no other.
func (p *Partition) registration() partition.Registration {
	if state := p.m.image.Load().Partition(p.key.Topic, p.key.Partition); state != nil {
		return registration(state)
	}
	return partition.Registration{Leader: meta.NoLeader}
}

func (r *repairer) repair(t *task.T, p *Partition) error {
	if err := p.log.Survey(t); err != nil {
		return err
	}
	if len(p.log.Damage()) > 0 {
		p.handOver(t, storage.ErrCorrupt)
	}
	var peers []storage.Peer
	for _, id := range p.registration().Replicas {
		if id != r.m.self {
			peers = append(peers, r.peer(p, id))
		}
	}
	err := p.log.Repair(t, peers)
	if errors.Is(err, storage.ErrNoCopy) && r.dropDiverged(t, p, peers) {
		err = nil
	}
	if err != nil || !p.log.Unloaded() {
		return err
	}
	return r.m.reload(t, p)
}

// reload puts a repaired log into service.
func (m *Manager) reload(t *task.T, p *Partition) error {
	m.assigning.Enter(t)
	defer m.assigning.Leave(t)
	p.reloading.Store(1)
	defer p.reloading.Store(0)
	if err := p.log.Reload(t); err != nil || p.isGone() {
		return err
	}
	m.refetch(p, partition.Registration{Leader: meta.NoLeader}) // its fetcher has given up
	image := m.image.Load()
	m.assign(t, image, assignment{topic: image.TopicByID(p.key.Topic), index: p.key.Partition})
	m.wakeMovers()
	return nil
}

// ask sends a request to a broker. It returns nil if there is no response.
func (r *repairer) ask(t *task.T, broker int32, req kmsg.Request) kmsg.Response {
	addr, ok := brokerAddr(r.m.image.Load(), broker, r.m.listener)
	if !ok || r.m.dial == nil || t.Stopping() {
		return nil
	}
	if r.remote == nil {
		r.remote = r.m.dial("repair")
	}
	resp, err := r.remote.Do(t, addr, req, t.Now().Add(repairTimeout))
	if err != nil {
		return nil
	}
	return resp
}

// peer reads from the partition's replica on a broker, until that fails to respond.
func (r *repairer) peer(p *Partition, broker int32) storage.Peer {
	reachable := true
	return func(t *task.T, offset int64) (data storage.PeerData) {
		if !reachable {
			return data
		}
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch = p.key.Partition, partition.RepairEpoch
		part.FetchOffset, part.PartitionMaxBytes = offset, repairFetchBytes
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.ReplicaState.ID, req.ReplicaState.Epoch = fetchVersion, r.m.self, r.m.brokerEpoch()
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: p.key.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, _ := r.ask(t, broker, req).(*kmsg.FetchResponse)
		if reachable = resp != nil && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1; !reachable {
			return data
		}
		got := &resp.Topics[0].Partitions[0]
		data.Batches = got.RecordBatches
		for _, a := range got.AbortedTransactions {
			data.Aborted = append(data.Aborted, storage.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
		}
		if broker == p.registration().Leader { // only the leader says what is deleted
			data.LogStart = got.LogStartOffset
		}
		return data
	}
}

// dropDiverged truncates a follower at its first damage if the leader's log has diverged there, and
// reports whether it did. Damaged records below the divergence may be committed, so it repairs those
// and leaves the rest to the next attempt.
func (r *repairer) dropDiverged(t *task.T, p *Partition, peers []storage.Peer) bool {
	reg, damage := p.registration(), p.log.Damage()
	if len(damage) == 0 || reg.Leader == r.m.self {
		return false
	}
	first := damage[0]
	common, ok := r.commonEnd(t, p, reg, first)
	if !ok || common == first.To {
		return false
	}
	if common > first.From {
		// What a peer has in another form is fetched again, once the replica has left the ISR.
		if repaired, err := p.log.RepairBelow(t, common, peers); repaired || err != nil || slices.Contains(reg.ISR, r.m.self) {
			return false
		}
	}
	p.role.Enter(t)
	defer p.role.Leave(t)
	return p.follows(reg.LeaderEpoch) && p.log.DropDamaged(t, first.To-1) == nil
}

// commonEnd asks the leader up to which offset of the damage both logs have the same history.
func (r *repairer) commonEnd(t *task.T, p *Partition, reg partition.Registration, d storage.Damage) (end int64, ok bool) {
	for end = d.To; end > d.From; {
		epoch := p.log.EpochAt(end - 1)
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.Version, req.ReplicaID = 4, r.m.self
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.key.Partition, CurrentLeaderEpoch: reg.LeaderEpoch, LeaderEpoch: epoch},
		}}}
		resp, _ := r.ask(t, reg.Leader, req).(*kmsg.OffsetForLeaderEpochResponse)
		if resp == nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return 0, false
		}
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != 0 || got.EndOffset < 0 {
			return 0, false
		}
		if got.LeaderEpoch >= epoch {
			return min(end, got.EndOffset), true
		}
		_, own := p.log.EndOffsetForEpoch(got.LeaderEpoch)
		end = min(end-1, own, got.EndOffset)
	}
	return end, true
}

// RepairFailed says that a damaged log could not be repaired. The broker keeps trying.
type RepairFailed struct {
	Topic     string
	Partition int32
	Err       error
}

func (RepairFailed) Name() string       { return "repair-failed" }
func (RepairFailed) Level() event.Level { return event.Error }
func (e RepairFailed) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Err(e.Err)
}
