package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (a *actor) defineGroups() {
	for _, group := range groupNames {
		a.joins[prefix+group] = map[string]*kmsg.JoinGroupRequest{}
		a.set("range", "protocol", group)
		for _, member := range strings.Fields("m s c d e f") {
			a.set("", "member", group, member)
			a.set(1, "generation", group, member)
		}
	}
	for _, letters := range []string{"a", "b", "ab"} {
		subscription := kmsg.ConsumerMemberMetadata{Version: 3, Generation: -1}
		for _, topic := range letters {
			subscription.Topics = append(subscription.Topics, prefix+string(topic))
		}
		a.vars["$subscription."+letters] = subscription.AppendTo(nil)
	}
	for partition := range int32(2) {
		assigned := []kmsg.ConsumerMemberAssignmentTopic{{Topic: prefix + "a", Partitions: []int32{partition}}}
		assignment := kmsg.ConsumerMemberAssignment{Version: 3, Topics: assigned}
		a.vars[fmt.Sprint("$assignment.", partition)] = assignment.AppendTo(nil)
	}
}

// inGroup runs a step that may change the members of a group. If a classic group then waits for its members, they
// join again. So no request is pending between two steps, and no result depends on a timeout.
func (a *actor) inGroup(group string, run func() fields) outcome {
	situation := a.groupSituation(group)
	f := run()
	if a.rebalancing(group) {
		f.include("Then", a.rejoin(group, ""))
	}
	classic := a.describeClassic(group)
	consumer := a.describeConsumer(group)
	f.include("Then.Classic", a.flatten(classic))
	f.include("Then.Consumer", a.flatten(consumer))
	after := a.groupSituation(group)
	if g := a.describeConsumer(group).Groups[0]; g.Epoch == g.AssignmentEpoch && !a.fitsSubscriptions(g) {
		after += " with a wrong assignment"
	}
	return outcome{situation + " to " + after, f}
}

// fitsSubscriptions reports whether the target assignment gives each subscribed partition to a subscriber.
func (a *actor) fitsSubscriptions(g kmsg.ConsumerGroupDescribeResponseGroup) bool {
	subscribed := map[string]bool{}
	assigned := 0
	for _, m := range g.Members {
		for _, topic := range m.SubscribedTopics {
			subscribed[topic] = true
		}
		for _, t := range m.TargetAssignment.TopicPartitions {
			if !slices.Contains(m.SubscribedTopics, t.Topic) {
				return false
			}
			assigned += len(t.Partitions)
		}
	}
	for topic := range subscribed {
		assigned -= len(a.do(kmsg.Metadata, 12, `Topics:[{Topic:`+topic+`}]`).(*kmsg.MetadataResponse).Topics[0].Partitions)
	}
	return assigned == 0
}

func (a *actor) describeClassic(group string) *kmsg.DescribeGroupsResponse {
	return a.send(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{group}}).(*kmsg.DescribeGroupsResponse)
}

func (a *actor) describeConsumer(group string) *kmsg.ConsumerGroupDescribeResponse {
	return a.send(&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{group}}).(*kmsg.ConsumerGroupDescribeResponse)
}

// groupSituation returns the type and state of a group, such as "classic Empty".
func (a *actor) groupSituation(group string) string {
	if g := a.describeClassic(group).Groups[0]; g.ErrorCode == 0 {
		return "classic " + g.State
	}
	if g := a.describeConsumer(group).Groups[0]; g.ErrorCode == 0 {
		return "consumer " + g.State
	}
	return "no group"
}

func (a *actor) rebalancing(group string) bool {
	return a.describeClassic(group).Groups[0].State == "PreparingRebalance"
}

func classicName(instanceID *string) string {
	if instanceID != nil {
		return "s"
	}
	return "m"
}

// join joins as a consumer does: it drops its member ID if the group does not know it, and takes the one that the
// group offers.
func (a *actor) join(req *kmsg.JoinGroupRequest) fields {
	member := classicName(req.InstanceID)
	f := fields{}
	for attempt := 1; ; attempt++ {
		resp, others := a.joinWithOthers(req)
		result := a.flatten(resp)
		maps.Copy(result, others)
		f.include(fmt.Sprint("Attempt", attempt), result)
		switch {
		case resp == nil || attempt == 3:
			return f
		case resp.(*kmsg.JoinGroupResponse).ErrorCode == kerr.MemberIDRequired.Code:
			req.MemberID = a.get("member", req.Group, member)
		case result.hasCode(kerr.UnknownMemberID.Message) && req.MemberID != "" && req.MemberID == a.get("member", req.Group, member):
			req.MemberID = ""
		default:
			return f
		}
	}
}

// joinWithOthers sends a join. If that starts a rebalance, the other member joins too.
func (a *actor) joinWithOthers(req *kmsg.JoinGroupRequest) (resp kmsg.Response, others fields) {
	pending := a.start(req)
	for {
		select {
		case resp = <-pending:
			a.learnJoin(req, resp)
			return resp, nil
		case <-time.After(2 * time.Millisecond):
		}
		if a.rebalancing(req.Group) {
			rejoins := a.startRejoins(req.Group, classicName(req.InstanceID))
			resp = <-pending
			a.learnJoin(req, resp)
			return resp, a.finishRejoins(req.Group, rejoins)
		}
	}
}

