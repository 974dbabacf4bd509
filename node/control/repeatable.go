package control

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/rpc/removal"
)

// repeatable reports whether a request may safely be applied twice, with other changes in between. That holds
// if the request only reads, if an epoch or a process's incarnation ID lets the controller reject a stale
// copy, or if a repeat at worst wastes producer IDs.
//
// Other requests must be applied at most once. A repeated CreateTopics could recreate a topic that another
// client has deleted. A repeated AlterPartition could install an ISR that the partition's leader has already
// seen rejected.
func repeatable(req kmsg.Request) bool {
	switch r := req.(type) {
	case *ClientRequest:
		return repeatable(r.Request)
	case *kmsg.AlterPartitionRequest:
		return removal.Is(r)
	case *kmsg.AssignReplicasToDirsRequest, *kmsg.AllocateProducerIDsRequest,
		*kmsg.BrokerRegistrationRequest, *kmsg.BrokerHeartbeatRequest, *kmsg.ControllerRegistrationRequest,
		*kmsg.DescribeQuorumRequest, *kmsg.ListPartitionReassignmentsRequest:
		return true
	}
	return false
}

// unsettled reports whether a response leaves it unknown if the change will be committed, because the
// controller lost its leadership or timed out.
func unsettled(resp kmsg.Response) bool {
	code, ok := codeOf(resp)
	return ok && code == kerr.RequestTimedOut.Code
}
