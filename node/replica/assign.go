package replica

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
)

// apply brings the replicas in line with a metadata change.
func (m *Manager) MetadataChanged(t *task.T, d *meta.Delta) {
	m.assigning.Enter(t)
	defer m.assigning.Leave(t)
	m.image.Store(d.To)
	if d.From.Offset < 0 {
		m.mu.Lock()
		m.deleted = d.Deleted
		m.mu.Unlock()
	}
	var work []assignment
	for i := range d.Topics {
		topic := &d.Topics[i]
		if topic.New == nil {
			m.deleteTopic(t, topic.Old)
			continue
		}
		for _, index := range topic.Changed() {
			// A replica in the first image is never fresh: its log may be in an offline directory.
			before := topic.Old.Partition(index)
			fresh := d.From.Offset >= 0 && (before == nil || !slices.Contains(before.Replicas, m.self))
			work = append(work, assignment{topic: topic.New, index: index, fresh: fresh, atStart: d.From.Offset < 0})
		}
	}
	m.raiseMinISR(d)
	m.assignAll(t, d.To, append(m.postpone(work), m.postponedLeaders(d)...))
	if d.From.Offset < 0 {
		m.strayUnclaimed(t)
		m.dropFutures(t)
	}
	m.wakeMovers()
	m.configsChanged(t, d)
	if len(d.Brokers) > 0 {
		m.brokersChanged()
	}
	if len(d.Configs) > 0 {
		m.cleaner.Reconfigured()
	}
	if m.registered(d.To) {
		m.settingsCurrent.Store(1)
	}
	if m.tiers != nil {
		m.tiers.MetadataChanged(d)
	}
}

// brokersChanged wakes the fetchers and delayed operations that wait for another broker to become reachable or
// to be fenced.
func (m *Manager) brokersChanged() {
	m.wakeFetchers()
	for _, p := range m.Partitions() {
		if !p.advanceHighWatermark() { // fenced brokers no longer hold the watermarks back
			m.purgatory.Check(&p.Committed)
		}
	}
}

// registered reports whether the metadata shows this run of the broker.
func (m *Manager) registered(image *meta.Image) bool {
	b := image.Broker(m.self)
	return m.incarnation == meta.UUID{} || b != nil && b.IncarnationID == m.incarnation
}

// postponedLeaders returns the partitions that waited for this broker's registration before leading, if d
// contains that registration. It omits partitions that d changes, which are assigned anyway.
func (m *Manager) postponedLeaders(d *meta.Delta) (work []assignment) {
	if m.registered(d.From) || !m.registered(d.To) {
		return nil
	}
	for topic := range d.To.Topics() {
		for i, p := range topic.Partitions {
			if p.Leader == m.self && d.From.Partition(topic.ID, int32(i)) == p {
				work = append(work, assignment{topic: topic, index: int32(i)})
			}
		}
	}
	return work
}

// assignment is a partition whose metadata changed.
type assignment struct {
	topic *meta.Topic
	index int32
	fresh bool // the change added the replica, so any log in an offline directory is obsolete
	// atStart is set for the first metadata image after the broker starts.
	atStart bool
}

// Assigning a partition waits for the disk, so large changes are spread over several tasks.
const (
	assignTasks = 8
	assignAlone = 4 // up to this many are assigned by the calling task
)

func (m *Manager) assignAll(t *task.T, image *meta.Image, work []assignment) {
	defer m.forgetStrayStarts(t)
	defer m.unlistRemoved()
	if len(work) <= task.Knob(m.rt, "assign-alone", 1, assignAlone) {
		for _, a := range work {
			m.assign(t, image, a)
		}
		return
	}
	group := task.NewGroup(m.rt, "assign")
	var taken task.Int64
	for range min(assignTasks, len(work)) {
		group.Go("assign", func(t *task.T) {
			for i := taken.Add(1) - 1; i < int64(len(work)); i = taken.Add(1) - 1 {
				m.assign(t, image, work[i])
			}
		})
	}
	group.Wait(t)
}

// assign creates or removes one replica, or changes its role, to match the metadata.
func (m *Manager) assign(t *task.T, image *meta.Image, a assignment) {
	topic, index := a.topic, a.index
	k := Key{topic.ID, index}
	state := topic.Partitions[index]
	at := slices.Index(state.Replicas, m.self)
	if at < 0 {
		m.remove(t, k)
		return
	}
	p, err := m.host(t, image, a, state, at)
	if err == nil {
		err = p.applyRole(t, state, m.registered(image))
	}
	if err == nil {
		m.refetch(p, registration(state))
		m.noteLeader(k, state)
	}
	if err != nil && !errors.Is(err, storage.ErrClosed) {
		m.mu.Lock()
		reported := isDeferred(err) && isDeferred(m.failed[k]) || errors.Is(m.failed[k], errMissing) && errors.Is(err, errMissing)
		if m.partitions.Get(k) == nil {
			m.failed[k] = err
		}
		m.mu.Unlock()
		switch {
		case reported:
		case errors.Is(err, errMissing):
			if m.expectsRecords(state) { // otherwise it may have been assigned while this broker was down
				m.emit(replicaMissing{topic.Name, index})
			}
		default:
			m.emit(event.PartitionFailed{Topic: topic.Name, Partition: index, Err: err})
		}
	}
}

// applyRole makes the replica a leader or a follower. An unregistered broker never leads.
func (p *Partition) applyRole(t *task.T, state *meta.Partition, registered bool) error {
	p.mu.Lock()
	p.brokers.state = state
	p.mu.Unlock()
	if p.replaced.Load() == 1 && !p.replacesLost(state) {
		p.replaced.Store(0)
	}
	if p.remote != nil && p.awaitsRemote(t, registration(state), state.Leader == p.env.self && registered) {
		return nil
	}
	reg := registration(state)
	if state.Leader != p.env.self || !registered {
		p.follow(t, reg)
		return nil
	}
	return p.lead(t, reg)
}

func registration(state *meta.Partition) partition.Registration {
	reg := partition.Registration{
		Leader: state.Leader, LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
		Replicas: state.Replicas, ISR: state.ISR, Recovering: state.LeaderRecoveryState == 1,
	}
	if len(state.ELR) == 0 {
		reg.Adding = len(state.AddingReplicas)
	}
	return reg
}
