package moment

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/testcluster"
)

// expireTimeout bounds the wait for coordinators. What has not expired by then ends by its own timeout.
const expireTimeout = 15 * time.Second

// transaction is a transaction that has not ended.
type transaction struct {
	testcluster.Transaction
	conns      []*connection // those that have carried its requests
	commits    []commit
	partitions map[testcluster.Partition]bool // those to which it has sent records
	orphan     *orphan                        // nil while a running process has the transaction
}

func (x *exchange) transaction(id string, producerID int64, epoch int16) *transaction {
	named := testcluster.Transaction{ID: id, ProducerID: producerID, Epoch: epoch}
	txn := x.transactions[id]
	if txn == nil || txn.Transaction != named {
		fenced := txn != nil && txn.ProducerID == producerID && txn.Epoch > epoch
		txn = &transaction{Transaction: named, partitions: map[testcluster.Partition]bool{}}
		if !fenced {
			put(x.transactions, id, txn)
		}
	}
	if !slices.Contains(txn.conns, x.conn) {
		txn.conns = append(txn.conns, x.conn)
		txn.orphan = nil
	}
	return txn
}

// membership follows the requests with which clients join groups and stay in them.
func (x *exchange) membership(body kmsg.Request) {
	note := func(heartbeat kmsg.Key, group string, member *string, confirmed bool) {
		if member != nil && *member != "" {
			put(x.sessions, testcluster.Session{Heartbeat: heartbeat, Group: group, Member: *member}, x.conn)
		}
		if confirmed {
			x.emit(Confirmed, Event{})
		}
	}
	switch req := body.(type) {
	case *kmsg.LeaveGroupRequest:
		x.emit(Left, Event{Group: req.Group})
	case *kmsg.JoinGroupRequest:
		x.join(req)
		note(kmsg.Heartbeat, req.Group, &req.MemberID, false)
		onResponse(x, func(r *kmsg.JoinGroupResponse) { note(kmsg.Heartbeat, req.Group, &r.MemberID, false) })
	case *kmsg.SyncGroupRequest:
		onResponse(x, func(r *kmsg.SyncGroupResponse) { note(kmsg.Heartbeat, req.Group, &req.MemberID, r.ErrorCode == 0) })
	case *kmsg.HeartbeatRequest:
		onResponse(x, func(r *kmsg.HeartbeatResponse) { note(kmsg.Heartbeat, req.Group, &req.MemberID, r.ErrorCode == 0) })
	case *kmsg.ConsumerGroupHeartbeatRequest:
		x.subscribe(req.Group, req.MemberEpoch, req.SubscribedTopicNames)
		onResponse(x, func(r *kmsg.ConsumerGroupHeartbeatResponse) {
			x.assigned(req.Group, r.Assignment)
			note(kmsg.ConsumerGroupHeartbeat, req.Group, r.MemberID, r.ErrorCode == 0)
		})
	case *kmsg.ShareGroupHeartbeatRequest:
		x.subscribe(req.GroupID, req.MemberEpoch, req.SubscribedTopicNames)
		onResponse(x, func(r *kmsg.ShareGroupHeartbeatResponse) {
			note(kmsg.ShareGroupHeartbeat, req.GroupID, &req.MemberID, r.ErrorCode == 0)
		})
	case *kmsg.StreamsGroupHeartbeatRequest:
		onResponse(x, func(r *kmsg.StreamsGroupHeartbeatResponse) {
			note(kmsg.StreamsGroupHeartbeat, req.Group, &req.MemberID, r.ErrorCode == 0)
		})
	}
}

// Expire removes a process from its groups, so that its successor need not wait for the session timeout. If its
// connections are closed, its open transactions become orphans.
func (w *Watcher) Expire(ctx context.Context, owner Owner) {
	w.expire(ctx, func(c *connection) bool { return c.owner == owner })
}

// ExpireDisconnected is like Expire, for all clients whose connections are closed. It also aborts their transactions.
func (w *Watcher) ExpireDisconnected(ctx context.Context) {
	w.expire(ctx, func(c *connection) bool { return w.conns[c.id] == nil })
	w.AbortOrphans(ctx)
}

// expire ignores errors. They usually mean that the session has ended already.
func (w *Watcher) expire(ctx context.Context, gone func(*connection) bool) {
	ctx, cancel := context.WithTimeout(ctx, expireTimeout)
	defer cancel()
	for _, s := range w.abandon(gone) {
		_ = w.cluster.ExpireSession(ctx, s)
	}
}

// abandon turns the transactions of the given connections into orphans, and returns their sessions.
func (w *Watcher) abandon(gone func(*connection) bool) (sessions []testcluster.Session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s, c := range w.sessions {
		if gone(c) {
			sessions = append(sessions, s)
			delete(w.sessions, s)
		}
	}
	for _, t := range w.transactions {
		open := slices.ContainsFunc(t.conns, func(c *connection) bool { return w.conns[c.id] != nil })
		if !open && slices.ContainsFunc(t.conns, gone) {
			t.orphan = new(orphan)
		}
	}
	return sessions
}
