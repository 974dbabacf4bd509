package quorum

// BeginQuorumEpoch announces a new leader. EndQuorumEpoch announces that a leader resigns.
//
//	v0  the leader and its epoch
//	v1  flexible encoding, the target voter, directory IDs and endpoints

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/raft"
)

func (c *codec) beginRequest(m raft.BeginQuorumEpoch) kmsg.Request {
	p := kmsg.NewBeginQuorumEpochRequestTopicPartition()
	p.VoterDirectoryID = m.Voter.Directory
	p.LeaderID = m.LeaderID
	p.LeaderEpoch = m.Epoch
	topic := kmsg.NewBeginQuorumEpochRequestTopic()
	topic.Topic = ClusterMetadata
	topic.Partitions = []kmsg.BeginQuorumEpochRequestTopicPartition{p}
	r := kmsg.NewPtrBeginQuorumEpochRequest()
	r.Version = beginVersion
	r.ClusterID = c.self.wireClusterID()
	r.VoterID = m.Voter.ID
	r.Topics = append(r.Topics, topic)
	r.LeaderEndpoints = listenersOf[kmsg.BeginQuorumEpochRequestLeaderEndpoint](m.Endpoints)
	return r
}

func (c *codec) beginReply(r *kmsg.BeginQuorumEpochResponse) (raft.Reply, []byte, error) {
	p := metadataPartition(r.Topics, func(t *kmsg.BeginQuorumEpochResponseTopic) (string, []kmsg.BeginQuorumEpochResponseTopicPartition) {
		return t.Topic, t.Partitions
	}, func(p *kmsg.BeginQuorumEpochResponseTopicPartition) int32 { return p.Partition })
	if r.ErrorCode != 0 || p == nil {
		return raft.Reply{}, nil, responseError(r.ErrorCode)
	}
	reply := raft.Reply{Code: p.ErrorCode, Epoch: p.LeaderEpoch, LeaderID: p.LeaderID, HighWatermark: -1}
	reply.Endpoints = leaderAmong(c, p.LeaderID, r.NodeEndpoints)
	return reply, nil, nil
}

func (s *server) beginQuorumEpoch(t *task.T, req *kmsg.BeginQuorumEpochRequest, listener string) *kmsg.BeginQuorumEpochResponse {
	resp := kmsg.NewPtrBeginQuorumEpochResponse()
	p := metadataPartition(req.Topics, func(t *kmsg.BeginQuorumEpochRequestTopic) (string, []kmsg.BeginQuorumEpochRequestTopicPartition) {
		return t.Topic, t.Partitions
	}, func(p *kmsg.BeginQuorumEpochRequestTopicPartition) int32 { return p.Partition })
	resp.ErrorCode = s.checkRequest(t, req.ClusterID, p != nil, &req.UnknownTags, &resp.UnknownTags)
	if resp.ErrorCode != 0 {
		return resp
	}
	m := raft.BeginQuorumEpoch{Epoch: p.LeaderEpoch, LeaderID: p.LeaderID, Voter: raft.NoReplica()}
	if req.Version >= 1 {
		m.Voter = replicaKey(req.VoterID, p.VoterDirectoryID)
	}
	m.Endpoints = endpointsOf(req.LeaderEndpoints)
	reply, _, ok := s.inbox.request(t, m, 0)
	if !ok {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp
	}
	out := kmsg.NewBeginQuorumEpochResponseTopicPartition()
	out.ErrorCode = reply.Code
	out.LeaderID = reply.LeaderID
	out.LeaderEpoch = reply.Epoch
	topic := kmsg.NewBeginQuorumEpochResponseTopic()
	topic.Topic = ClusterMetadata
	topic.Partitions = []kmsg.BeginQuorumEpochResponseTopicPartition{out}
	resp.Topics = append(resp.Topics, topic)
	if req.Version >= 1 {
		resp.NodeEndpoints = leaderNode[kmsg.BeginQuorumEpochResponseNodeEndpoint](listener, reply)
	}
	return resp
}

