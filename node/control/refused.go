package control

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// refused reports whether resp says that its sender is not the active controller, in which case the request
// had no effect. If a response type has no top-level error code, every entry carries the error, so checking
// the first is enough.
func refused(resp kmsg.Response) bool {
	code, ok := codeOf(resp)
	return ok && (code == kerr.NotController.Code || code == kerr.NotLeaderForPartition.Code)
}

// codeOf returns a response's top-level error code, or else the code of its first entry.
func codeOf(resp kmsg.Response) (code int16, ok bool) {
	switch r := resp.(type) {
	case *kmsg.BrokerRegistrationResponse:
		return r.ErrorCode, true
	case *kmsg.BrokerHeartbeatResponse:
		return r.ErrorCode, true
	case *kmsg.ControllerRegistrationResponse:
		return r.ErrorCode, true
	case *kmsg.UnregisterBrokerResponse:
		return r.ErrorCode, true
	case *kmsg.UnregisterControllerResponse:
		return r.ErrorCode, true
	case *kmsg.AlterPartitionResponse:
		return r.ErrorCode, true
	case *kmsg.AllocateProducerIDsResponse:
		return r.ErrorCode, true
	case *kmsg.AssignReplicasToDirsResponse:
		return r.ErrorCode, true
	case *kmsg.AlterPartitionAssignmentsResponse:
		return r.ErrorCode, true
	case *kmsg.ListPartitionReassignmentsResponse:
		return r.ErrorCode, true
	case *kmsg.UpdateFeaturesResponse:
		return r.ErrorCode, true
	case *kmsg.CreateDelegationTokenResponse:
		return r.ErrorCode, true
	case *kmsg.RenewDelegationTokenResponse:
		return r.ErrorCode, true
	case *kmsg.ExpireDelegationTokenResponse:
		return r.ErrorCode, true
	case *kmsg.DescribeQuorumResponse:
		return describeQuorumCode(r), true
	case *kmsg.AddRaftVoterResponse:
		return r.ErrorCode, true
	case *kmsg.RemoveRaftVoterResponse:
		return r.ErrorCode, true
	case *kmsg.UpdateRaftVoterResponse:
		return r.ErrorCode, true
	}
	return partCode(resp)
}

func partCode(resp kmsg.Response) (code int16, ok bool) {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return first(r.Topics, func(x *kmsg.CreateTopicsResponseTopic) int16 { return x.ErrorCode })
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		return first(r.Results, func(x *kmsg.AlterUserSCRAMCredentialsResponseResult) int16 { return x.ErrorCode })
	case *kmsg.CreateACLsResponse:
		return first(r.Results, func(x *kmsg.CreateACLsResponseResult) int16 { return x.ErrorCode })
	case *kmsg.DeleteACLsResponse:
		return first(r.Results, func(x *kmsg.DeleteACLsResponseResult) int16 { return x.ErrorCode })
	case *kmsg.AlterClientQuotasResponse:
		return first(r.Entries, func(x *kmsg.AlterClientQuotasResponseEntry) int16 { return x.ErrorCode })
	case *kmsg.DeleteTopicsResponse:
		return first(r.Topics, func(x *kmsg.DeleteTopicsResponseTopic) int16 { return x.ErrorCode })
	case *kmsg.CreatePartitionsResponse:
		return first(r.Topics, func(x *kmsg.CreatePartitionsResponseTopic) int16 { return x.ErrorCode })
	case *kmsg.AlterConfigsResponse:
		return first(r.Resources, func(x *kmsg.AlterConfigsResponseResource) int16 { return x.ErrorCode })
	case *kmsg.IncrementalAlterConfigsResponse:
		return first(r.Resources, func(x *kmsg.IncrementalAlterConfigsResponseResource) int16 { return x.ErrorCode })
	case *kmsg.ElectLeadersResponse:
		if r.Version >= 1 {
			return r.ErrorCode, true
		}
		for i := range r.Topics {
			ps := r.Topics[i].Partitions
			return first(ps, func(x *kmsg.ElectLeadersResponseTopicPartition) int16 { return x.ErrorCode })
		}
	}
	return 0, false
}

func first[V any](list []V, code func(*V) int16) (int16, bool) {
	if len(list) == 0 {
		return 0, false
	}
	return code(&list[0]), true
}

func describeQuorumCode(r *kmsg.DescribeQuorumResponse) int16 {
	if r.ErrorCode != 0 || len(r.Topics) == 0 || len(r.Topics[0].Partitions) == 0 {
		return r.ErrorCode
	}
	return r.Topics[0].Partitions[0].ErrorCode
}
