package shareclient

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/observers/wiretap"
)

// This file holds a simulated client that changes the members and the offsets of share groups.

// Admin joins and leaves share groups that no other client uses. It also alters and deletes their offsets, and
// deletes the groups. Nobody fetches in these groups, so Admin knows which start offsets they may have.
type Admin struct {
	client.Env
	Topic *client.Topic
	// Think is the longest pause between two requests.
	Think time.Duration

	groups []*adminGroup
	offset int64 // a counter that gives each alteration a different start offset
}

// adminGroup is what an Admin knows of one group.
type adminGroup struct {
	id          string
	coordinator *client.Link
	epochs      [3]int32
	// starts has the last confirmed start offset of each partition, or noState.
	starts []int64
	// setAt holds, for each partition, the trace event number at which its last confirmed alteration began. Until
	// there is one, it holds the number at which the group was first used.
	setAt []int64
	// doubtful holds, for each partition, the start offsets of requests with an unknown outcome, which may still
	// take effect at any time.
	doubtful [][]int64
}

const (
	noState     = -1
	adminGroups = 5
	adminSteps  = 14
)

// Run exercises up to adminGroups new groups, one after the other. It returns early when the run's faults end.
func (a *Admin) Run(t *task.T) {
	for len(a.groups) < adminGroups && !a.Enough() && !t.Stopping() {
		g := &adminGroup{starts: slices.Repeat([]int64{noState}, int(a.Topic.Partitions)), doubtful: make([][]int64, a.Topic.Partitions)}
		g.setAt = slices.Repeat([]int64{int64(a.Rec.Now())}, len(g.starts))
		g.id = fmt.Sprintf("%s-%d", a.Name, len(a.groups))
		g.coordinator = a.NewCoordinatorLink(client.GroupCoordinator(g.id))
		a.groups = append(a.groups, g)
		a.use(t, g)
	}
}

func (a *Admin) use(t *task.T, g *adminGroup) {
	for step := 0; step < adminSteps && !a.Enough() && !t.Stopping(); step++ {
		a.step(t, g)
		t.Sleep(t.Now().Add(1 + time.Duration(a.Rand.Int64N(int64(a.Think)))))
	}
}

func (a *Admin) step(t *task.T, g *adminGroup) {
	step := a.Operation(
		"join", "join", "join", "describe",
		"alter-offsets", "alter-offsets", "alter-offsets", "alter-offsets",
		"delete-group", "delete-offsets",
	)
	switch step {
	case "join":
		a.heartbeat(t, g, a.Rand.IntN(len(g.epochs)))
	case "describe":
		g.ask(t, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{g.id}})
		a.describe(t, g)
	default:
		if a.Rand.IntN(4) > 0 {
			g.leave(t, false)
		}
		if step == "alter-offsets" {
			a.alter(t, g)
		} else {
			a.delete(t, g, step == "delete-group")
		}
	}
}

// ask sends a request to the group's coordinator, on a new connection. It returns nil if there is no response.
func (g *adminGroup) ask(t *task.T, req kmsg.Request) kmsg.Response {
	defer g.coordinator.Close()
	return g.coordinator.Call(t, req)
}

// refused reports whether code proves that the request had no effect. For any other error, it makes the next
// request look up the coordinator again.
func (g *adminGroup) refused(code int16) bool {
	switch kerr.TypedErrorForCode(code) {
	case nil:
	case kerr.NonEmptyGroup, kerr.GroupIDNotFound, kerr.UnknownMemberID, kerr.FencedMemberEpoch:
		return true
	default:
		g.coordinator.Reset()
	}
	return false
}

// heartbeat sends a ShareGroupHeartbeat for a member, and returns the number of partitions that the response
// assigns to it.
func (a *Admin) heartbeat(t *task.T, g *adminGroup, member int) (partitions int) {
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: g.id, MemberID: fmt.Sprint("m", member), MemberEpoch: g.epochs[member], SubscribedTopicNames: []string{a.Topic.Name},
	}
	resp, ok := g.ask(t, req).(*kmsg.ShareGroupHeartbeatResponse)
	if !ok {
		return 0
	}
	if g.refused(resp.ErrorCode) {
		g.epochs[member] = 0
	}
	if resp.ErrorCode != 0 {
		return 0
	}
	g.epochs[member] = resp.MemberEpoch
	for _, topic := range resp.Assignment.TopicPartitions {
		partitions += len(topic.Partitions)
	}
	return partitions
}

// leave sends a leaving heartbeat for each member that is known to have joined. If its last argument is true,
// it does so for every member.
func (g *adminGroup) leave(t *task.T, all bool) {
	for member, epoch := range g.epochs {
		g.epochs[member] = 0
		if epoch > 0 || all {
			g.ask(t, &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: g.id, MemberID: fmt.Sprint("m", member), MemberEpoch: -1})
		}
	}
}

// note records the outcome of a request to give a partition a start offset.
func (g *adminGroup) note(partition int32, offset int64, code int16) {
	if code == 0 {
		g.starts[partition] = offset
	} else if !g.refused(code) {
		g.doubtful[partition] = append(g.doubtful[partition], offset)
	}
}

