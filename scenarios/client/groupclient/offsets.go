package groupclient

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/groups"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Committer tests the committed offset of partition 0 with random operations: commits, transactions,
// deletions, joins and rebalances. It works through a series of groups that no other client uses, and abandons
// a group after a write with an unknown outcome. The groups that were not abandoned are read again later,
// after failovers and compaction.
type Committer struct {
	// Topic is the topic whose offsets are committed. It must have at least two partitions.
	Topic *client.Topic
	// Pause is the typical wait between two operations. Commits with a short retention use a retention time of
	// similar length.
	Pause time.Duration

	histories, complete []*offsetHistory
}

// offsetHistory is the history of one group. spans holds the event numbers at which each operation began and
// ended.
type offsetHistory struct {
	groups.Offsets
	spans [][2]int64
}

// Check verifies each group's operations. Some faults are allowed to lose data. If such a loss may have
// removed an offset that was written or read, the group's later operations are not checked. lossesOf returns
// the losses of the partitions that store a group's offsets and its transactional id.
func (c *Committer) Check(lossesOf func(group string) checker.Losses) (v checker.Verdict) {
	for _, h := range c.histories {
		judged := len(h.Ops)
		for _, loss := range lossesOf(h.Group) {
			touched := slices.ContainsFunc(h.spans, func(s [2]int64) bool { return checker.Losses{loss}.Overlap(s[0], s[1]) })
			if i := slices.IndexFunc(h.spans, func(s [2]int64) bool { return s[1] >= loss.At }); touched && i >= 0 {
				judged = min(judged, i)
			}
		}
		v.Count(checker.GroupOffsets, len(h.Ops))
		for range h.Ops[judged:] {
			v.Excuse(checker.GroupOffsets, checker.LossWindow)
		}
		v.Merge((&groups.Offsets{Group: h.Group, Ops: h.Ops[:judged]}).Check())
	}
	return v
}

// session is the Committer's state for one group. Its operation methods return false if the outcome is
// unknown.
type session struct {
	*link
	c       *Committer
	history *offsetHistory
	since   int64 // the event after which the current operation began
	next    int64 // the last offset written

	member  wire.Member // an Outsider while the group has no member
	classic bool
	// protocolType is that of a classic member. A coordinator knows the subscriptions only of the type "consumer".
	protocolType string

	txn      *link
	producer *wire.Producer // nil outside a transaction
	witness  int64          // the offset that the open transaction has sent for partition 1 (see endTxn)
}

// Run tests one new group after another, up to 30, until the fault phase ends.
func (c *Committer) Run(t *task.T, e *client.Env) {
	for n := 0; n < 30 && !e.Enough() && !t.Stopping(); n++ {
		s := c.open(e, &offsetHistory{Offsets: groups.Offsets{Group: fmt.Sprintf("%s-%d%s", e.Name, n, idSuffix)}})
		c.histories = append(c.histories, s.history)
		if s.run(t) {
			c.complete = append(c.complete, s.history)
		}
		s.Close()
		s.txn.Close()
		if len(c.complete) > 0 {
			c.reread(t, e, c.complete[e.Rand.IntN(len(c.complete))])
		}
	}
}

// ReadAll fetches the committed offset once more for every group that was not abandoned.
func (c *Committer) ReadAll(t *task.T, e *client.Env) {
	for _, h := range c.complete {
		c.reread(t, e, h)
	}
}

func (c *Committer) open(e *client.Env, h *offsetHistory) *session {
	return &session{
		link: groupLink(e, h.Group), txn: newLink(e, client.TxnCoordinator(h.Group)),
		c: c, history: h, since: int64(e.Rec.Now()), member: wire.Outsider(h.Group),
	}
}

func (c *Committer) reread(t *task.T, e *client.Env, h *offsetHistory) {
	s := c.open(e, h)
	s.observe(t)
	s.Close()
}

func (s *session) run(t *task.T) bool {
	// Each group uses only a subset of the operations, so that particular sequences of them occur often.
	ops := []func(*task.T) bool{s.commit, s.commit}
	for _, family := range [][]func(*task.T) bool{{s.stage, s.endTxn}, {s.join, s.join}, {s.leave, s.delete}} {
		if s.OneIn(2) {
			ops = append(ops, family...)
		}
	}
	for left := 3 + s.Rand.IntN(12); left > 0 && !s.Enough() && !t.Stopping(); {
		if !s.connect(t) {
			continue
		}
		left--
		if !ops[s.Rand.IntN(len(ops))](t) {
			return false
		}
		if s.OneIn(3) {
			s.sleep(t, 3*s.c.Pause)
		}
		s.observe(t)
	}
	s.record(groups.Unsubscribe, 0)
	s.member = wire.Outsider(s.key)
	return s.endTxn(t)
}

func (s *session) record(kind groups.Kind, offset int64) bool {
	now := int64(s.Rec.Stamp())
	s.history.Ops = append(s.history.Ops, groups.Op{Kind: kind, Offset: offset})
	s.history.spans = append(s.history.spans, [2]int64{s.since, now})
	s.since = now
	return true
}

func (s *session) fetch(t *task.T, index int32, stable bool) (offset int64, ok bool) {
	resp, code := s.read(t, s.c.Topic, wire.OffsetFetch(7, s.key, s.c.Topic.Name, index, stable))
	if code != 0 {
		return 0, false
	}
	return resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset, true
}

