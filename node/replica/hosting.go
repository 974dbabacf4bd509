package replica

import (
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/storage"
	"seedlog/storage/destroy"
)

// host returns the partition's replica; if there is none it claims the loaded log of that
// topic id, or makes one.
func (m *Manager) host(t *task.T, image *meta.Image, a assignment, state *meta.Partition, at int) (*Partition, error) {
	topic, k := a.topic, Key{a.topic.ID, a.index}
	m.mu.Lock()
	p, logs, future := m.partitions.Get(k), m.claim(k), m.futures[k]
	m.mu.Unlock()
	if p != nil {
		return p, nil
	}
	log := m.chooseNewest(t, logs, state)
	cfg := m.config()
	settings := m.topicSettings(cfg, image, topic.Name)
	if log == nil {
		if !a.fresh {
			if err := m.mayBeOffline(state, at); err != nil {
				return nil, err
			}
			if err := m.checkLoneFuture(t, future, state); err != nil {
				return nil, err
			}
			if err := m.checkMissing(a, state); err != nil {
				return nil, err
			}
		}
		if err := m.clearName(t, topic.Name, k); err != nil {
			return nil, err
		}
		var err error
		if log, err = m.create(t, topic, k, state, at, firstLogConfig(cfg, settings, a.fresh)); err != nil {
			return nil, err
		}
		if settings.Tiering.Enabled {
			log.SetConfig(logConfig(cfg, settings))
		}
	} else {
		log.SetConfig(logConfig(cfg, settings))
		err := m.checkSuperseded(state, log)
		if err == nil {
			err = m.checkShortened(t, a, state, log)
		}
		if err != nil {
			m.withhold(k, log)
			return nil, err
		}
		m.reportRelocated(state, log)
		m.moveHost(log.Dir(), 1)
	}
	p = newPartition(m, k, log, settings)
	if p.replacesLost(state) {
		p.replaced.Store(1)
	}
	m.mu.Lock()
	m.partitions.Set(k, p)
	delete(m.failed, k)
	list := append(*m.list.Load(), p) // readers of the old list do not see past its length
	m.list.Store(&list)
	m.mu.Unlock()
	if future != nil {
		m.takeFuture(k)
		p.moves.Resume(t, future, state)
	}
	return p, nil
}

// create creates a log. If the chosen directory fails meanwhile, it tries another. The replica has no
// directory in the metadata yet, so the controller would not know that the failure affects it.
func (m *Manager) create(t *task.T, topic *meta.Topic, k Key, state *meta.Partition, at int, cfg storage.Config) (*storage.Log, error) {
	for {
		dir, err := m.pick(partitionName{topic.Name, k.Partition}, state, at)
		if err != nil {
			return nil, err
		}
		log, err := dir.Create(t, topic.Name, topic.ID, k.Partition, cfg)
		if err == nil {
			return log, nil
		}
		m.moveHost(dir, -1)
		if dir.Err() == nil {
			return nil, err
		}
	}
}

// moveHost counts a partition more or less in a directory.
func (m *Manager) moveHost(d *storage.Dir, by int) {
	m.mu.Lock()
	m.hosts[d] += by
	m.mu.Unlock()
}

// claim takes the loaded logs of a partition, if there are any; under mu.
func (m *Manager) claim(k Key) []*storage.Log {
	logs := slices.Clone(m.unclaimed[k])
	for _, l := range logs {
		m.take(l)
	}
	if l := m.withheld[k]; l != nil {
		delete(m.withheld, k)
		logs = append(logs, l)
	}
	return logs
}

// take takes a loaded log from those that nobody has claimed, and reports whether it was one;
// under mu.
func (m *Manager) take(log *storage.Log) bool {
	k, n := keyOf(log), partitionName{log.Topic(), log.Partition()}
	is := func(o *storage.Log) bool { return o == log }
	found := slices.ContainsFunc(m.unclaimed[k], is)
	m.unclaimed[k] = slices.DeleteFunc(m.unclaimed[k], is)
	m.names[n] = slices.DeleteFunc(m.names[n], is)
	return found
}

// clearName moves the directories of older topics of that name, which were deleted while
// this broker was down, out of the way. Where that takes a log directory offline, nothing is in the
// way any more.
func (m *Manager) clearName(t *task.T, topic string, k Key) error {
	m.mu.Lock()
	old := slices.Clone(m.names[partitionName{topic, k.Partition}])
	for _, l := range old {
		m.take(l)
	}
	m.mu.Unlock()
	for _, l := range old {
		if err := m.discard(t, l); err != nil && l.Dir().Err() == nil {
			return err
		}
	}
	return nil
}

// mayBeOffline returns an error if a log that was not loaded may be in an offline directory. An empty
// replacement would be mistaken for the complete log. A replica that is assigned to an online directory may be
// recreated and fetched, unless it is the sole replica: an operator may have moved its folder.
func (m *Manager) mayBeOffline(state *meta.Partition, at int) error {
	var offline error
	for _, d := range m.dirs {
		err := d.Dir.Err()
		if err == nil && len(state.Replicas) > 1 && at < len(state.Directories) && state.Directories[at] == d.ID {
			return nil
		}
		if err != nil && offline == nil {
			offline = err
		}
	}
	if offline != nil {
		return fmt.Errorf("the log may be in a directory that is offline: %w", offline)
	}
	return nil
}