func (a *Admin) alter(t *task.T, g *adminGroup) {
	asked := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: a.Topic.Name}
	for _, index := range a.Rand.Perm(len(g.starts))[:1+a.Rand.IntN(len(g.starts))] {
		a.offset++
		start := a.offset + 1000*a.Rand.Int64N(9)
		asked.Partitions = append(asked.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(index), StartOffset: start})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{asked}}
	began := int64(a.Rec.Now())
	resp, ok := g.ask(t, req).(*kmsg.AlterShareGroupOffsetsResponse)
	for i, p := range asked.Partitions {
		code := kerr.NetworkException.Code
		if ok {
			code = resp.ErrorCode
			if code == 0 {
				code = resp.Topics[0].Partitions[i].ErrorCode
			}
		}
		a.Rec.Note(a.ID, "%s: alter partition %d to %d: %s", g.id, p.Partition, p.StartOffset, client.CodeName(code))
		g.note(p.Partition, p.StartOffset, code)
		if code == 0 {
			g.setAt[p.Partition] = began
		}
	}
}

// delete deletes the group if its last argument is true, and otherwise only the group's offsets. It returns
// the error code.
func (a *Admin) delete(t *task.T, g *adminGroup, whole bool) int16 {
	var req kmsg.Request = &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{g.id}}
	if !whole {
		req = &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g.id, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: a.Topic.Name}}}
	}
	code := kerr.NetworkException.Code
	if resp := g.ask(t, req); resp != nil {
		code = wiretap.FirstError(resp)
	}
	a.Rec.Note(a.ID, "%s: %s: %s", g.id, kmsg.NameForKey(req.Key()), client.CodeName(code))
	for index := range a.Topic.Partitions {
		if code != kerr.UnknownTopicOrPartition.Code {
			g.note(index, noState, code)
		}
	}
	return code
}

// describe returns the group's start offset for every partition, or nil if the request fails.
func (a *Admin) describe(t *task.T, g *adminGroup) (starts []int64) {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: a.Topic.Name}
	for index := range a.Topic.Partitions {
		asked.Partitions = append(asked.Partitions, index)
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: g.id, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{asked}},
	}}
	resp, ok := g.ask(t, req).(*kmsg.DescribeShareGroupOffsetsResponse)
	if !ok || resp.Groups[0].ErrorCode != 0 {
		return nil
	}
	for _, p := range resp.Groups[0].Topics[0].Partitions {
		starts = append(starts, p.StartOffset)
		if p.ErrorCode != 0 {
			return nil
		}
	}
	return starts
}

// allows reports whether start is a possible start offset of the partition. When a member joins, a partition
// without state is initialized at -1, or at 0 if the group already knows the partition's topic. So 0 is
// allowed whenever the partition may have had no state.
func (g *adminGroup) allows(partition int, start int64) bool {
	possible := append([]int64{g.starts[partition]}, g.doubtful[partition]...)
	return slices.Contains(possible, start) || (start == 0 && slices.Contains(possible, noState))
}

// AdminResult is what CheckGroups found out about one group.
type AdminResult struct {
	Group string
	// Failure is empty if the group passed.
	Failure string
	// Wrong lists the partitions with a wrong start offset. The caller decides whether a fault that was allowed to
	// lose data explains them.
	Wrong []Wrong
}

// Wrong is a partition with a wrong start offset. Since is the trace event number at which the request that
// set the expected offset began. A data loss explains the wrong offset only if it destroyed state that was
// stored at or after that event.
type Wrong struct {
	Partition int32
	Since     int64
}

// CheckGroups checks each group after the faults have ended, and returns one result per group. A new member must be
// assigned all partitions, the partitions must have the confirmed start offsets, and deleting the group must
// leave no state.
func (a *Admin) CheckGroups(t *task.T, e client.Env, within time.Duration) (results []AdminResult) {
	a.Env = e
	for _, g := range a.groups {
		results = append(results, a.checkGroup(t, g, within))
	}
	return results
}

func (a *Admin) checkGroup(t *task.T, g *adminGroup, within time.Duration) AdminResult {
	var starts []int64
	var wrong []Wrong
	all := func(right func(partition int, start int64) bool) bool {
		starts = a.describe(t, g)
		wrong = nil
		for i, start := range starts {
			if !right(i, start) {
				wrong = append(wrong, Wrong{int32(i), g.setAt[i]})
			}
		}
		return starts != nil && wrong == nil
	}
	for _, step := range []struct {
		failure string
		done    func() bool
	}{
		{"a member does not get all partitions", func() bool {
			if g.epochs[0] == 0 {
				g.leave(t, true)
			}
			return a.heartbeat(t, g, 0) == len(g.starts)
		}},
		{"it lacks confirmed start offsets", func() bool { return all(g.allows) }},
		{"it cannot be deleted", func() bool {
			g.leave(t, true)
			code := a.delete(t, g, true)
			return code == 0 || code == kerr.GroupIDNotFound.Code
		}},
		{"its deletion leaves state", func() bool {
			return all(func(_ int, start int64) bool { return start == noState })
		}},
	} {
		clear(g.epochs[:])
		for until := t.Now().Add(within); !step.done(); {
			if t.Now() >= until || !t.Sleep(t.Now().Add(time.Second)) {
				return AdminResult{g.id, fmt.Sprintf("%s: it has %v; confirmed %v, in doubt %v", step.failure, starts, g.starts, g.doubtful), wrong}
			}
		}
	}
	return AdminResult{Group: g.id}
}
