package workload

import (
	"fmt"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/harness"
)

// shareLosses finds the permitted losses that can have touched a share-partition.
type shareLosses struct {
	partitions int32
	// pruned has the events at which the start of each partition of __share_group_state moved.
	pruned map[int32][]int64
}

// watch must be called once the topic exists.
func (w *shareLosses) watch(r *harness.Run) {
	w.pruned = map[int32][]int64{}
	r.Require("a node knows "+shareStateTopic, time.Minute, func() bool {
		for _, s := range r.Servers {
			if image := s.Image(); image != nil && image.Topic(shareStateTopic) != nil {
				w.partitions = int32(len(image.Topic(shareStateTopic).Partitions))
			}
		}
		return w.partitions > 0
	})
	r.Observe(func(_ *harness.Server, e event.Event) {
		if e, ok := e.(event.Storage); ok && e.Topic == shareStateTopic && e.Kind == "log-start-moved" {
			w.pruned[e.Partition] = append(w.pruned[e.Partition], int64(r.Rec.Now()))
		}
	})
}

// of returns the losses of the log that stores a share-partition. If pruning may have relied on the lost snapshots, the
// loss reaches back to the beginning.
func (w *shareLosses) of(r *harness.Run, group string, topic *client.Topic, partition int32) checker.Losses {
	index := coord.Partition(coordinator.ShareKey(group, topic.ID, partition), max(w.partitions, 1))
	losses := r.LossesOf(fmt.Sprintf("%s-%d", shareStateTopic, index))
	for i, l := range losses {
		if slices.ContainsFunc(w.pruned[index], func(at int64) bool { return l.First <= at && at <= l.Last }) {
			losses[i].First = 0
		}
	}
	return losses
}
