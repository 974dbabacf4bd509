// Package groupmodel has seeded random tests of the group coordinator (see package sim/model), one for each
// group protocol. In these tests, clients may send stale requests, writes may fail, and the coordinator may
// fail over at any step.
package groupmodel

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/node/meta"
	"seedlog/sim/model"
)

// host drives a group.Shard, the coordinator of one __consumer_offsets partition, as package node/coord does,
// but keeps the log in memory. After every append, the host checks that replaying the log, compacted or not,
// gives the live state (I27 in docs/internals/invariants.md).
type host struct {
	t       *model.T
	cfg     group.Config
	shard   *group.Shard
	now     group.Now
	timers  map[group.TimerKey]clock.Instant
	log     []group.Record
	at      []int64 // at[i] is the wall-clock time at which log[i] was appended
	next    group.Ticket
	open    map[group.Ticket]string
	refuse  int16 // the code that the next append fails with
	onReply func(group.Ticket, any)
	onFx    func(group.Effects)
}

func newHost(t *model.T, cfg group.Config) *host {
	h := &host{t: t, cfg: cfg, now: group.Now{Mono: 0, UnixMs: 1_700_000_000_000}, open: map[group.Ticket]string{}}
	h.boot()
	return h
}

// boot starts a shard from the log, as after a failover. Pending requests are dropped.
func (h *host) boot() {
	h.cfg.Memory = new(task.Int64)
	h.shard = group.NewShard(h.cfg, h.t.Rand)
	h.replayInto(h.shard, h.log)
	h.timers = map[group.TimerKey]clock.Instant{}
	h.open = map[group.Ticket]string{}
	h.finish(h.shard.Loaded(h.now))
}

// loseAfterCompaction simulates a log that loses its tail after compaction. It calls write(), removes the
// records appended during that call and all older records with the same keys, and reloads the shard.
func (h *host) loseAfterCompaction(write func()) {
	kept := len(h.log)
	write()
	lost := slices.Clone(h.log[kept:])
	for i := len(h.log) - 1; i >= 0; i-- {
		if slices.ContainsFunc(lost, func(r group.Record) bool { return slices.Equal(r.Key, h.log[i].Key) }) {
			h.log, h.at = slices.Delete(h.log, i, i+1), slices.Delete(h.at, i, i+1)
		}
	}
	h.boot()
}

func (h *host) replayInto(s *group.Shard, log []group.Record) {
	for i, r := range log {
		if err := s.Replay(int64(i), -1, r.Key, r.Value); err != nil {
			h.t.Fatalf("replay of record %d: %v", i, err)
		}
	}
}

func (h *host) ticket(what string) group.Ticket {
	h.next++
	h.open[h.next] = what
	return h.next
}

func (h *host) do(c group.Command) {
	defer h.checkInvariants()
	fx := h.shard.Handle(c, h.now)
	h.finish(fx)
	if fx.Records == nil {
		return
	}
	if code := h.refuse; code != 0 {
		h.refuse = 0
		h.t.Logf("  append refused: %s", errName(code))
		h.finish(h.shard.Refused(code, h.now))
		h.checkReplay()
		return
	}
	base := int64(len(h.log))
	h.t.Logf("  append %d records", len(fx.Records))
	h.log = append(h.log, fx.Records...)
	for range fx.Records {
		h.at = append(h.at, h.now.UnixMs)
	}
	h.finish(h.shard.Appended(base, h.now))
	h.checkReplay()
}

func (h *host) finish(fx group.Effects) {
	if h.onFx != nil {
		h.onFx(fx)
	}
	for _, e := range fx.Events {
		h.t.Logf("  event %s", e.Name())
	}
	for _, r := range fx.Replies {
		if _, ok := h.open[r.Ticket]; !ok {
			h.t.Fatalf("ticket %d is answered twice, or was never given: %T", r.Ticket, r.Msg)
		}
		delete(h.open, r.Ticket)
		if h.onReply != nil {
			h.onReply(r.Ticket, r.Msg)
		}
	}
	for _, tm := range fx.Timers {
		if tm.At == clock.Never {
			delete(h.timers, tm.Key)
		} else {
			h.timers[tm.Key] = tm.At
		}
	}
}

// advance advances time, and fires the due timers in order.
func (h *host) advance(d time.Duration) {
	end := h.now.Mono.Add(d)
	for {
		key, at := h.earliest()
		if at > end {
			break
		}
		delete(h.timers, key)
		if at > h.now.Mono {
			h.setNow(at)
		}
		h.do(group.Expired{Key: key})
	}
	h.setNow(end)
}

