package quorum

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/node/raft"
)

// codec converts the Raft core's outgoing messages to Kafka requests, and Kafka responses to raft.Reply
// values. It has no state of its own. Each API's conversions are in an rpc_*.go file.
type codec struct {
	self     *localNode
	tagFetch func(*kmsg.Tags) // adds tagged fields to each Fetch request, if set; see Env.TagFetch
}

// The versions of the requests that this node sends.
const (
	voteVersion          = 2
	beginVersion         = 1
	endVersion           = 1
	fetchVersion         = 18
	fetchSnapshotVersion = 1
	updateVoterVersion   = 0
	apiVersionsVersion   = 4
)

// encode converts the Raft message s to a Kafka request. A Fetch request takes its maximum size from limit.
func (c *codec) encode(s *raft.Send, limit *sharedLimit) kmsg.Request {
	switch m := s.Body.(type) {
	case raft.Vote:
		return c.voteRequest(m)
	case raft.BeginQuorumEpoch:
		return c.beginRequest(m)
	case raft.EndQuorumEpoch:
		return c.endRequest(m)
	case raft.Fetch:
		return c.fetchRequest(m, limit.next())
	case raft.UpdateVoter:
		return c.updateVoterRequest(m)
	case raft.ApiVersions:
		r := kmsg.NewPtrApiVersionsRequest()
		r.Version = apiVersionsVersion
		r.ClientSoftwareName = "seedlog"
		r.ClientSoftwareVersion = "0"
		return r
	}
	panic(fmt.Sprintf("quorum: a %T is not sent to members", s.Body))
}

// decode converts a Kafka response to a raft.Reply. For a Fetch it also returns a copy of the records.
func (c *codec) decode(resp kmsg.Response) (raft.Reply, []byte, error) {
	if err := refusedGeneration(resp); err != nil {
		return raft.Reply{}, nil, err
	}
	switch r := resp.(type) {
	case *kmsg.VoteResponse:
		return c.voteReply(r)
	case *kmsg.BeginQuorumEpochResponse:
		return c.beginReply(r)
	case *kmsg.EndQuorumEpochResponse:
		return c.endReply(r)
	case *kmsg.FetchResponse:
		return c.fetchReply(r)
	case *kmsg.UpdateRaftVoterResponse:
		return c.updateVoterReply(r)
	case *kmsg.ApiVersionsResponse:
		return apiVersionsReply(r)
	}
	return raft.Reply{}, nil, fmt.Errorf("quorum: unexpected response type %T", resp)
}

// metadataPartition returns a message's entry for the metadata partition. It returns nil if the message lacks
// that entry or lists any other partition.
func metadataPartition[T, P any](topics []T, of func(*T) (name string, partitions []P), index func(*P) int32) *P {
	if len(topics) != 1 {
		return nil
	}
	name, partitions := of(&topics[0])
	if name != ClusterMetadata || len(partitions) != 1 || index(&partitions[0]) != 0 {
		return nil
	}
	return &partitions[0]
}

// errorReply returns the reply for a response that has only a top-level error code.
func errorReply(code int16) raft.Reply {
	return raft.Reply{Code: code, Epoch: -1, LeaderID: raft.None, HighWatermark: -1}
}

// responseError returns the error for a response that has an error code or lacks the metadata partition.
func responseError(code int16) error {
	if err := kerr.ErrorForCode(code); err != nil {
		return err
	}
	return fmt.Errorf("the response lacks the partition %s-0", ClusterMetadata)
}

// replicaKey returns the replica that a request names. A negative ID means no replica.
func replicaKey(id int32, directory meta.UUID) raft.ReplicaKey {
	if id < 0 {
		return raft.NoReplica()
	}
	return raft.ReplicaKey{ID: id, Directory: directory}
}
