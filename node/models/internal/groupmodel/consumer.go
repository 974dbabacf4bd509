package groupmodel

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// Consumer is the model of consumer groups (KIP-848).
var Consumer = model.Model{
	Name: "consumer-group", Doc: "a partition has one owner, also while a group changes its protocol (I25, I27)", Run: runConsumer, Cases: 6,
}

func runConsumer(t *model.T) {
	if t.OneIn(2, "both protocols") {
		runBothProtocols(t)
		return
	}
	g := &consumers{host: consumerHost(t), members: []*consumer{{id: "a"}, {id: "b"}, {id: "c"}}}
	g.assignor = model.Pick(t, "assignor", []*string{nil, new("range")})
	by := func(do func(*consumer)) func() { return func() { do(model.Pick(t, "member", g.members)) } }
	t.Repeat(80, map[string]model.Action{
		"heartbeat": {Weight: 10, Do: by(g.heartbeat)},
		"revoke":    {Weight: 4, Do: by(func(m *consumer) { m.owned = m.assigned })},
		"commit":    {Weight: 3, Do: by(g.commit)},
		"leave":     {Weight: 1, Do: by(g.leave)},
		"failover":  {Weight: 1, Do: g.boot},
		"inspect":   {Weight: 2, Do: g.inspect},
	}, g.checkMembers)
}

// consumers simulates a consumer group whose members follow the protocol, but are slow to revoke partitions
// and sometimes lose heartbeat responses.
type consumers struct {
	*host
	members  []*consumer
	assignor *string
}

type consumer struct {
	id              string
	epoch           int32
	newest          int32 // the member epoch in the coordinator's last response, even if the member never received that response
	assigned, owned []int32
}

func (g *consumers) heartbeat(m *consumer) {
	if m.epoch > 0 && g.t.OneIn(8, "future epoch") {
		g.expect("heartbeat", errName(g.beat(beatOf(m.id, m.newest+1, m.owned...)).ErrorCode), "FENCED_MEMBER_EPOCH")
	}
	req := beatOf(m.id, m.epoch, m.owned...)
	req.ServerAssignor, req.RackID = g.assignor, new("rack of "+m.id)
	if g.t.Spoil(12, func() { req.Group = "" }, func() { req.InstanceID = new(" ") }, func() { req.RackID = new("") }, func() { req.MemberEpoch = -3 },
		func() { req.MemberEpoch, req.RebalanceTimeoutMillis = 0, -1 }) {
		g.expect("an invalid heartbeat", errName(g.beat(req).ErrorCode), "INVALID_REQUEST")
		return
	}
	r := g.beat(req)
	if r.ErrorCode == kerr.FencedMemberEpoch.Code && m.epoch != m.newest {
		g.leave(m)
		return
	}
	if g.expect("heartbeat", errName(r.ErrorCode), "ok"); r.MemberEpoch < m.newest {
		g.t.Fatalf("I26: the epoch of %s fell from %d to %d", m.id, m.newest, r.MemberEpoch)
	}
	if m.newest = r.MemberEpoch; g.t.OneIn(8, "response lost") {
		return
	}
	m.epoch, m.assigned = r.MemberEpoch, nil
	for _, topic := range r.Assignment.Topics { // Assignment is never nil: beatOf sends a full heartbeat, which always gets the assignment
		m.assigned = topic.Partitions
	}
	g.t.Logf("  epoch %d, partitions %v", m.epoch, m.assigned)
	m.owned = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.owned, m.assigned))))
	for _, other := range g.members {
		if other != m && slices.ContainsFunc(other.owned, func(p int32) bool { return slices.Contains(m.owned, p) }) {
			g.t.Fatalf("I25: %q owns %v while %q owns %v", m.id, m.owned, other.id, other.owned)
		}
	}
}