func (h *host) setNow(at clock.Instant) {
	h.now.UnixMs += at.Sub(h.now.Mono).Milliseconds()
	h.now.Mono = at
}

func (h *host) earliest() (group.TimerKey, clock.Instant) {
	best, at := group.TimerKey{}, clock.Never
	for k, a := range h.timers {
		if a < at || a == at && at != clock.Never && timerText(k) < timerText(best) {
			best, at = k, a
		}
	}
	return best, at
}

func timerText(k group.TimerKey) string {
	return fmt.Sprintf("%s timer %s %s", [...]string{"session", "join", "sync", "retention", "group"}[k.Kind], k.Group, k.Member)
}

// compact compacts the first n records: it keeps only the newest record of each key, and drops tombstones.
func compact(log []group.Record, n int) []group.Record {
	last := map[string]int{}
	for i, r := range log[:n] {
		last[string(r.Key)] = i
	}
	var out []group.Record
	for i, r := range log {
		if i >= n || last[string(r.Key)] == i && r.Value != nil {
			out = append(out, r)
		}
	}
	return out
}

func errName(code int16) string {
	if code == 0 {
		return "ok"
	}
	return kerr.TypedErrorForCode(code).Message
}

// consumerHost returns a host whose metadata has the topic "t" with four partitions.
func consumerHost(t *model.T) *host {
	cfg := group.DefaultConfig()
	cfg.Metadata, cfg.InitialRebalanceDelayMs, cfg.Consumer.AssignmentIntervalMs = meta.Empty(), 0, 0
	h := newHost(t, cfg)
	h.createTopic("t", 1, 4)
	return h
}

