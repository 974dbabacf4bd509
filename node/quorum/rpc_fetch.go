package quorum

// Fetch reads the metadata log, for a replica or any other client.
//
//	v12  the last version with a topic name
//	v13  the topic ID
//	v15  the replica ID moves to a tagged field
//	v16  the leader's endpoint
//	v17  the replica's directory ID
//	v18  the replica's high watermark

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/raft"
	"seedlog/node/tagged"
)

func (c *codec) fetchRequest(m raft.Fetch, maxBytes int32) kmsg.Request {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch = m.Epoch
	p.FetchOffset = m.Offset
	p.LastFetchedEpoch = m.LastEpoch
	p.LogStartOffset = -1
	p.PartitionMaxBytes = maxBytes
	p.ReplicaDirectoryID = m.Replica.Directory
	p.HighWatermark = m.HighWatermark
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID = ClusterMetadata, ClusterMetadataID()
	topic.Partitions = append(topic.Partitions, p)
	r := kmsg.NewPtrFetchRequest()
	r.Version = fetchVersion
	r.ClusterID = c.self.wireClusterID()
	r.ReplicaState.ID = m.Replica.ID
	r.MaxWaitMillis = int32(m.MaxWait / time.Millisecond)
	r.MaxBytes = maxBytes
	r.SessionEpoch = -1
	r.Topics = append(r.Topics, topic)
	if c.tagFetch != nil {
		c.tagFetch(&r.UnknownTags)
	}
	if m.CatchingUp {
		tagged.CatchingUp.Set(&r.UnknownTags)
	}
	return r
}

func (c *codec) fetchReply(r *kmsg.FetchResponse) (raft.Reply, []byte, error) {
	p := fetchedPartition(r)
	if r.ErrorCode != 0 || p == nil {
		return raft.Reply{}, nil, responseError(r.ErrorCode)
	}
	reply := raft.Reply{
		Code: p.ErrorCode, Epoch: p.CurrentLeader.LeaderEpoch, LeaderID: p.CurrentLeader.LeaderID,
		HighWatermark: p.HighWatermark, LogStart: p.LogStartOffset,
	}
	for _, b := range r.Brokers {
		if b.NodeID == reply.LeaderID {
			reply.Endpoints = c.endpoint(b.Host, b.Port)
		}
	}
	var records []byte
	switch {
	case p.DivergingEpoch.Epoch >= 0:
		reply.Diverging = &raft.EpochEnd{Epoch: p.DivergingEpoch.Epoch, EndOffset: p.DivergingEpoch.EndOffset}
	case p.SnapshotID.Epoch >= 0 || p.SnapshotID.EndOffset >= 0:
		reply.Snapshot = &raft.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch}
	default:
		// The batches point into the connection's buffer, which the next response overwrites.
		records = slices.Clone(p.RecordBatches)
		reply.Records = len(records) > 0
	}
	return reply, records, nil
}

func fetchedPartition(r *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition {
	if len(r.Topics) != 1 || r.Topics[0].TopicID != ClusterMetadataID() || len(r.Topics[0].Partitions) != 1 || r.Topics[0].Partitions[0].Partition != 0 {
		return nil
	}
	return &r.Topics[0].Partitions[0]
}

func (s *server) fetch(t *task.T, req *kmsg.FetchRequest, listener string) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	p := metadataPartition(req.Topics, func(t *kmsg.FetchRequestTopic) (string, []kmsg.FetchRequestTopicPartition) {
		name := t.Topic
		if req.Version >= 13 && t.TopicID == ClusterMetadataID() {
			name = ClusterMetadata
		}
		return name, t.Partitions
	}, func(p *kmsg.FetchRequestTopicPartition) int32 { return p.Partition })
	clusterID := req.ClusterID
	if p != nil && p.FetchOffset == 0 && !s.self.isOtherCluster(clusterID) {
		clusterID = nil // skip checkGeneration: an empty log has no records from before a quorum recovery that could conflict
	}
	resp.ErrorCode = s.checkRequest(t, clusterID, p != nil, &req.UnknownTags, &resp.UnknownTags)
	if resp.ErrorCode != 0 {
		return resp
	}
	m := raft.Fetch{
		Epoch: p.CurrentLeaderEpoch, Replica: raft.ReplicaKey{ID: req.ReplicaID, Directory: p.ReplicaDirectoryID},
		Offset: p.FetchOffset, LastEpoch: p.LastFetchedEpoch, HighWatermark: -1, MaxWait: time.Duration(req.MaxWaitMillis) * time.Millisecond,
	}
	if req.Version >= 15 {
		m.Replica.ID = req.ReplicaState.ID
	}
	if m.Replica.ID < 0 {
		m.Replica = raft.NoReplica()
	}
	if req.Version >= 18 {
		m.HighWatermark = p.HighWatermark
	}
	m.CatchingUp = tagged.CatchingUp.In(&req.UnknownTags)
	reply, records, ok := s.inbox.request(t, m, min(req.MaxBytes, p.PartitionMaxBytes))
	if !ok {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp
	}
	s.filter.refresh(&resp.UnknownTags, reply.Snapshot != nil)
	if reply.Code == 0 && s.outage.isUnsettled(t.Now(), reply.Epoch, reply.HighWatermark) {
		tagged.UnsettledOutage.Set(&resp.UnknownTags)
	}
	fillFetchResponse(resp, req.Version, listener, &reply, records)
	return resp
}

func fillFetchResponse(resp *kmsg.FetchResponse, version int16, listener string, reply *raft.Reply, records []byte) {
	out := kmsg.NewFetchResponseTopicPartition()
	out.ErrorCode = reply.Code
	out.HighWatermark = reply.HighWatermark
	out.LastStableOffset = reply.HighWatermark
	out.LogStartOffset = reply.LogStart
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = reply.LeaderID, reply.Epoch
	if d := reply.Diverging; d != nil {
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = d.Epoch, d.EndOffset
	}
	if s := reply.Snapshot; s != nil {
		out.SnapshotID.Epoch, out.SnapshotID.EndOffset = s.Epoch, s.EndOffset
	}
	out.RecordBatches = records
	topic := kmsg.NewFetchResponseTopic()
	topic.Topic, topic.TopicID = ClusterMetadata, ClusterMetadataID()
	topic.Partitions = append(topic.Partitions, out)
	resp.Topics = append(resp.Topics, topic)
	if e, ok := endpointFor(listener, reply.Endpoints); ok && version >= 16 && reply.LeaderID >= 0 {
		b := kmsg.NewFetchResponseBroker()
		b.NodeID = reply.LeaderID
		b.Host = e.Host
		b.Port = int32(e.Port)
		resp.Brokers = append(resp.Brokers, b)
	}
}
