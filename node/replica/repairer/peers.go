package repairer

// This file fetches batches from a partition's other replicas, to repair a damaged local log.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/node/peer"
	"seedlog/storage"
)

const (
	requestTimeout = task.Timeout(5 * time.Second)
	fetchBytes     = 1 << 20
	// fetchVersion is a version of the Fetch request that has topic IDs and the ReplicaState field.
	fetchVersion = 17
)

// ask sends a request to a broker. It returns nil if there is no response.
func (r *Repairer) ask(t *task.T, broker int32, req kmsg.Request) kmsg.Response {
	addr, ok := r.env.Address(broker)
	if !ok || r.env.Dial == nil || t.Stopping() {
		return nil
	}
	if r.remote == nil {
		r.remote = r.env.Dial()
	}
	peer.Expect(r.remote, broker)
	resp, err := r.remote.Do(t, addr, req, t.Deadline(requestTimeout))
	if err != nil {
		return nil
	}
	return resp
}

// peer returns a storage.Peer that reads the partition's replica on a broker. It stops trying after one
// request gets no response.
func (r *Repairer) peer(p Replica, broker int32) storage.Peer {
	reachable := true
	return func(t *task.T, offset int64) (data storage.PeerData) {
		data.LogStart = p.DeletedBelow() // this replica may have missed the deletion, and may even be the leader
		if !reachable {
			return data
		}
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = p.Log().Partition()
		part.CurrentLeaderEpoch = partition.RepairEpoch
		part.FetchOffset = offset
		part.PartitionMaxBytes = task.Knob[int32](t.Runtime(), "repair-fetch-bytes", 64, fetchBytes)
		req := kmsg.NewPtrFetchRequest()
		req.Version = fetchVersion
		req.ReplicaState.ID = r.env.Self
		req.ReplicaState.Epoch = r.env.BrokerEpoch()
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: p.Log().TopicID(), Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		wasInSync := slices.Contains(p.Registration().ISR, broker) // the peer may join the ISR while its response is on the way
		resp, _ := r.ask(t, broker, req).(*kmsg.FetchResponse)
		reachable = resp != nil && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1
		if !reachable {
			return data
		}
		got := &resp.Topics[0].Partitions[0]
		data.Batches = got.RecordBatches
		for _, a := range got.AbortedTransactions {
			data.Aborted = append(data.Aborted, storage.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
		}
		reg := p.Registration()
		data.Lags = !wasInSync || !slices.Contains(reg.ISR, broker)
		if broker == reg.Leader { // only the leader's log start offset is authoritative
			data.LogStart = max(data.LogStart, got.LogStartOffset)
		}
		return data
	}
}

// dropDiverged handles a follower whose log diverges from the leader's before the end of the follower's first
// damaged range. It truncates the log at that range, and reports whether it did. Damaged records below the
// divergence may be committed, so dropDiverged first tries to repair them from peers. If that succeeds, the
// truncation is left to the next call.
func (r *Repairer) dropDiverged(t *task.T, p Replica, peers []storage.Peer) bool {
	reg := p.Registration()
	damage := p.Log().Integrity().Damage()
	if len(damage) == 0 || reg.Leader == r.env.Self {
		return false
	}
	first := damage[0]
	common, ok := r.commonEnd(t, p, reg, first)
	if !ok || common == first.To {
		return false
	}
	if common > first.From {
		// Truncate, and so refetch from the leader, only if the peers' batches cannot repair the damage and this
		// replica has left the ISR. An ISR member must not drop records that may be committed.
		if repaired, err := p.Log().Integrity().RepairBelow(t, common, peers); repaired || err != nil || slices.Contains(reg.ISR, r.env.Self) {
			return false
		}
	}
	return p.DropDamaged(t, reg.LeaderEpoch, first.To-1)
}

// commonEnd returns the offset, at most d.To, below which p's log and the leader's have the same history. It
// asks the leader with OffsetForLeaderEpoch. ok is false if there is no usable answer.
func (r *Repairer) commonEnd(t *task.T, p Replica, reg partition.Registration, d storage.Damage) (end int64, ok bool) {
	end = d.To
	for end > d.From {
		epoch := p.Log().Epochs().At(end - 1)
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.Version = 4
		req.ReplicaID = r.env.Self
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.Log().Topic(), Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.Log().Partition(), CurrentLeaderEpoch: reg.LeaderEpoch, LeaderEpoch: epoch},
		}}}
		resp, _ := r.ask(t, reg.Leader, req).(*kmsg.OffsetForLeaderEpochResponse)
		if resp == nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return 0, false
		}
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode == 0 && epoch < 0 && p.Log().Size() == 0 && !slices.Contains(reg.ISR, r.env.Self) {
			return d.From, true // the log has no records and no epochs to compare, and a truncation loses nothing
		}
		if got.ErrorCode != 0 || got.EndOffset < 0 {
			return 0, false
		}
		if got.LeaderEpoch >= epoch {
			return min(end, got.EndOffset), true
		}
		_, own := p.Log().Epochs().EndOffsetForEpoch(got.LeaderEpoch)
		end = min(end-1, own, got.EndOffset)
	}
	return end, true
}
