package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/storage"
)

// moveLogStarts raises the log start offsets of the partitions in r to the leader's, and checkpoints them
// together. Retention on the leader raises many at once, and a checkpoint write for each would stall
// replication.
func (f *fetcher) moveLogStarts(t *task.T, r *kmsg.FetchResponse) {
	var moves []*storage.StartMove
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			if p.ErrorCode != 0 || p.DivergingEpoch.EndOffset >= 0 || p.LogStartOffset <= 0 {
				continue
			}
			x := f.requested[Key{r.Topics[i].TopicID, p.Partition}]
			if x == nil || p.LogStartOffset <= x.p.log.LogStartOffset() {
				continue
			}
			if m := x.planLogStart(t, p); m != nil {
				moves = append(moves, m)
			}
		}
	}
	for i, stored := range storage.StoreLogStarts(t, moves) {
		f.requested[keyOf(moves[i].Log)].applyLogStart(t, stored)
	}
}

// planLogStart plans the change of log start that appendFetched would make for this response. It returns nil
// if the response would not be appended.
func (x *followed) planLogStart(t *task.T, p *kmsg.FetchResponseTopicPartition) *storage.StartMove {
	x.p.role.Enter(t)
	defer x.p.role.Leave(t)
	local, err := x.p.stateIfUnchanged(x.epoch, x.requested)
	a := partition.Answer{HighWatermark: p.HighWatermark, LogStart: p.LogStartOffset, LeaderEpoch: x.epoch, ChecksStart: checksStart(p)}
	if err != nil || a.LogStart > local.LogEnd || partition.AfterAnswer(local, a, replicaEpochs{x.p.log}).Step != partition.Append {
		return nil
	}
	return x.p.log.PlanLeaderStart(t, a.LogStart)
}

// applyLogStart raises the log start to the offset that has just been checkpointed, even if the leader has
// changed since the fetch. That is safe because the old leader had committed all records below that offset.
func (x *followed) applyLogStart(t *task.T, stored storage.StoredStart) {
	x.p.role.Enter(t)
	defer x.p.role.Leave(t)
	_ = stored.Apply(t) // appendFetched tries again and reports the error
	x.p.notifyWaiters()
}