// checkMembers compares the described members with what they have sent. The live shard and a reloaded one both get
// their state from records, so only this comparison shows a field that the records omit.
func (g *consumers) checkMembers() {
	for _, got := range g.query(group.ConsumerDescribe{Group: "g"}).(kmsg.ConsumerGroupDescribeResponseGroup).Members {
		m := g.members[slices.IndexFunc(g.members, func(m *consumer) bool { return m.id == got.MemberID })]
		g.t.Same("the epoch, rack and subscription of "+m.id,
			[]any{got.MemberEpoch, got.RackID, got.SubscribedTopics}, []any{m.newest, new("rack of " + m.id), []string{"t"}})
	}
}

func (g *consumers) leave(m *consumer) {
	g.beat(beatOf(m.id, -1))
	*m = consumer{id: m.id}
}

// commit commits an offset as m, with a random epoch near m's own. The current epoch must be accepted and a
// later one refused. An earlier one must be refused if another member owns the partition (KIP-1251).
func (g *consumers) commit(m *consumer) {
	if m.epoch == 0 {
		return
	}
	memberEpoch, p := m.epoch+model.Range[int32](g.t, "epoch offset", -1, 1), model.Range[int32](g.t, "partition", 0, 3)
	foreign := slices.ContainsFunc(g.members, func(other *consumer) bool { return other != m && slices.Contains(other.owned, p) })
	got := g.commitAs(m.id, memberEpoch, p)
	g.expect("I28: a transactional commit is accepted", g.acceptsTxnCommit(m.id, nil, memberEpoch, p), fmt.Sprint(got == "ok"))
	fetched := g.query(group.Fetch{Group: "g", MemberID: &m.id, MemberEpoch: memberEpoch}).(group.FetchReply).Group.ErrorCode
	g.expect("OffsetFetch", errName(fetched), map[bool]string{true: "ok", false: "STALE_MEMBER_EPOCH"}[memberEpoch == m.newest])
	switch {
	case memberEpoch == m.newest:
		g.expect("I28: commit in the current epoch", got, "ok")
	case memberEpoch > m.newest, foreign:
		g.expect("I28: commit in another epoch", got, "STALE_MEMBER_EPOCH")
	}
}

// inspect checks the group's description, and that the offsets of a subscribed topic cannot be deleted (KIP-496).
func (g *consumers) inspect() {
	want := map[string]int32{}
	for _, m := range g.members {
		if m.newest > 0 {
			want[m.id] = m.newest
		}
	}
	if g.expect("the members' epochs", g.memberEpochs(), fmt.Sprint(want)); len(want) > 0 {
		g.expect("subscribed topics", g.query(deleteOffset(0)).(group.DeleteReply).Subscribed, "map[t:true]")
	}
}

// commitAs commits an offset for partition p of topic "t" as the given member, and returns the name of the
// resulting error code.
func (h *host) commitAs(member string, memberEpoch, p int32) string {
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: member, Generation: memberEpoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p}}},
	}}
	return errName(h.ask(group.Commit{Ticket: h.ticket("commit"), Req: req}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func (h *host) expect(what string, got any, want string) {
	if fmt.Sprint(got) != want {
		h.t.Fatalf("%s: %v, want %s", what, got, want)
	}
}

func beatOf(member string, epoch int32, owned ...int32) *kmsg.ConsumerGroupHeartbeatRequest {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 10_000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(owned) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: meta.UUID{1}, Partitions: owned})
	}
	return req
}

func (h *host) beat(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	return h.ask(group.ConsumerHeartbeat{Ticket: h.ticket("heartbeat"), Req: req}).(*kmsg.ConsumerGroupHeartbeatResponse)
}

func (h *host) joinClassic(member string, instance *string, owned ...int32) *kmsg.JoinGroupResponse {
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: owned}}}
	r, _ := h.ask(group.Join{Ticket: h.ticket("join"), Req: &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", MemberID: member, InstanceID: instance, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 10_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: sub.AppendTo(nil)}},
	}}).(*kmsg.JoinGroupResponse)
	return r
}

