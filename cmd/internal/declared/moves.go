package declared

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// movesTimeout limits the wait for the controller. All other reads need only a broker, and work without a quorum.
const movesTimeout = 10 * time.Second

// readMoves corrects the number of replicas of each partition that is being moved. Metadata lists both the old and the
// new replicas of such a partition, but its replication factor is the number that the move leaves.
func (s *state) readMoves(ctx context.Context, broker kmsg.Requestor, topics []kmsg.MetadataRequestTopic) error {
	limited, cancel := context.WithTimeout(ctx, movesTimeout)
	defer cancel()
	moves, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(limited, broker)
	if err == nil {
		err = refusal(moves.ErrorCode, moves.ErrorMessage)
	}
	if err != nil {
		return reading("reassignments", err)
	}
	// A move that has ended since s was read is not in the list, so read the topics again.
	later := &state{topics: map[string]*storedTopic{}}
	if err := later.readTopics(ctx, broker, topics); err != nil {
		return err
	}
	for name, t := range later.topics {
		for partition, replicas := range t.replicas {
			s.limitReplicas(name, partition, replicas)
		}
	}
	for _, t := range moves.Topics {
		for _, p := range t.Partitions {
			s.limitReplicas(t.Topic, p.Partition, len(p.Replicas)-len(p.RemovingReplicas))
		}
	}
	return nil
}

func (s *state) limitReplicas(topic string, partition int32, most int) {
	if t := s.topics[topic]; t != nil && t.replicas[partition] > most {
		t.replicas[partition] = most
	}
}
