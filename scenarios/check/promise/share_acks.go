package promise

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
)

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// ackedPartition names a partition of a ShareFetch or ShareAcknowledge.
type ackedPartition struct {
	topic [16]byte
	index int32
}

func shareFetched(m *message, req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) {
	acks := map[ackedPartition][]ackBatch{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			acks[ackedPartition{t.TopicID, p.Partition}] = p.AcknowledgementBatches
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if k := (ackedPartition{t.TopicID, p.Partition}); p.AcknowledgeErrorCode == 0 {
				m.requireFinished(*req.GroupID, k, acks[k])
			}
		}
	}
}

func shareAcknowledged(m *message, req *kmsg.ShareAcknowledgeRequest, resp *kmsg.ShareAcknowledgeResponse) {
	acks := map[ackedPartition][]ackBatch{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			for _, b := range p.AcknowledgementBatches {
				k := ackedPartition{t.TopicID, p.Partition}
				acks[k] = append(acks[k], ackBatch(b))
			}
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if k := (ackedPartition{t.TopicID, p.Partition}); p.ErrorCode == 0 {
				m.requireFinished(*req.GroupID, k, acks[k])
			}
		}
	}
}

// requireFinished checks that a share group's acknowledgements for p are durable. __share_group_state must
// have a committed state in which none of the offsets that acks accepts or rejects can be delivered again.
func (m *message) requireFinished(group string, p ackedPartition, acks []ackBatch) {
	const accept, reject, acknowledged = 1, 3, 2
	var offsets []int64
	for _, b := range acks {
		for i, kind := range b.AcknowledgeTypes {
			if kind == accept || kind == reject {
				offsets = append(offsets, b.FirstOffset+int64(i))
			}
		}
	}
	key := coordinator.ShareKey(group, p.topic, p.index)
	log := m.l.ShareLog(key)
	if len(offsets) == 0 || log == nil {
		return
	}
	err := fmt.Errorf("no committed state has the acknowledgement of the offsets %v", offsets)
	losses := m.r.LossesOf(log.String())
	lost := false
	for _, b := range slices.Backward(log.Batches) {
		s := b.Stored.Shares[key]
		available := func(offset int64) bool { return offset >= s.StartOffset && s.At(offset).State < acknowledged }
		if s == nil || slices.ContainsFunc(offsets, available) {
			continue
		}
		if b.Committed() == nil {
			err = nil
			break
		}
		lost = lost || slices.ContainsFunc(losses, func(l checker.Loss) bool { return l.Offset <= b.Last && (l.Epoch == 0 || b.Epoch < l.Epoch) })
	}
	if err != nil && lost && m.r.Excuse(checker.ShareDeliveries, checker.LossWindow) {
		err = nil
	}
	m.require(checker.ShareDeliveries, checker.ShareAcksHold, key, err)
}