// observe reads the committed offset. It then checks whether s.member is still in the group, because the
// offset must not have expired if a subscribed member was present all along.
func (s *session) observe(t *task.T) {
	kind := []groups.Kind{groups.Read, groups.ReadStable}[s.Rand.IntN(2)]
	offset, ok := s.fetch(t, 0, kind == groups.ReadStable)
	if !ok {
		return
	}
	probe := s.heartbeat()
	if s.classic { // use SyncGroup because, unlike Heartbeat, it fails while a coordinator loads
		probe = s.member.Sync(0, "")
	}
	if s.hasMember() && !s.succeeds(t, probe) {
		s.record(groups.Unsubscribe, 0)
	}
	s.record(kind, offset)
}

func (s *session) commit(t *task.T) bool {
	s.next++
	req := commitRequest(s.member, 9, s.next, partition{Topic: s.c.Topic})
	kind := groups.Commit
	if (!s.hasMember() || s.classic) && !s.OneIn(3) {
		req.Version = s.Version(2, 4)
		req.RetentionTimeMillis = s.Rand.Int64N(s.c.Pause.Milliseconds())
		kind = groups.CommitExpiring
	}
	return s.succeeds(t, req) && s.record(kind, s.next)
}

func (s *session) delete(t *task.T) bool {
	asked := []kmsg.OffsetDeleteRequestTopicPartition{{}}
	if s.producer == nil {
		asked = append(asked, kmsg.OffsetDeleteRequestTopicPartition{Partition: 1})
	}
	var req kmsg.Request = &kmsg.OffsetDeleteRequest{Group: s.key, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: s.c.Topic.Name, Partitions: asked}}}
	if s.producer == nil && s.OneIn(2) { // the second group has the same coordinator, and does not exist
		req = &kmsg.DeleteGroupsRequest{Version: s.Version(0, 3), Groups: []string{s.key, strings.TrimSuffix(s.key, idSuffix) + "-C#"}}
	}
	resp, code := s.read(t, s.c.Topic, req) // s.read first proves the coordinator current; a deposed one could reject the deletion from stale state
	if r, ok := resp.(*kmsg.DeleteGroupsResponse); ok {
		code = r.Groups[slices.IndexFunc(r.Groups, func(g kmsg.DeleteGroupsResponseGroup) bool { return g.Group == s.key })].ErrorCode
	}
	switch code {
	case 0:
		return s.record(groups.Delete, 0)
	case kerr.GroupIDNotFound.Code, kerr.NonEmptyGroup.Code, kerr.GroupSubscribedToTopic.Code:
		return true
	}
	return false
}

func (s *session) heartbeat() kmsg.Request {
	req := s.member.ConsumerHeartbeat(1)
	req.RebalanceTimeoutMillis = 10_000
	req.SubscribedTopicNames = []string{s.c.Topic.Name}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return req
}

func (s *session) hasMember() bool { return s.member.ID != "" }

// join adds a member with either protocol if the group has none. If the group has a classic member, that
// member rejoins, and the next call of observe completes the rebalance.
func (s *session) join(t *task.T) bool {
	if !s.hasMember() {
		s.classic = s.OneIn(2)
		s.protocolType = []string{"consumer", "consumer", "connect"}[s.Rand.IntN(3)]
	} else if !s.classic {
		return true
	}
	var req kmsg.Request
	if s.classic {
		subscription := kmsg.ConsumerMemberMetadata{Topics: []string{s.c.Topic.Name}}
		join := s.member.Join(s.Version(0, 3), 10*time.Second, 10*time.Second, subscription.AppendTo(nil), "roundrobin")
		req = join
		join.ProtocolType = s.protocolType
	} else {
		s.member = wire.Member{Group: s.key, ID: s.Name}
		req = s.heartbeat()
	}
	resp, code := s.call(t, req)
	s.member.Adopt(resp)
	return code == 0 && s.record(groups.Subscribe, 0)
}

func (s *session) leave(t *task.T) bool {
	if !s.hasMember() {
		return true
	}
	req := s.member.Leave(0)
	s.member = wire.Outsider(s.key)
	return s.record(groups.Unsubscribe, 0) && s.succeeds(t, req)
}

// stage commits an offset in the open transaction, or in a new one.
func (s *session) stage(t *task.T) bool {
	if s.producer == nil {
		p := wire.NewProducer(s.key)
		resp, code := s.txn.call(t, p.Init(2, 10*time.Second))
		p.Adopt(resp)
		if code != 0 || !s.txn.succeeds(t, p.AddOffsets(0, s.key)) {
			return true // the outcome is known, because nothing has been sent to the group yet
		}
		s.producer = &p
	}
	s.next++
	s.witness = s.next
	req := s.producer.Commit(s.Version(0, 4), wire.Outsider(s.key), s.c.Topic.Name, s.c.Topic.ID, s.next, 0, 1)
	return s.succeeds(t, req) && s.record(groups.Stage, s.next)
}

// endTxn ends the open transaction. Only transactions commit offsets for partition 1, so that partition's
// offset shows whether this one committed.
func (s *session) endTxn(t *task.T) bool {
	p := s.producer
	if p == nil {
		return true
	}
	s.producer = nil
	s.txn.call(t, p.End(0, !s.OneIn(4)))
	for range 10 {
		s.sleep(t, s.c.Pause)
		if offset, ok := s.fetch(t, 1, true); ok && offset == s.witness {
			return s.record(groups.CommitTxn, 0)
		} else if ok {
			return s.record(groups.AbortTxn, 0)
		}
	}
	return false
}
