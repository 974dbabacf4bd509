package replica

import (
	"errors"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/internal/rpc/logreport"
	"seedlog/node/meta"
	"seedlog/storage"
	"seedlog/storage/destroy"
)

// errMissing marks a replica whose folder or last segments are gone, but which the controller could still
// elect. The replica gets a log once the metadata records the loss.
var errMissing = errors.New("the partition's folder or its last segments are missing")

// replicaMissing reports that a partition's folder or last segments are missing. They are copied from
// the other replicas, if there are any.
type replicaMissing struct {
	topic     string
	partition int32
}

func (replicaMissing) Name() string       { return "replica-missing" }
func (replicaMissing) Level() event.Level { return event.Warn }
func (e replicaMissing) Fields(f *event.Fields) {
	f.Str("topic", e.topic)
	f.Int("partition", int64(e.partition))
}

// checkMissing returns errMissing if an empty log could be mistaken for the replica that this broker had
// before it started. That includes an out-of-sync replica with an assigned directory, which an unclean
// election could choose. For a sole replica it only emits a warning.
func (m *Manager) checkMissing(a assignment, state *meta.Partition) error {
	if a.atStart && len(state.Replicas) == 1 {
		m.emit(replicaMissing{a.topic.Name, a.index})
	}
	m.mu.Lock()
	missing := a.atStart || errors.Is(m.failed[Key{a.topic.ID, a.index}], errMissing)
	m.mu.Unlock()
	dir, known := state.Dir(m.self)
	mayHaveExisted := m.expectsRecords(state) || known && !meta.ReservedUUID(dir)
	if missing && mayHaveExisted && m.placed != nil && len(state.Replicas) > 1 && !m.assignedDirLost(state) {
		return errMissing
	}
	return nil
}

// expectsRecords reports whether the controller expects this broker's replica to have committed records.
func (m *Manager) expectsRecords(state *meta.Partition) bool {
	return slices.Contains(state.ISR, m.self) || slices.Contains(state.ELR, m.self) || slices.Contains(state.LastKnownELR, m.self)
}

// checkShortened is checkMissing for a log that has lost durable records. After a clean stop it would
// still be eligible, and the other replicas would truncate to it.
func (m *Manager) checkShortened(t *task.T, a assignment, state *meta.Partition, log *storage.Log) error {
	if !log.LostTail() {
		return nil
	}
	if err := m.checkMissing(a, state); err != nil {
		return err
	}
	_ = log.AcceptLostTail(t) // a failure takes the directory offline, or the next checkpoint makes up for it
	return nil
}

// withhold keeps a log that must not be served for the next claim.
func (m *Manager) withhold(k Key, log *storage.Log) {
	m.mu.Lock()
	m.withheld[k] = log
	m.mu.Unlock()
}

// dropWithheld deletes the log that withhold kept, if there is one.
func (m *Manager) dropWithheld(t *task.T, k Key, why destroy.Reason) {
	m.mu.Lock()
	log := m.withheld[k]
	delete(m.withheld, k)
	m.mu.Unlock()
	if log == nil {
		return
	}
	if err := deleteLog(t, log, why); err != nil {
		m.emit(event.PartitionFailed{Topic: log.Topic(), Partition: k.Partition, Err: err})
	}
}

// assignedDirLost reports whether the metadata places this broker's replica in a directory that it lacks.
func (m *Manager) assignedDirLost(state *meta.Partition) bool {
	dir, known := state.Dir(m.self)
	return known && (dir == meta.DirLost || !meta.ReservedUUID(dir) && !slices.ContainsFunc(m.dirs, func(d Dir) bool { return d.ID == dir }))
}

// replacesLost reports whether the log is an empty replacement for a lost one. The controller is
// not told its directory until it has fetched from a leader. The lost directory in the metadata
// keeps it from being elected meanwhile, across restarts of brokers and controllers.
func (p *Partition) replacesLost(state *meta.Partition) bool {
	if len(state.Replicas) < 2 || !p.env.assignedDirLost(state) || p.log.Unloaded() {
		return false
	}
	o := p.log.Offsets()
	return o.LogEnd == o.LogStart
}

// fetchedFromLeader reports the directory of a replacement log after its first fetch; see replacesLost.
func (p *Partition) fetchedFromLeader() {
	if p.replaced.Load() == 1 {
		p.replaced.Store(0)
		p.env.reportDir(p.key)
	}
}

// noteLeader updates the set of leaderless partitions.
func (m *Manager) noteLeader(k Key, state *meta.Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if state.Leader < 0 && len(state.Replicas) > 1 {
		m.leaderless[k] = true
	} else {
		delete(m.leaderless, k)
	}
}

// next implements Manager.LogReports.
func (m *Manager) LogReports(most int) (reports []logreport.Report, more bool) {
	if len(m.unreported) == 0 {
		m.mu.Lock()
		m.unreported = slices.SortedFunc(maps.Keys(m.leaderless), Key.Compare)
		m.mu.Unlock()
	}
	for ; len(m.unreported) > 0 && len(reports) < most; m.unreported = m.unreported[1:] {
		if p, err := m.Partition(m.unreported[0]); err == nil {
			if r, ok := p.logReport(); ok {
				reports = append(reports, r)
			}
		}
	}
	return reports, len(m.unreported) > 0
}

// logReport describes a log that is online and has no leader. The controller drops a report whose
// leader epoch is over, so a role change during the call does no harm.
func (p *Partition) logReport() (r logreport.Report, ok bool) {
	p.mu.Lock()
	reg := p.reg
	p.mu.Unlock()
	if reg.Leader >= 0 || p.Repairing() || p.log.Err() != nil {
		return r, false
	}
	o := p.log.Offsets()
	history := logreport.History{CommittedEpoch: p.log.EpochAt(o.HighWatermark - 1)}
	for _, e := range p.log.Epochs() {
		if e.Start < o.LogEnd {
			history.LastEpochStart = e.Start
		}
	}
	history.PreviousEpoch = p.log.EpochAt(history.LastEpochStart - 1)
	return logreport.Report{
		Topic: p.key.Topic, Partition: p.key.Partition, LeaderEpoch: reg.LeaderEpoch,
		LastEpoch: p.log.EpochAt(o.LogEnd - 1), LogStart: o.LogStart, LogEnd: o.LogEnd, Replaced: p.replaced.Load() == 1,
		History: history,
	}, true
}
