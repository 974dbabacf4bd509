package api

// FindCoordinator: which broker coordinates a group or a transactional id.
//
//	0  groups    1  key types, throttle time, error message    3  flexible
//	4  several keys    5  TRANSACTION_ABORTABLE    6  share groups
//
// It creates __consumer_offsets or __transaction_state on first use.
// Share groups are not served: INVALID_REQUEST.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/coord"
	"seedlog/node/internal/acl"
)

const (
	findCoordinatorKeys = 4

	coordinatorGroup       = 0
	coordinatorTransaction = 1
)

func (s *Service) findCoordinator(t *task.T, r *conn.Request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	allowed := func(key string) bool { return callerOf(r).Can(acl.Describe, coordinated(req.CoordinatorType, key)) }
	wanted := req.Version < findCoordinatorKeys && allowed(req.CoordinatorKey) || slices.ContainsFunc(req.CoordinatorKeys, allowed)
	// Once, however many groups are asked for: it may take seconds, and fail.
	if wanted && req.CoordinatorType == coordinatorGroup {
		s.ensureTopic(t, coord.Topic)
	} else if wanted && req.CoordinatorType == coordinatorTransaction && s.Txns != nil {
		s.ensureTopic(t, coord.TxnTopic)
	}
	if req.Version < findCoordinatorKeys {
		c := s.coordinatorOf(r, req.CoordinatorType, req.CoordinatorKey)
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
		return resp
	}
	seen := make(map[string]bool) // a key that is named again is answered once
	for _, key := range req.CoordinatorKeys {
		if seen[key] {
			continue
		}
		seen[key] = true
		resp.Coordinators = append(resp.Coordinators, s.coordinatorOf(r, req.CoordinatorType, key))
	}
	return resp
}

func (s *Service) coordinatorOf(r *conn.Request, kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	fail := func(e *kerr.Error) kmsg.FindCoordinatorResponseCoordinator {
		c.ErrorCode, c.ErrorMessage = e.Code, ptr(e.Description)
		return c
	}
	name, partitionOf := coord.Topic, coord.GroupPartition
	switch kind {
	case coordinatorGroup:
	case coordinatorTransaction:
		name, partitionOf = coord.TxnTopic, coord.TxnPartition
	default:
		return fail(kerr.InvalidRequest)
	}
	if code := callerOf(r).Authorize(acl.Describe, coordinated(kind, key)); code != 0 {
		return fail(kerr.TypedErrorForCode(code))
	}
	image := s.Image()
	topic := image.Topic(name)
	if topic == nil {
		return fail(kerr.CoordinatorNotAvailable)
	}
	p := topic.Partition(partitionOf(image, key))
	if p == nil {
		return fail(kerr.CoordinatorNotAvailable)
	}
	e, b, ok := aliveBroker(image, p.Leader, r.Conn.Listener())
	if !ok {
		return fail(kerr.CoordinatorNotAvailable)
	}
	c.NodeID, c.Host, c.Port = b.ID, e.Host, int32(e.Port)
	return c
}

// coordinated returns the resource that a coordinator key names.
func coordinated(kind int8, key string) acl.Resource {
	if kind == coordinatorTransaction {
		return acl.TransactionalID(key)
	}
	return acl.Group(key)
}
