package quorum

// AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter ask the leader to change the voter set (KIP-853).
// AddRaftVoter v1 can request a response before the change is committed. The leader sends ApiVersions to learn
// which levels of kraft.version a new voter supports.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/raft"
)

func (s *server) addVoter(t *task.T, req *kmsg.AddRaftVoterRequest) *kmsg.AddRaftVoterResponse {
	resp := kmsg.NewPtrAddRaftVoterResponse()
	if s.self.isOtherCluster(req.ClusterID) {
		resp.ErrorCode, resp.ErrorMessage = s.self.otherClusterError(*req.ClusterID)
		return resp
	}
	v := raft.Voter{Key: raft.ReplicaKey{ID: req.VoterID, Directory: req.VoterDirectoryID}, Endpoints: endpointsOf(req.Listeners)}
	if !s.self.reachable(v.Endpoints) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		resp.ErrorMessage = text("Add voter request didn't include the endpoint for the default listener " + s.self.listener)
		return resp
	}
	reply, _, ok := s.inbox.request(t, raft.AddVoter{
		Voter: v, Timeout: time.Duration(req.TimeoutMillis) * time.Millisecond, AckWhenAppended: req.Version >= 1 && !req.AckWhenCommitted,
	}, 0)
	resp.ErrorCode, resp.ErrorMessage = adminResult(reply, ok)
	return resp
}

func (s *server) removeVoter(t *task.T, req *kmsg.RemoveRaftVoterRequest) *kmsg.RemoveRaftVoterResponse {
	resp := kmsg.NewPtrRemoveRaftVoterResponse()
	switch {
	case s.self.isOtherCluster(req.ClusterID):
		resp.ErrorCode, resp.ErrorMessage = s.self.otherClusterError(*req.ClusterID)
		return resp
	case req.VoterID < 0 || req.VoterDirectoryID == (meta.UUID{}):
		resp.ErrorCode = kerr.InvalidRequest.Code
		resp.ErrorMessage = text("Remove voter request didn't include a valid voter")
		return resp
	}
	reply, _, ok := s.inbox.request(t, raft.RemoveVoter{Voter: raft.ReplicaKey{ID: req.VoterID, Directory: req.VoterDirectoryID}}, 0)
	resp.ErrorCode, resp.ErrorMessage = adminResult(reply, ok)
	return resp
}

func (s *server) updateVoter(t *task.T, req *kmsg.UpdateRaftVoterRequest, listener string) *kmsg.UpdateRaftVoterResponse {
	resp := kmsg.NewPtrUpdateRaftVoterResponse()
	v := raft.Voter{
		Key: raft.ReplicaKey{ID: req.VoterID, Directory: req.VoterDirectoryID}, Endpoints: endpointsOf(req.Listeners),
		MinKRaftVersion: req.KRaftVersionFeature.MinSupportedVersion, MaxKRaftVersion: req.KRaftVersionFeature.MaxSupportedVersion,
	}
	switch {
	case s.self.checkGeneration(req.ClusterID, &resp.UnknownTags) != 0:
		resp.ErrorCode = kerr.InconsistentClusterID.Code
		return resp
	case v.Key.ID < 0 || v.Key.Directory == (meta.UUID{}) || !s.self.reachable(v.Endpoints), v.MinKRaftVersion < 0 || v.MaxKRaftVersion < v.MinKRaftVersion:
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	resp.ErrorCode = s.filter.admit(t, &req.UnknownTags, &resp.UnknownTags)
	if resp.ErrorCode != 0 {
		return resp
	}
	reply, _, ok := s.inbox.request(t, raft.UpdateVoter{Epoch: req.CurrentLeaderEpoch, Voter: v}, 0)
	if !ok {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		return resp
	}
	resp.ErrorCode = reply.Code
	resp.CurrentLeader.LeaderID, resp.CurrentLeader.LeaderEpoch = reply.LeaderID, reply.Epoch
	if e, ok := endpointFor(listener, reply.Endpoints); ok && reply.LeaderID >= 0 {
		resp.CurrentLeader.Host, resp.CurrentLeader.Port = e.Host, int32(e.Port)
	}
	return resp
}

func (c *codec) updateVoterRequest(m raft.UpdateVoter) kmsg.Request {
	r := kmsg.NewPtrUpdateRaftVoterRequest()
	r.Version = updateVoterVersion
	r.ClusterID = c.self.wireClusterID()
	r.CurrentLeaderEpoch = m.Epoch
	r.VoterID = m.Voter.Key.ID
	r.VoterDirectoryID = m.Voter.Key.Directory
	r.KRaftVersionFeature.MinSupportedVersion = m.Voter.MinKRaftVersion
	r.KRaftVersionFeature.MaxSupportedVersion = m.Voter.MaxKRaftVersion
	r.Listeners = listenersOf[kmsg.UpdateRaftVoterRequestListener](m.Voter.Endpoints)
	return r
}

func (c *codec) updateVoterReply(r *kmsg.UpdateRaftVoterResponse) (raft.Reply, []byte, error) {
	return raft.Reply{
		Code: r.ErrorCode, Epoch: r.CurrentLeader.LeaderEpoch, LeaderID: r.CurrentLeader.LeaderID,
		Endpoints: c.endpoint(r.CurrentLeader.Host, r.CurrentLeader.Port), HighWatermark: -1,
	}, nil, nil
}

func apiVersionsReply(r *kmsg.ApiVersionsResponse) (raft.Reply, []byte, error) {
	reply := errorReply(r.ErrorCode)
	for _, f := range r.SupportedFeatures {
		if f.Name == meta.KRaftVersionFeature {
			reply.MinKRaftVersion, reply.MaxKRaftVersion = f.MinVersion, f.MaxVersion
		}
	}
	return reply, nil, nil
}

// adminResult converts the Raft reply to an administrator's voter change into an error code and message. The
// caller passes ok=false if there is no reply because the node is stopping.
func adminResult(reply raft.Reply, ok bool) (int16, *string) {
	switch {
	case !ok, reply.Code == kerr.KafkaStorageError.Code:
		// The node is stopping or has failed. It may have appended the change, and then the next leader may commit it.
		return kerr.RequestTimedOut.Code, nil
	case reply.Text == "":
		return reply.Code, nil
	}
	return reply.Code, &reply.Text
}

func text(s string) *string { return &s }

func (s *server) raiseVersion(t *task.T, epoch int32, level int16, validateOnly bool) (code int16, why string, err error) {
	reply, _, ok := s.inbox.request(t, raft.RaiseVersion{Epoch: epoch, Version: level, ValidateOnly: validateOnly}, 0)
	switch {
	case !ok, reply.Code == kerr.KafkaStorageError.Code:
		return 0, "", ErrStopping
	case reply.Code == kerr.NotLeaderForPartition.Code, reply.Code == kerr.FencedLeaderEpoch.Code:
		return 0, "", ErrNotLeader
	}
	return reply.Code, reply.Text, nil
}
