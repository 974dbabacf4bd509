package quorum

// DescribeQuorum returns the leader and the progress of each replica.
//
//	v0  voters and observers
//	v1  fetch and catch-up times (KIP-836)
//	v2  directory IDs, node endpoints and error messages

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/raft"
)

func (s *server) describe(t *task.T, req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	requested := metadataPartition(req.Topics, func(t *kmsg.DescribeQuorumRequestTopic) (string, []kmsg.DescribeQuorumRequestTopicPartition) {
		return t.Topic, t.Partitions
	}, func(p *kmsg.DescribeQuorumRequestTopicPartition) int32 { return p.Partition })
	if requested == nil {
		return describeUnknown(req, resp)
	}
	var q raft.Quorum
	var voters []raft.Voter
	var now clock.Instant // the current time, on the clock that raft.Core uses for the replicas' fetch times
	leads := false
	out := kmsg.NewDescribeQuorumResponseTopicPartition()
	if !s.inbox.inspect(t, func(c *raft.Core, at clock.Instant) {
		now = at
		q, leads = c.Describe(now)
		voters = c.Voters()
	}) {
		resp.ErrorCode = kerr.NotLeaderForPartition.Code // this node is stopping, so the broker must ask the next leader
		return resp
	}
	if leads {
		out.LeaderID = q.LeaderID
		out.LeaderEpoch = q.Epoch
		out.HighWatermark = q.HighWatermark
		for _, r := range q.Voters {
			out.CurrentVoters = append(out.CurrentVoters, replicaState(t, r, now))
		}
		for _, r := range q.Observers {
			out.Observers = append(out.Observers, replicaState(t, r, now))
		}
		resp.Nodes = describeNodes(voters)
	} else {
		out.ErrorCode = kerr.NotLeaderForPartition.Code
		out.ErrorMessage = text(kerr.NotLeaderForPartition.Description)
	}
	topic := kmsg.NewDescribeQuorumResponseTopic()
	topic.Topic = ClusterMetadata
	topic.Partitions = []kmsg.DescribeQuorumResponseTopicPartition{out}
	resp.Topics = append(resp.Topics, topic)
	return resp
}

// replicaState converts a replica's state to its wire form, with wall-clock times. As in Kafka, the leader's
// own last fetch and catch-up times are the current time.
func replicaState(t *task.T, s raft.ReplicaState, now clock.Instant) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	out := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	out.ReplicaID = s.Key.ID
	out.ReplicaDirectoryID = s.Key.Directory
	out.LogEndOffset = s.End
	wall := func(at clock.Instant) int64 {
		if at == clock.Never {
			return -1
		}
		return t.UnixMilli() - now.Sub(at).Milliseconds()
	}
	out.LastFetchTimestamp = wall(s.LastFetch)
	out.LastCaughtUpTimestamp = wall(s.LastCaughtUp)
	return out
}

func describeNodes(voters []raft.Voter) []kmsg.DescribeQuorumResponseNode {
	var out []kmsg.DescribeQuorumResponseNode
	for _, v := range voters {
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = v.Key.ID
		n.Listeners = listenersOf[kmsg.DescribeQuorumResponseNodeListener](v.Endpoints)
		out = append(out, n)
	}
	return out
}

// describeUnknown responds with UNKNOWN_TOPIC_OR_PARTITION for every requested partition.
func describeUnknown(req *kmsg.DescribeQuorumRequest, resp *kmsg.DescribeQuorumResponse) *kmsg.DescribeQuorumResponse {
	for _, rt := range req.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewDescribeQuorumResponseTopicPartition()
			p.Partition = rp.Partition
			p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
