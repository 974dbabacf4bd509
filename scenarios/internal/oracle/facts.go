package oracle

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/node/coord"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/storage"
)

// HandleFact notes what the node passes to task.Report.
func (s *Node) HandleFact(fact any) {
	switch f := fact.(type) {
	case storage.HighWatermarkRaised:
		if f.Topic != metadataTopic {
			s.r.ledger.Committed(fmt.Sprintf("%s-%d", f.Topic, f.Partition), f.Epoch, f.Offset, int64(s.r.Rec.Now()))
		}
	case quorum.Publishing:
		if f.Done {
			s.images = nil
		}
		s.images = append(s.images, f.Image)
	case storage.ProducersExpired:
		s.mayExpireProducers(Base(f.Path), f.LogEnd)
	case storage.ProducersDropped:
		s.dropping[Base(f.Path)] = f.Offset
	}
}

// LossesOf returns the permitted losses that took committed records from a partition.
func (r *Oracle) LossesOf(partition string) checker.Losses { return r.ledger.Of(partition) }

// GroupLosses returns the losses of the partition of __consumer_offsets that holds a group.
func (r *Oracle) GroupLosses(group string) checker.Losses { return r.keyLosses(coord.Topic, group) }

// TxnLosses returns the losses of the partition of __transaction_state that holds a transactional id.
func (r *Oracle) TxnLosses(id string) checker.Losses { return r.keyLosses(coord.TxnTopic, id) }

func (r *Oracle) keyLosses(topic, key string) checker.Losses {
	for _, s := range r.nodes {
		if i := slices.IndexFunc(s.images, func(m *meta.Image) bool { return m.Topic(topic) != nil }); i >= 0 {
			r.partitions[topic] = int32(len(s.images[i].Topic(topic).Partitions))
		}
	}
	if r.partitions[topic] == 0 {
		return nil
	}
	return r.LossesOf(fmt.Sprintf("%s-%d", topic, coord.Partition(key, r.partitions[topic])))
}

// expiry is a moment at which a log may have forgotten the producers that last wrote at or before idleMs.
type expiry struct{ logEnd, idleMs int64 }

// mayExpireProducers notes a periodic expiry, or a load of producer state, which leaves out the expired.
func (s *Node) mayExpireProducers(partition string, logEnd int64) {
	s.r.expiries[partition] = append(s.r.expiries[partition], expiry{logEnd, s.LatestUnixMilli() - s.Config.ProducerIDExpirationMs})
}

// ProducerExpired reports whether a replica expired producers that last wrote at lastMs, while its
// log ended above after and at most at upTo.
func (r *Oracle) ProducerExpired(partition string, lastMs, after, upTo int64) bool {
	return slices.ContainsFunc(r.expiries[partition], func(e expiry) bool { return after < e.logEnd && e.logEnd <= upTo && lastMs <= e.idleMs })
}