func (c *codec) endRequest(m raft.EndQuorumEpoch) kmsg.Request {
	p := kmsg.NewEndQuorumEpochRequestTopicPartition()
	p.LeaderID, p.LeaderEpoch = m.LeaderID, m.Epoch
	for _, k := range m.Preferred {
		candidate := kmsg.NewEndQuorumEpochRequestTopicPartitionPreferredCandidate()
		candidate.CandidateID = k.ID
		candidate.CandidateDirectoryID = k.Directory
		p.PreferredCandidates = append(p.PreferredCandidates, candidate)
	}
	topic := kmsg.NewEndQuorumEpochRequestTopic()
	topic.Topic = ClusterMetadata
	topic.Partitions = []kmsg.EndQuorumEpochRequestTopicPartition{p}
	r := kmsg.NewPtrEndQuorumEpochRequest()
	r.Version = endVersion
	r.ClusterID = c.self.wireClusterID()
	r.Topics = append(r.Topics, topic)
	r.LeaderEndpoints = listenersOf[kmsg.EndQuorumEpochRequestLeaderEndpoint](m.Endpoints)
	return r
}

func (c *codec) endReply(r *kmsg.EndQuorumEpochResponse) (raft.Reply, []byte, error) {
	p := metadataPartition(r.Topics, func(t *kmsg.EndQuorumEpochResponseTopic) (string, []kmsg.EndQuorumEpochResponseTopicPartition) {
		return t.Topic, t.Partitions
	}, func(p *kmsg.EndQuorumEpochResponseTopicPartition) int32 { return p.Partition })
	if r.ErrorCode != 0 || p == nil {
		return raft.Reply{}, nil, responseError(r.ErrorCode)
	}
	reply := raft.Reply{Code: p.ErrorCode, Epoch: p.LeaderEpoch, LeaderID: p.LeaderID, HighWatermark: -1}
	reply.Endpoints = leaderAmong(c, p.LeaderID, r.NodeEndpoints)
	return reply, nil, nil
}

func (s *server) endQuorumEpoch(t *task.T, req *kmsg.EndQuorumEpochRequest, listener string) *kmsg.EndQuorumEpochResponse {
	resp := kmsg.NewPtrEndQuorumEpochResponse()
	p := metadataPartition(req.Topics, func(t *kmsg.EndQuorumEpochRequestTopic) (string, []kmsg.EndQuorumEpochRequestTopicPartition) {
		return t.Topic, t.Partitions
	}, func(p *kmsg.EndQuorumEpochRequestTopicPartition) int32 { return p.Partition })
	resp.ErrorCode = s.checkRequest(t, req.ClusterID, p != nil, &req.UnknownTags, &resp.UnknownTags)
	if resp.ErrorCode != 0 {
		return resp
	}
	m := raft.EndQuorumEpoch{Epoch: p.LeaderEpoch, LeaderID: p.LeaderID}
	for _, id := range p.PreferredSuccessors {
		m.Preferred = append(m.Preferred, raft.ReplicaKey{ID: id})
	}
	for _, c := range p.PreferredCandidates {
		m.Preferred = append(m.Preferred, raft.ReplicaKey{ID: c.CandidateID, Directory: c.CandidateDirectoryID})
	}
	m.Endpoints = endpointsOf(req.LeaderEndpoints)
	reply, _, ok := s.inbox.request(t, m, 0)
	if !ok {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp
	}
	out := kmsg.NewEndQuorumEpochResponseTopicPartition()
	out.ErrorCode = reply.Code
	out.LeaderID = reply.LeaderID
	out.LeaderEpoch = reply.Epoch
	topic := kmsg.NewEndQuorumEpochResponseTopic()
	topic.Topic = ClusterMetadata
	topic.Partitions = []kmsg.EndQuorumEpochResponseTopicPartition{out}
	resp.Topics = append(resp.Topics, topic)
	if req.Version >= 1 {
		resp.NodeEndpoints = leaderNode[kmsg.EndQuorumEpochResponseNodeEndpoint](listener, reply)
	}
	return resp
}
