package replica

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/internal/failure/stuck"
	"seedlog/node/internal/logs/repairer"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
)

// startRepairs starts the tasks that find and repair damage.
func (m *Manager) startRepairs() {
	env := repairer.Env{
		Self: m.self, BrokerEpoch: m.brokerEpoch, Replicas: m.repairables,
		Address: func(broker int32) (string, bool) { return brokerAddr(m.image.Load(), broker, m.listener) },
	}
	if m.dial != nil {
		env.Dial = func() repairer.Remote { return m.dial("repair") }
	}
	if m.tiers != nil {
		env.Store = func(r repairer.Replica) storage.Peer { return r.(repairable).remote.RepairPeer() }
	}
	r := repairer.New(m.rt, env)
	for _, d := range m.dirs {
		d.Dir.OnSuspect(r.Wake)
	}
	m.group.Go("scrubber", m.scrub)
	m.group.Go("repair", r.Run)
}

// repairable implements repairer.Replica.
type repairable struct{ *Partition }

// repairables yields the replicas that may be damaged.
func (m *Manager) repairables(yield func(repairer.Replica) bool) {
	if !slices.ContainsFunc(m.dirs, func(d Dir) bool { return d.Dir.EverSuspected() }) {
		return
	}
	for _, p := range m.Partitions() {
		if !yield(repairable{p}) {
			return
		}
	}
}

func (p repairable) Registration() partition.Registration { return p.registration() }
func (p repairable) HandOver(t *task.T)                   { p.handOver(t, storage.ErrCorrupt) }
func (p repairable) Reload(t *task.T) error               { return p.env.reload(t, p.Partition) }

func (p repairable) Repaired() {
	stuck.Resolve(p.env.events, RepairFailed{Topic: p.topic, Partition: p.key.Partition})
	p.notifyWaiters()
}

func (p repairable) Failed(err error, warn bool) {
	failed := RepairFailed{Topic: p.topic, Partition: p.key.Partition, Err: err}
	stuck.Repeat(p.env.events, failed)
	if warn {
		p.env.emit(failed)
	}
}

func (p repairable) DropDamaged(t *task.T, leaderEpoch int32, offset int64) bool {
	p.role.Enter(t)
	defer p.role.Leave(t)
	return p.follows(leaderEpoch) && p.log.DropDamaged(t, offset) == nil
}

// Repairing reports whether the replica is out of service until its log is repaired.
func (p *Partition) Repairing() bool { return p.log.Unloaded() || p.reloading.Load() > 0 }

// registration returns the partition's state in the newest metadata. p.reg is stale if the replica failed to
// become leader.
func (p *Partition) registration() partition.Registration {
	if state := p.env.image.Load().Partition(p.key.Topic, p.key.Partition); state != nil {
		return registration(state)
	}
	return partition.Registration{Leader: meta.NoLeader}
}

// reload puts a repaired log into service.
func (m *Manager) reload(t *task.T, p *Partition) error {
	m.assigning.Enter(t)
	defer m.assigning.Leave(t)
	p.reloading.Store(1)
	defer p.reloading.Store(0)
	if err := p.log.Reload(t); err != nil || p.isClosed() {
		return err
	}
	m.refetch(p, partition.Registration{Leader: meta.NoLeader}) // its fetcher has given up
	image := m.image.Load()
	m.assign(t, image, assignment{topic: image.TopicByID(p.key.Topic), index: p.key.Partition})
	m.wakeMovers()
	return nil
}

// RepairFailed reports that a damaged log could not be repaired. The broker keeps trying.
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