// rejoin repeats the last join of each classic member, except for the named one.
func (a *actor) rejoin(group, except string) fields {
	return a.finishRejoins(group, a.startRejoins(group, except))
}

func (a *actor) startRejoins(group, except string) map[string]<-chan kmsg.Response {
	pending := map[string]<-chan kmsg.Response{}
	for _, m := range a.describeClassic(group).Groups[0].Members {
		if member := classicName(m.InstanceID); member != except {
			pending[member] = a.start(a.joins[group][member])
		}
	}
	return pending
}

func (a *actor) finishRejoins(group string, pending map[string]<-chan kmsg.Response) fields {
	f := fields{}
	for _, member := range slices.Sorted(maps.Keys(pending)) {
		resp := <-pending[member]
		a.learnJoin(a.joins[group][member], resp)
		f.include("Rejoin["+member+"]", a.flatten(resp))
	}
	return f
}

// start sends a request on a connection of its own, because a broker serves one request of a connection at a time.
func (a *actor) start(req kmsg.Request) <-chan kmsg.Response {
	a.requests++
	conn, _ := a.dial()
	done := make(chan kmsg.Response, 1)
	go func() {
		defer conn.Close()
		done <- roundTrip(conn, req)
	}()
	return done
}

func (a *actor) learnJoin(req *kmsg.JoinGroupRequest, resp kmsg.Response) {
	r, ok := resp.(*kmsg.JoinGroupResponse)
	if !ok || (r.ErrorCode != 0 && r.ErrorCode != kerr.MemberIDRequired.Code) {
		return
	}
	member := classicName(req.InstanceID)
	a.alias(r.MemberID, member)
	a.set(r.MemberID, "member", req.Group, member)
	if r.ErrorCode != 0 {
		return
	}
	a.set(r.Generation, "generation", req.Group, member)
	a.set(r.LeaderID, "leader", req.Group)
	if r.Protocol != nil {
		a.set(*r.Protocol, "protocol", req.Group)
	}
	again := *req
	again.MemberID = r.MemberID
	a.joins[req.Group][member] = &again
}

// sync lets the leader send the assignment first, if the request would otherwise wait for that.
func (a *actor) sync(req *kmsg.SyncGroupRequest) fields {
	group := a.describeClassic(req.Group).Groups[0]
	leader := a.get("leader", req.Group)
	isSender := func(m kmsg.DescribeGroupsResponseGroupMember) bool { return m.MemberID == req.MemberID }
	isFollower := req.MemberID != leader && slices.ContainsFunc(group.Members, isSender)
	f := fields{}
	if group.State == "CompletingRebalance" && isFollower {
		generation := number(a.get("generation", req.Group, a.aliases[leader][:1]))
		first := &kmsg.SyncGroupRequest{Version: 3, Group: req.Group, MemberID: leader, Generation: int32(generation), GroupAssignment: req.GroupAssignment}
		f.include("Leader", a.flatten(a.send(first)))
	}
	maps.Copy(f, a.flatten(a.send(req)))
	return f
}

const repeatedStaticJoin = "the member has its instance ID already"

func (a *actor) repeatsStaticJoin(req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	if req.MemberEpoch != 0 || req.InstanceID == nil {
		return false
	}
	return slices.ContainsFunc(a.describeConsumer(req.Group).Groups[0].Members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
		return m.MemberID == req.MemberID && m.InstanceID != nil && *m.InstanceID == *req.InstanceID && m.MemberEpoch >= 0
	})
}

func (a *actor) consumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) fields {
	resp := a.send(req)
	r, ok := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
	if ok && r.ErrorCode == 0 && r.MemberEpoch > 0 {
		member := strings.TrimPrefix(req.MemberID, "#")
		a.set(r.MemberEpoch, "generation", req.Group, member)
		if r.Assignment != nil {
			assigned := []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			for _, t := range r.Assignment.Topics {
				assigned = append(assigned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
			a.vars["$"+variableName("assigned", req.Group, member)] = assigned
		}
	}
	return a.flatten(resp)
}

// showNewGroups follows a commit. If the commit has created its group but written no record, Kafka shows the group
// only after the next write to its partition of __consumer_offsets.
func (a *actor) showNewGroups(commit fields) {
	if !commit.hasCode(kerr.OffsetMetadataTooLarge.Message) {
		return
	}
	for _, group := range []string{"0", "1"} { // one for each partition
		a.retry(kmsg.OffsetCommit, 8, `Group:`+group+` Topics:[{Topic:`+a.settleTopic+` Partitions:[{}]}]`)
	}
}

func (a *actor) deleteGroups() {
	for _, group := range groupNames {
		members := fmt.Sprintf(`{MemberID:$member.%s.m} {InstanceID:s} {MemberID:#c} {MemberID:#d} {MemberID:#nobody} {InstanceID:e} {InstanceID:nobody}`,
			group)
		a.do(kmsg.LeaveGroup, 5, a.resolve(`Group:~`+group+` Members:[`+members+`]`))
	}
	a.do(kmsg.DeleteGroups, 2, `Groups:[~g ~h ~none '']`)
}