func (h *host) createTopic(name string, id byte, partitions int32) {
	h.publish(&meta.TopicRecord{Name: name, TopicID: meta.UUID{id}})
	for i := range partitions {
		h.publish(&meta.PartitionRecord{TopicID: meta.UUID{id}, PartitionID: i, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
}

func (h *host) publish(body meta.Body) {
	image, _, err := h.cfg.Metadata.Apply([]meta.Record{{Body: body}}, h.cfg.Metadata.Offset+1, 1)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	h.cfg.Metadata = image
	h.shard.SetConfig(h.cfg)
}

// ask runs the command c, whose group.Ticket (the ID that matches a reply to its request) must be h.next. It
// returns the reply, or nil if the shard does not reply at once.
func (h *host) ask(c group.Command) (reply any) {
	h.onReply = func(k group.Ticket, msg any) {
		if k == h.next {
			reply = msg
		}
	}
	h.do(c)
	h.advance(0)
	return reply
}

// refused is MESSAGE_TOO_LARGE, the error code that a test puts in host.refuse to make the next append fail.
const refused = 10

// checkReplay compares the live shard with a replay of its log. At random, the log is replayed unchanged, half
// compacted or fully compacted. A fully compacted log is sometimes shuffled too.
func (h *host) checkReplay() {
	n := len(h.log) * h.t.Rand.IntN(3) / 2
	log, cfg := compact(h.log, n), h.cfg
	if n == len(h.log) && h.t.Rand.IntN(2) == 0 {
		h.t.Rand.Shuffle(len(log), func(i, j int) { log[i], log[j] = log[j], log[i] })
	}
	cfg.Memory = nil
	s := group.NewShard(cfg, h.t.Rand)
	if h.replayInto(s, log); s.Dump() != h.shard.Dump() {
		h.t.Fatalf("I27: a replay differs from the live state\nlive:\n%s\nreplayed:\n%s", h.shard.Dump(), s.Dump())
	}
	h.t.Same("I27: the replies after a replay", storedReplies(s, h.now), storedReplies(h.shard, h.now), notStored...)
	live, replayed := h.describe(h.shard), h.describe(s)
	if replayed.Found && live.Group.State != "PreparingRebalance" && groupText(live) != groupText(replayed) {
		h.t.Fatalf("I27: a replay describes another group\nlive:     %s\nreplayed: %s", groupText(live), groupText(replayed))
	}
}

// notStored lists the fields of [storedReplies] that a replay need not restore. A classic group has no record until
// its first rebalance ends, which changes the text of the error. Task offsets are kept only in memory (KIP-1071).
var notStored = []string{
	"ConsumerGroupDescribeResponseGroup.ErrorMessage", "ShareGroupDescribeResponseGroup.ErrorMessage", "StreamsGroupDescribeResponseGroup.ErrorMessage",
	"StreamsGroupDescribeResponseGroupMember.TaskOffsets",
}

// storedReplies returns the shard's replies that depend only on its records. Unlike [group.Shard.Dump], which prints
// the records, they show the state that was decoded from them.
func storedReplies(s *group.Shard, now group.Now) (replies []any) {
	for _, c := range []group.Command{group.ConsumerDescribe{Group: "g"}, group.ShareDescribe{Group: "g"}, group.StreamsDescribe{Group: "g"}} {
		replies = append(replies, s.Handle(c, now).Replies[0].Msg)
	}
	return append(replies, storedOffsets(s, now))
}

func storedOffsets(s *group.Shard, now group.Now) []group.CommittedOffset {
	offsets := s.Handle(group.Export{}, now).Replies[0].Msg.([]group.CommittedOffset)
	group.SortOffsets(offsets)
	return offsets
}

func (h *host) describe(s *group.Shard) group.DescribeReply {
	return s.Handle(group.Describe{Ticket: 1, Group: "g"}, h.now).Replies[0].Msg.(group.DescribeReply)
}

func groupText(d group.DescribeReply) string {
	text := fmt.Sprintf("%s %q %q", d.Group.State, d.Group.ProtocolType, d.Group.Protocol)
	for _, m := range d.Group.Members {
		if d.Group.State == "CompletingRebalance" {
			m.MemberAssignment = nil // the previous assignment, which only the memory has
		}
		text += fmt.Sprintf(" %s %q=%q", m.MemberID, m.ProtocolMetadata, m.MemberAssignment)
	}
	return text
}

// checkEmpty checks that the shard has no records, pending requests or charged memory left, and no timer
// except the one for offset retention.
func (h *host) checkEmpty() {
	if left, used := h.shard.Dump(), h.cfg.Memory.Add(0); left != "" || len(h.timers) > 1 || len(h.open) > 0 || used != 0 {
		h.t.Fatalf("timers %v, requests %v, %d bytes and these records are left:\n%s", h.timers, h.open, used, left)
	}
}

// query runs a command that writes nothing, and returns its reply.
func (h *host) query(c group.Command) any { return h.shard.Handle(c, h.now).Replies[0].Msg }

// acceptsTxnCommit reports whether the shard would write a member's transactional offset commit (KIP-447).
func (h *host) acceptsTxnCommit(member string, instance *string, generation, partition int32) bool {
	req := txnCommit(partition, 1)
	req.MemberID, req.InstanceID, req.Generation = member, instance, generation
	fx := h.shard.Handle(group.TxnCommit{Ticket: 1, Req: req}, h.now)
	if len(fx.Records) > 0 {
		h.shard.Refused(refused, h.now)
	}
	return len(fx.Records) > 0
}

// memberEpochs describes the group through the API of each type. At most one may find it, and ListGroups must agree
// on the type and the state. memberEpochs returns the members of a group that is not classic.
func (h *host) memberEpochs() map[string]int32 {
	epochs, found := map[string]int32{}, []string{}
	if d := h.describe(h.shard); d.Found {
		found = append(found, "classic", d.Group.State)
	}
	if d := h.query(group.ConsumerDescribe{Group: "g"}).(kmsg.ConsumerGroupDescribeResponseGroup); d.ErrorCode == 0 {
		found = append(found, "consumer", d.State)
		for _, m := range d.Members {
			epochs[m.MemberID] = m.MemberEpoch
		}
	}
	if d := h.query(group.StreamsDescribe{Group: "g"}).(kmsg.StreamsGroupDescribeResponseGroup); d.ErrorCode == 0 {
		found = append(found, "streams", d.State)
		for _, m := range d.Members {
			epochs[m.MemberID] = m.MemberEpoch
		}
	}
	if d := h.query(group.ShareDescribe{Group: "g"}).(kmsg.ShareGroupDescribeResponseGroup); d.ErrorCode == 0 {
		found = append(found, "share", d.GroupState)
		for _, m := range d.Members {
			epochs[m.MemberID] = m.MemberEpoch
		}
	}
	list := func(req *kmsg.ListGroupsRequest) (listed []string) {
		for _, g := range h.query(group.List{Req: req}).(*kmsg.ListGroupsResponse).Groups {
			listed = append(listed, g.GroupType, g.GroupState)
		}
		return listed
	}
	h.expect("ListGroups", list(&kmsg.ListGroupsRequest{}), fmt.Sprint(found))
	if len(found) > 0 {
		filter := &kmsg.ListGroupsRequest{TypesFilter: []string{"Consumer", "share"}, StatesFilter: []string{"stable"}}
		h.expect("the group passes the filter", list(filter) != nil, fmt.Sprint((found[0] == "consumer" || found[0] == "share") && found[1] == "Stable"))
	}
	return epochs
}
