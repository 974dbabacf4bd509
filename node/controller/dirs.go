package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// dirOnline reports whether the broker's replica is in one of its online directories.
func (s *State) dirOnline(p *meta.Partition, broker int32) bool {
	b := s.image.Broker(broker)
	return b == nil || !p.DirLost(b)
}

// defaultDir returns the directory of a new replica: the broker's only directory, or else a placeholder.
func (s *State) defaultDir(broker int32) meta.UUID {
	b := s.image.Broker(broker)
	switch {
	case b == nil || len(b.LogDirs) == 0:
		return meta.DirMigrating
	case len(b.LogDirs) == 1:
		return b.LogDirs[0]
	}
	return meta.DirUnassigned
}

// directories returns the log directory of each replica that the partition has after the change, in the order
// of c.replicas.
func (c *change) directories() []meta.UUID {
	p := c.partition
	unchanged := c.movedBroker < 0 && len(p.Directories) == len(p.Replicas) && slices.Equal(p.Replicas, c.replicas)
	if unchanged && !slices.ContainsFunc(p.ISR, c.leavesUnassigned) {
		return p.Directories
	}
	out := make([]meta.UUID, len(c.replicas))
	for i, b := range c.replicas {
		if b == c.movedBroker {
			out[i] = c.movedTo
		} else if c.leavesUnassigned(b) {
			out[i] = meta.DirMigrating
		} else if dir, known := p.Dir(b); known {
			out[i] = dir
		} else {
			out[i] = c.defaultDir(b)
		}
	}
	return out
}

// leavesUnassigned reports whether a replica leaves the ISR before its broker has reported a directory. It may
// have committed records, so it gets the other placeholder for an unknown directory; see neverHadLog.
func (c *change) leavesUnassigned(broker int32) bool {
	dir, _ := c.partition.Dir(broker)
	return dir == meta.DirUnassigned && slices.Contains(c.partition.ISR, broker) && !slices.Contains(c.isr, broker)
}

// neverHadLog reports whether a replica has never been in the ISR, and its broker has never reported a log for
// it. That is the state of a replica that was assigned to a broker that has been down ever since.
func neverHadLog(p *meta.Partition, broker int32) bool {
	dir, _ := p.Dir(broker)
	complete := slices.Concat(p.ISR, p.ELR, p.LastKnownELR) // empty if the history is unknown, as after a quorum recovery
	return dir == meta.DirUnassigned && len(complete) > 0 && !slices.Contains(complete, broker)
}

// offlineDirs unregisters a broker's failed directories, and removes their replicas from ISRs and leadership.
func (s *State) offlineDirs(b *meta.Broker, offline []meta.UUID) []meta.Record {
	online := slices.DeleteFunc(slices.Clone(b.LogDirs), func(d meta.UUID) bool { return slices.Contains(offline, d) })
	if len(online) == len(b.LogDirs) || len(online) == 0 {
		return nil // if all directories have failed, the broker is fenced instead
	}
	records := s.partitionUpdates(brokerEvent{removed: b.ID, added: -1, unclean: -1}, func(p *meta.Partition) bool {
		dir, known := p.Dir(b.ID)
		return known && slices.Contains(p.ISR, b.ID) && slices.Contains(offline, dir)
	})
	return append(records, meta.Record{Version: meta.BrokerRegistrationChangeVersion(s.image.MetadataVersion()),
		Body: &meta.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: online}})
}

func allOffline(b *meta.Broker, offline []meta.UUID) bool {
	return len(b.LogDirs) > 0 && !slices.ContainsFunc(b.LogDirs, func(d meta.UUID) bool { return !slices.Contains(offline, d) })
}

// assignReplicasToDirs records the directories that a broker reports for its replicas.
func (s *State) assignReplicasToDirs(r *kmsg.AssignReplicasToDirsRequest) Decision {
	resp := r.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	if err := s.checkEpoch(r.BrokerID, r.BrokerEpoch); err != nil {
		resp.ErrorCode = err.code
		return Decision{Response: resp}
	}
	var records []meta.Record
	next := s // the state with the records so far applied, so that each assignment sees the earlier ones
	for _, d := range r.Directories {
		out := kmsg.NewAssignReplicasToDirsResponseDirectory()
		out.ID = d.ID
		for _, x := range d.Topics {
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = x.TopicID
			for _, id := range x.Partitions {
				p := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				p.Partition = id.Partition
				more, err := next.assignDir(r.BrokerID, d.ID, x.TopicID, id.Partition)
				p.ErrorCode = err.errorCode()
				records = append(records, more...)
				next = next.after(more)
				topic.Partitions = append(topic.Partitions, p)
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Directories = append(resp.Directories, out)
	}
	return Decision{Records: records, Response: resp}
}

func (s *State) assignDir(broker int32, dir, topic meta.UUID, id int32) ([]meta.Record, *apiError) {
	t := s.image.TopicByID(topic)
	if t == nil {
		return nil, failf(kerr.UnknownTopicID, "")
	}
	p := t.Partition(id)
	if p == nil {
		return nil, failf(kerr.UnknownTopicOrPartition, "")
	}
	if !slices.Contains(p.Replicas, broker) {
		return nil, failf(kerr.NotLeaderForPartition, "")
	}
	c := s.newChange(t, id)
	c.movedBroker = broker
	c.movedTo = dir
	online := meta.HasDir(s.image.Broker(broker).LogDirs, dir)
	if !online { // the directory has failed since the broker sent the request
		c.isr = without(p.ISR, broker)
	}
	// If the replica's previous directory is offline, the log in the new one may lack records; it may be an old
	// backup, for example. Treat that like an unclean stop.
	replaced := online && !s.dirOnline(p, broker) && len(p.Replicas) > 1 && c.elr
	if replaced {
		c.uncleanlyStopped = broker
		c.replacedBroker = broker
	}
	was := c.acceptable
	c.acceptable = func(b int32) bool {
		if b == broker {
			return online && !replaced && s.active(b)
		}
		return was(b)
	}
	records := s.appendChange(nil, c)
	if !replaced || p.Leader >= 0 {
		return records, nil
	}
	// The last known ELR may have changed, so try an election now. Such elections are otherwise triggered by
	// heartbeats that report log ends (see package logreport), which Kafka's brokers do not send.
	next := s.after(records)
	return next.appendChange(records, next.newChange(next.image.TopicByID(topic), id)), nil
}
