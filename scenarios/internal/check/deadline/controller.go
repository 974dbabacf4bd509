package deadline

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/node/meta"
)

// pollController checks that the controller moves leadership back to preferred replicas in time (R7 in
// docs/internals/invariants.md).
func (w *watcher) pollController() {
	v := w.l.Metadata.Latest()
	if w.r.Cluster == nil || v.Batch == nil {
		return
	}
	s := w.r.Servers[v.Batch.Writer-1]
	if !s.Config.AutoLeaderRebalance {
		return
	}
	preferred := map[int32]int32{}
	elsewhere := map[int32]int32{}
	for t := range v.Topics() {
		for _, p := range t.Partitions {
			preferred[p.Replicas[0]]++
			if p.Leader != p.Replicas[0] {
				elsewhere[p.Replicas[0]]++
			}
		}
	}
	for t := range v.Topics() {
		for index, p := range t.Partitions {
			if id := p.Replicas[0]; awaitsPreferred(v.Image, p) && elsewhere[id]*100 > preferred[id]*s.Config.LeaderImbalancePercentage {
				subject := fmt.Sprintf("%s-%d in partition epoch %d and quorum epoch %d", t.Name, index, p.PartitionEpoch, v.Epoch)
				election := duty{checker.ClusterTimes, s, "the election of a preferred leader", subject}
				w.owes(election, checker.PreferredLeaderReturns, millis(s.Config.LeaderImbalanceCheckMs))
			}
		}
	}
}

func awaitsPreferred(image *meta.Image, p *meta.Partition) bool {
	b := image.Broker(p.Replicas[0])
	return b != nil && b.Active() && p.Leader != b.ID && slices.Contains(p.ISR, b.ID) && len(p.AddingReplicas)+len(p.RemovingReplicas) == 0
}