// runBothProtocols sends arbitrary classic and consumer requests. The group must keep its limits on size and
// memory, and leave no state behind.
func runBothProtocols(t *model.T) {
	h := consumerHost(t)
	h.cfg.Consumer.MaxSize, h.cfg.Consumer.Upgrade = model.Pick(t, "max size", []int32{1, 2, 100, 100}), !t.OneIn(6, "no upgrade")
	h.cfg.MemoryMaxBytes = model.Pick(t, "memory", []int64{0, 0, 1000, 3000})
	h.shard.SetConfig(h.cfg)
	ids, epochs := []string{"a", "b"}, map[string]int32{}
	// by returns a step that acts for a random member.
	by := func(do func(id string, instance *string, owned []int32)) func() {
		return func() {
			if t.Sometimes(5, "append fails") {
				h.refuse = refused
			}
			do(model.Pick(t, "member", ids), model.Pick(t, "instance", []*string{nil, nil, new("i")}), model.Subset(t, "owned", 0, 2, 0, 1, 2, 3, 4))
			h.refuse = 0
		}
	}
	beat := func(req *kmsg.ConsumerGroupHeartbeatRequest, instance *string) {
		req.InstanceID, req.SubscribedTopicRegex = instance, model.Pick(t, "regex", []*string{nil, new(""), new(".")})
		epochs[req.MemberID] = h.beat(req).MemberEpoch
	}
	beatWith := func(epoch int32) func() {
		return by(func(id string, instance *string, _ []int32) { beat(beatOf(id, epoch), instance) })
	}
	joinClassic := func(id string, instance *string, owned []int32) {
		r := h.joinClassic(id, instance, owned...)
		if r != nil && r.ErrorCode == 0 {
			ids, epochs[r.MemberID] = append(ids, r.MemberID), r.Generation
		}
	}
	t.Repeat(40, map[string]model.Action{
		"join":           {Weight: 1, Do: beatWith(0)},
		"heartbeat":      {Weight: 1, Do: by(func(id string, instance *string, owned []int32) { beat(beatOf(id, epochs[id], owned...), instance) })},
		"leave":          {Weight: 1, Do: beatWith(-1)},
		"static leave":   {Weight: 1, Do: beatWith(-2)},
		"classic join":   {Weight: 1, Do: by(func(_ string, instance *string, owned []int32) { joinClassic("", instance, owned) })},
		"classic rejoin": {Weight: 1, Do: by(joinClassic)},
		"classic sync": {Weight: 1, Do: by(func(id string, _ *string, _ []int32) {
			h.do(group.Sync{Ticket: h.ticket("sync"), Req: &kmsg.SyncGroupRequest{Group: "g", MemberID: id, Generation: epochs[id]}})
		})},
		"classic heartbeat": {Weight: 1, Do: by(func(id string, _ *string, _ []int32) {
			h.do(group.Heartbeat{Ticket: h.ticket("heartbeat"), Req: &kmsg.HeartbeatRequest{Group: "g", MemberID: id, Generation: epochs[id]}})
		})},
		"classic leave": {Weight: 1, Do: by(func(id string, instance *string, _ []int32) {
			members := []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: instance}}
			h.do(group.Leave{Ticket: h.ticket("leave"), Req: &kmsg.LeaveGroupRequest{Version: 3, Group: "g", Members: members}})
		})},
		"wait":     {Weight: 1, Do: by(func(string, *string, []int32) { h.advance(16 * time.Second) })},
		"failover": {Weight: 1, Do: by(func(string, *string, []int32) { h.boot() })},
	}, h.checkLimits)
	h.advance(time.Hour)
	h.checkEmpty()
}

// checkLimits checks the group's size, and that no new group is stored beyond the memory limit.
func (h *host) checkLimits() {
	if members := h.memberEpochs(); len(members) > int(h.cfg.Consumer.MaxSize) {
		h.t.Fatalf("the members %v exceed group.consumer.max.size", members)
	}
	if limit := h.cfg.MemoryMaxBytes; limit > 0 && h.cfg.Memory.Add(0) > limit {
		req := txnCommit(0, 1)
		req.Group = "new"
		h.expect("records of a new group beyond the memory limit", len(h.shard.Handle(group.TxnCommit{Req: req}, h.now).Records), "0")
	}
}