// pick chooses the directory of a new log, the one wished for, the assigned one or the one with
// the fewest, and counts it there already: several are made at once.
func (m *Manager) pick(n partitionName, state *meta.Partition, at int) (*storage.Dir, error) {
	var best *storage.Dir
	fewest := 0
	var failure error
	cfg := m.config()
	m.mu.Lock()
	defer m.mu.Unlock()
	wished := m.wishes[n] // a wish comes before what the metadata says, as in Kafka
	delete(m.wishes, n)
	if wished != nil && cfg.Cordoned(wished.Path()) {
		wished = nil
	}
	for _, d := range m.dirs {
		if err := d.Dir.Err(); err != nil {
			failure = err
			continue
		}
		if d.Dir == wished {
			best = d.Dir
			break
		}
		if wished == nil && at < len(state.Directories) && state.Directories[at] == d.ID {
			best = d.Dir
			break
		}
		n := m.hosts[d.Dir]
		if d.Dir.Full() {
			n += 1 << 29
		}
		if cfg.Cordoned(d.Dir.Path()) {
			n += 1 << 30 // the last choice: the controller has given this broker the replica
		}
		if best == nil || n < fewest {
			best, fewest = d.Dir, n
		}
	}
	if best == nil {
		return nil, fmt.Errorf("no log directory is online: %w", failure)
	}
	m.hosts[best]++
	return best, nil
}

func (m *Manager) deleteTopic(t *task.T, topic *meta.Topic) {
	for i := range topic.Partitions {
		m.remove(t, Key{topic.ID, int32(i)})
	}
	m.forgetWishes(topic)
}

// unlistRemoved drops all removed replicas from the list, copying it only once.
func (m *Manager) unlistRemoved() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if list := *m.list.Load(); len(list) > m.partitions.Len() {
		list = slices.DeleteFunc(slices.Clone(list), func(p *Partition) bool { return m.partitions.Get(p.key) != p })
		m.list.Store(&list)
	}
}

// remove ends a replica and deletes its log. It stays listed until unlistRemoved.
func (m *Manager) remove(t *task.T, k Key) {
	why := removalReason(m.image.Load(), k, m.self)
	m.mu.Lock()
	p := m.partitions.Get(k)
	m.partitions.Delete(k)
	delete(m.failed, k)
	delete(m.leaderless, k)
	delete(m.backlog.waiting, k)
	if p != nil {
		m.hosts[p.log.Dir()]--
	}
	m.mu.Unlock()
	if p == nil {
		m.dropWithheld(t, k, why)
		m.dropFuture(t, k)
		return
	}
	m.refetch(p, partition.Registration{Leader: meta.NoLeader})
	if cancelMove := p.close(); cancelMove != nil {
		cancelMove(t)
	}
	if err := deleteLog(t, p.log, why); err != nil {
		m.emit(event.PartitionFailed{Topic: p.topic, Partition: k.Partition, Err: err})
	}
}

// strayUnclaimed puts every loaded log aside that the metadata does not assign to this broker
// under its topic id: its topic was deleted, made again, or moved while we were down.
func (m *Manager) strayUnclaimed(t *task.T) {
	for _, d := range m.dirs {
		for _, l := range d.Dir.Logs() {
			m.mu.Lock()
			unclaimed := m.take(l)
			m.mu.Unlock()
			if unclaimed {
				if err := m.discard(t, l); err != nil {
					m.emit(event.PartitionFailed{Topic: l.Topic(), Partition: l.Partition(), Err: err})
				}
			}
		}
	}
	m.mu.Lock()
	m.deleted, m.unclaimed, m.names = nil, map[Key][]*storage.Log{}, map[partitionName][]*storage.Log{}
	m.mu.Unlock()
}

// discard disposes of a loaded log that belongs to no replica of this broker. It deletes the log if the
// metadata shows that the topic was deleted or the replica moved, or if the log's creation never finished (no
// topic ID and no records). Any other log may hold the last copy of its records, so it is kept as a stray for
// an operator.
func (m *Manager) discard(t *task.T, l *storage.Log) error {
	m.mu.Lock()
	deleted := slices.Contains(m.deleted, l.TopicID())
	m.mu.Unlock()
	if deleted || l.TopicID() == (meta.UUID{}) && l.LogEndOffset() == 0 && l.Err() == nil {
		return deleteLog(t, l, destroy.TopicDeleted{Recorded: deleted})
	}
	if image := m.image.Load(); l.Err() == nil && movedAway(image, keyOf(l), m.self, l.LatestEpoch()) {
		return deleteLog(t, l, removalReason(image, keyOf(l), m.self))
	}
	m.emit(event.LogStray{Dir: l.Dir().Path(), Log: l.Name(), TopicID: meta.UUIDString(l.TopicID())})
	return l.Dir().Stray(t, l)
}

// removalReason returns why a broker no longer has a replica that it had in an earlier image.
func removalReason(image *meta.Image, k Key, broker int32) destroy.Reason {
	if state := image.Partition(k.Topic, k.Partition); state != nil {
		return destroy.Moved{Broker: broker, Replicas: state.Replicas}
	}
	return destroy.TopicDeleted{Recorded: image.TopicByID(k.Topic) == nil}
}

// deleteLog deletes a log if the reason covers its records, and otherwise renames it to -stray.
func deleteLog(t *task.T, l *storage.Log, why destroy.Reason) error {
	o := l.Offsets()
	if l.Unloaded() {
		o.LogEnd = math.MaxInt64
	}
	if destroy.Check(o.LogStart, o.LogEnd, why) != nil {
		return l.Dir().Stray(t, l)
	}
	return l.Dir().Delete(t, l)
}
