package api

// A broker is self-fenced if it is isolated (disconnected from the controller while the rest of the cluster works) or
// if its disk hangs. A self-fenced broker rejects clients' requests, so that the clients turn to other brokers. It
// cannot tell them the new leaders and coordinators, because its metadata may be out of date. It goes on
// serving other nodes, administrative requests, and the partitions that no other broker can take over.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/conn"
	"seedlog/node/meta"
)

// commandLineClient is the client ID of the seedlog command. A self-fenced broker does not close this client's
// connections, so that an operator can still ask what is wrong.
const commandLineClient = "seedlog"

var errSelfFenced = errors.New("this broker is isolated or its disk hangs")

// selfFencedFor reports whether this broker is self-fenced and rejects clients' requests for the partition.
func (s *Service) selfFencedFor(p *meta.Partition) bool {
	status := s.Watchdog.Status()
	if !status.SelfFenced || p == nil {
		return false
	}
	return len(p.ISR) > 1 || (status.Isolated && len(p.Replicas) > 1)
}

// rejectIfSelfFenced handles FindCoordinator and requests to a group or transaction coordinator. If this broker
// is self-fenced, it closes the client's connection without a response and returns true.
func (s *Service) rejectIfSelfFenced(r *conn.Request, reply *conn.Reply) bool {
	switch kmsg.Key(r.Key) {
	case kmsg.FindCoordinator, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
		kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit:
	default:
		return false
	}
	if !s.Watchdog.Status().SelfFenced || fromNode(r) {
		return false
	}
	r.Conn.CloseAfterReply(errSelfFenced)
	reply.None()
	return true
}

// hideLeaderships removes a self-fenced broker's leaderships from a Metadata response. It also closes the
// connection after the response, so that the client turns to another broker.
func (s *Service) hideLeaderships(r *conn.Request, image *meta.Image, resp *kmsg.MetadataResponse) {
	if !s.Watchdog.Status().SelfFenced {
		return
	}
	if clientID(r) != commandLineClient {
		r.Conn.CloseAfterReply(errSelfFenced)
	}
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			if p := &topic.Partitions[i]; p.Leader == s.NodeID && s.selfFencedFor(image.Partition(topic.TopicID, p.Partition)) {
				p.Leader = meta.NoLeader
				p.ErrorCode = kerr.LeaderNotAvailable.Code
			}
		}
	}
}

// givesHint reports whether a response with this error code should name the current leader (KIP-951). A
// self-fenced broker gives no hints, because its metadata may still show it as the leader.
func (s *Service) givesHint(code int16) bool {
	return wantsHint(code) && !s.Watchdog.Status().SelfFenced
}
