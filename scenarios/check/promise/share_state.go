package promise

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/node/meta"
	"seedlog/node/tagged"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
)

func (w *watcher) watchShareState() {
	w.l.OnStart(func(s *harness.Server, log *ledger.Log, _ string, offset int64) {
		if log.Topic == meta.ShareStateTopic && offset > log.Start {
			w.judge(checker.ShareState, checker.ShareStateDurable, s, log, w.prunable(log, offset))
		}
	})
}

// prunable returns an error unless the share coordinator's log may be deleted below offset. There must be a
// committed state in which no share-partition's latest snapshot is among the records to delete.
func (w *watcher) prunable(log *ledger.Log, offset int64) error {
	for _, b := range slices.Backward(log.Batches) {
		needed := false
		for _, share := range b.Stored.Shares { //order: any
			needed = needed || (log.Start <= share.SnapshotOffset && share.SnapshotOffset < offset)
		}
		if b.Last+1 >= offset && !needed && b.Committed() == nil {
			return nil
		}
	}
	return fmt.Errorf("the log start offset moves to %d, past a snapshot that no committed record replaces", offset)
}

// lostSnapshot reports whether the latest ShareSnapshot record of s is below the log start. If so, the check
// of s is counted as skipped. This is not the coordinator's fault: [watcher.prunable] verified that a newer
// snapshot was committed when the log start advanced, so a permitted data loss must have removed the newer one
// since.
func (w *watcher) lostSnapshot(log *ledger.Log, s *coordinator.Share) bool {
	return s != nil && s.SnapshotOffset < log.Start && w.r.Verdict.Excuse(checker.ShareState, checker.CutCompactedLog)
}

// requireShare uses requireStored to check that the stored state of the share-partition with the given key
// satisfies test(). If `appended` is true, the log's last batch must also be a record for that key, which the
// responding broker appended after the request.
func (m *message) requireShare(key string, appended bool, test func(*coordinator.Share) bool) {
	log := m.l.ShareLog(key)
	m.requireStored(checker.ShareState, checker.ShareStateDurable, key, log, func(tip ledger.Tip) error {
		if appended && !(m.appendedSince(tip) && slices.Contains(tip.Stored().Touched, key)) {
			return errors.New("the last batch is not a new record of the share-partition")
		}
		s := tip.Stored().Shares[key]
		return unless(test(s) || m.lostSnapshot(log, s), "the share-partition has %v", s)
	})
}

// inOrder returns a function that yields the partitions of a request one by one. A response lists its
// partitions in the same order, so a caller that loops over the response can pair each with its request entry.
func inOrder[T, P any](topics []T, partitions func(T) []P) (next func() P) {
	var all []P
	for _, t := range topics {
		all = append(all, partitions(t)...)
	}
	return func() (p P) {
		p = all[0]
		all = all[1:]
		return p
	}
}

func shareStateInitialized(m *message, req *kmsg.InitializeShareGroupStateRequest, resp *kmsg.InitializeShareGroupStateResponse) {
	next := inOrder(req.Topics, func(t kmsg.InitializeShareGroupStateRequestTopic) []kmsg.InitializeShareGroupStateRequestTopicPartition {
		return t.Partitions
	})
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if asked := next(); p.ErrorCode == 0 {
				keeps := tagged.KeepShareState.In(&asked.UnknownTags)
				m.requireShare(coordinator.ShareKey(req.GroupID, t.TopicID, p.Partition), true, func(s *coordinator.Share) bool {
					return s != nil && (keeps || (s.StateEpoch == asked.StateEpoch && s.StartOffset >= asked.StartOffset))
				})
			}
		}
	}
}

func shareStateRead(m *message, req *kmsg.ReadShareGroupStateRequest, resp *kmsg.ReadShareGroupStateResponse) {
	next := inOrder(req.Topics, func(t kmsg.ReadShareGroupStateRequestTopic) []kmsg.ReadShareGroupStateRequestTopicPartition {
		return t.Partitions
	})
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			asked := next()
			if p.ErrorCode != 0 {
				continue
			}
			got := &coordinator.Share{StartOffset: p.StartOffset, Ranges: shareRanges(p.StateBatches)}
			m.requireShare(coordinator.ShareKey(req.GroupID, t.TopicID, p.Partition), true, func(s *coordinator.Share) bool {
				return s != nil && s.LeaderEpoch == asked.LeaderEpoch && s.StateEpoch == p.StateEpoch && s.Covers(got) && got.Covers(s)
			})
		}
	}
}

func shareStateWritten(m *message, req *kmsg.WriteShareGroupStateRequest, resp *kmsg.WriteShareGroupStateResponse) {
	next := inOrder(req.Topics, func(t kmsg.WriteShareGroupStateRequestTopic) []kmsg.WriteShareGroupStateRequestTopicPartition {
		return t.Partitions
	})
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if asked := next(); p.ErrorCode == 0 {
				written := &coordinator.Share{StartOffset: asked.StartOffset, Ranges: shareRanges(asked.StateBatches)}
				m.requireShare(coordinator.ShareKey(req.GroupID, t.TopicID, p.Partition), true, func(s *coordinator.Share) bool {
					return s != nil && s.LeaderEpoch <= asked.LeaderEpoch && s.StateEpoch <= asked.StateEpoch && s.Covers(written)
				})
			}
		}
	}
}

func shareStateDeleted(m *message, req *kmsg.DeleteShareGroupStateRequest, resp *kmsg.DeleteShareGroupStateResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				m.requireShare(coordinator.ShareKey(req.GroupID, t.TopicID, p.Partition), true, func(s *coordinator.Share) bool { return s == nil })
			}
		}
	}
}

func shareStateSummarized(m *message, req *kmsg.ReadShareGroupStateSummaryRequest, resp *kmsg.ReadShareGroupStateSummaryResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			m.requireShare(coordinator.ShareKey(req.GroupID, t.TopicID, p.Partition), false, func(s *coordinator.Share) bool {
				if s == nil {
					s = &coordinator.Share{StartOffset: -1, Completed: -1}
				}
				return s.StateEpoch == p.StateEpoch && s.LeaderEpoch == p.LeaderEpoch && s.StartOffset == p.StartOffset &&
					(req.Version == 0 || s.Completed == p.DeliveryCompleteCount)
			})
		}
	}
}

type stateBatch = kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch

func shareRanges[B stateBatch | kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch](batches []B) (ranges []coordinator.ShareRange) {
	for _, batch := range batches {
		b := stateBatch(batch)
		delivery := coordinator.Delivery{State: b.DeliveryState, Count: b.DeliveryCount}
		ranges = append(ranges, coordinator.ShareRange{First: b.FirstOffset, Last: b.LastOffset, Delivery: delivery})
	}
	return ranges
}
