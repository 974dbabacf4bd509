package testcluster

// These functions do at once what a coordinator does after a client has been silent for its timeout.

import (
	"context"
	"errors"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaveEpoch is the member epoch with which a heartbeat leaves its group (KIP-848).
const leaveEpoch = -1

// Session is the membership of a client in a group of any type.
type Session struct {
	// Heartbeat is the API of the member's heartbeats.
	Heartbeat     kmsg.Key
	Group, Member string
}

// ExpireSession removes a member from its group.
func (c *Cluster) ExpireSession(ctx context.Context, s Session) error {
	switch s.Heartbeat {
	case kmsg.ShareGroupHeartbeat:
		return c.tellCoordinator(ctx, &kmsg.ShareGroupHeartbeatRequest{GroupID: s.Group, MemberID: s.Member, MemberEpoch: leaveEpoch}, 1)
	case kmsg.StreamsGroupHeartbeat:
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		req.Group = s.Group
		req.MemberID = s.Member
		req.MemberEpoch = leaveEpoch
		return c.tellCoordinator(ctx, req, 0)
	}
	return c.tellCoordinator(ctx, &kmsg.LeaveGroupRequest{Group: s.Group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: s.Member}}}, 4)
}

// Transaction identifies the current transaction of a producer.
type Transaction struct {
	ID         string
	ProducerID int64
	Epoch      int16
}

// ExpireTransaction aborts a transaction, and raises its producer's epoch. It cannot harm a successor of the producer,
// because that one has a higher epoch.
func (c *Cluster) ExpireTransaction(ctx context.Context, t Transaction) error {
	return c.tellCoordinator(ctx, &kmsg.EndTxnRequest{TransactionalID: t.ID, ProducerID: t.ProducerID, ProducerEpoch: t.Epoch}, 5)
}

// tellCoordinator sends a request to each node until the coordinator has got it. The response must have a field ErrorCode.
func (c *Cluster) tellCoordinator(ctx context.Context, req kmsg.Request, version int16) error {
	return retry(ctx, func() error {
		for _, n := range c.availableNodes() {
			resp, err := request[kmsg.Response](ctx, n, req, version)
			if err == nil {
				err = firstError(int16(reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").Int()))
			}
			if err == nil || (isPermanent(err) && !errors.Is(err, kerr.ConcurrentTransactions)) {
				return err
			}
		}
		return retriableError{kerr.CoordinatorNotAvailable}
	})
}
