package oracle

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/store"
	"seedlog/node/coord"
	"seedlog/node/quorum"
	"seedlog/node/replica"
	"seedlog/storage"
)

// HandleFact notes what the node passes to task.Report.
func (s *Node) HandleFact(fact any) {
	switch f := fact.(type) {
	case storage.HighWatermarkRaised:
		if f.Topic != metadataTopic {
			s.r.ledger.Committed(fmt.Sprintf("%s-%d", f.Topic, f.Partition), f.Epoch, f.Offset, int64(s.r.Rec.Now()))
		}
	case replica.DelayedAudited:
		s.r.Count(checker.DelayedOperations, f.Waiting)
		for range f.Deferred {
			s.r.Excuse(checker.DelayedOperations, checker.GatheringSync)
		}
	case quorum.Publishing:
		for _, name := range []string{coord.Topic, coord.TxnTopic} {
			if t := f.Image.Topic(name); t != nil {
				s.r.partitions[name] = int32(len(t.Partitions))
			}
		}
		if f.Done {
			s.images = nil
		}
		s.images = append(s.images, f.Image)
	case storage.ProducersExpired:
		s.noteExpiry(partitionOfFolder(Base(f.Path)), f.LogEnd, f.IDs)
	case storage.ProducersDropped:
		s.dropping[Base(f.Path)] = f.Offset
	}
}

// LossesOf returns the permitted losses that took committed records from a partition.
func (r *Oracle) LossesOf(partition string) checker.Losses { return r.ledger.Of(partition) }

// noteLoss notes a permitted loss that clients of a partition may notice.
func (r *Oracle) noteLoss(partition string) { r.lostAt[topicOf(partition)] = r.World.Trace.Count() }

// LostSince reports whether a topic has had a permitted loss since a number of trace events.
func (r *Oracle) LostSince(topic string, events uint64) bool {
	at, lost := r.lostAt[topic]
	return lost && at >= events
}

// GroupLosses returns the losses of the partition of __consumer_offsets that holds a group.
func (r *Oracle) GroupLosses(group string) checker.Losses { return r.keyLosses(coord.Topic, group) }

// TxnLosses returns the losses of the partition of __transaction_state that holds a transactional id.
func (r *Oracle) TxnLosses(id string) checker.Losses { return r.keyLosses(coord.TxnTopic, id) }

func (r *Oracle) keyLosses(topic, key string) checker.Losses {
	if r.partitions[topic] == 0 {
		return nil
	}
	return r.LossesOf(fmt.Sprintf("%s-%d", topic, coord.Partition(key, r.partitions[topic])))
}

// expiry is a moment at which a log may have forgotten the producers that last wrote at or before idleMs.
type expiry struct {
	node           int32
	logEnd, idleMs int64
	// removed lists the producers of a periodic expiry. It is nil for a load.
	removed []int64
}

// mayExpireProducers notes a load of producer state, which leaves out the expired.
func (s *Node) mayExpireProducers(partition string, logEnd int64) {
	s.noteExpiry(partition, logEnd, nil)
}

func (s *Node) noteExpiry(partition string, logEnd int64, removed []int64) {
	s.r.expiries[partition] = append(s.r.expiries[partition], expiry{s.ID, logEnd, s.LatestUnixMilli() - s.Config.ProducerIDExpirationMs, removed})
}

// partitionOfFolder returns the partition of a folder, which may be the copy of a move.
func partitionOfFolder(name string) string {
	if strings.HasSuffix(name, "-future") {
		return name[:max(0, strings.LastIndexByte(name, '.'))]
	}
	return name
}

// TopicOfFolder returns the topic of a partition's folder, which may be the copy of a move.
func TopicOfFolder(path string) string { return topicOf(partitionOfFolder(Base(path))) }

// Forgotten says how this node's replica may have expired a producer that last wrote at lastMs, after
// its log had passed an offset.
func (s *Node) Forgotten(partition string, producer, lastMs, after int64) store.Forgetting {
	f := store.Forgetting{RemovedAt: math.MaxInt64}
	for _, e := range s.r.expiries[partition] {
		switch {
		case e.node != s.ID || e.logEnd <= after || lastMs > e.idleMs:
		case e.removed == nil:
			f.Loaded = true
		case slices.Contains(e.removed, producer):
			f.RemovedAt = min(f.RemovedAt, e.logEnd)
		}
	}
	return f
}

// ProducerExpired reports whether a replica expired producers that last wrote at lastMs, while its
// log ended above after and at most at upTo.
func (r *Oracle) ProducerExpired(partition string, lastMs, after, upTo int64) bool {
	return slices.ContainsFunc(r.expiries[partition], func(e expiry) bool { return after < e.logEnd && e.logEnd <= upTo && lastMs <= e.idleMs })
}
