package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const shareSettings = `share.coordinator.state.topic.num.partitions=1`

var shareGroupsAllowed = []allowance{
	{"ShareGroupDescribe v1: after altered offsets*", "*Epoch: *", "Each alteration raises the epoch, so that it fences a leader with the former state."},
	{"ShareGroupHeartbeat v1: *", "HeartbeatIntervalMillis: seedlog=500 kafka=5000", "A member that waits for its first partitions asks again sooner."},
}

func shareGroups(p *pair) {
	p.create("p", 4, "")
	p.create("q", 1, "")
	for _, g := range []string{"~g", "~s"} {
		p.each(func(b *broker) { b.alter(groupResource, g, opSet, "share.assignment.interval.ms", "0") })
	}
	p.each((*broker).settle)
	invalidShareHeartbeats(p)
	shareMembership(p)
	otherGroupTypes(p)
	shareOffsets(p)
}

// shareBeat sends a heartbeat and then describes its group. Where the assignor has a choice, only the
// number of partitions is compared.
func (p *pair) shareBeat(name, group, body string) {
	p.compare("ShareGroupHeartbeat v1: "+name, func(b *broker) fields {
		return countPartitions(flatten(b.do(kmsg.ShareGroupHeartbeat, 1, "GroupID:"+group+" "+body)))
	})
	p.describeShareGroup(name, group)
}

func (p *pair) describeShareGroup(after, group string) {
	p.compare("ShareGroupDescribe v1: after "+after, func(b *broker) fields {
		resp := b.do(kmsg.ShareGroupDescribe, 1, `IncludeAuthorizedOperations:true GroupIDs:[`+group+`]`)
		if r, ok := resp.(*kmsg.ShareGroupDescribeResponse); ok {
			slices.SortFunc(r.Groups[0].Members, func(x, y kmsg.ShareGroupDescribeResponseGroupMember) int {
				return strings.Compare(x.MemberID, y.MemberID)
			})
		}
		return countPartitions(flatten(resp))
	})
}

func countPartitions(f fields) fields {
	for path, list := range f {
		if strings.HasSuffix(path, ".Partitions") {
			f[path] = fmt.Sprint(len(strings.Fields(strings.Trim(list, "[]"))), " partitions")
		}
	}
	return f
}

// awaitShareState waits until the share group has a start offset for exactly the given number of partitions.
func (b *broker) awaitShareState(group string, partitions int) {
	b.await("share state of "+group, func() bool {
		return len(only(flatten(b.do(kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:`+group+`}]`)), "StartOffset")) == partitions
	})
}

func invalidShareHeartbeats(p *pair) {
	for _, x := range []string{
		"GroupID:''", "GroupID:' '", "MemberID:''", "MemberID:' '", "MemberID:" + strings.Repeat("m", 37), "RackID:''",
		"MemberEpoch:-2", "MemberEpoch:-1", "MemberEpoch:1",
	} {
		p.send(x, kmsg.ShareGroupHeartbeat, 1, `GroupID:~none MemberID:a SubscribedTopicNames:[~p] `+x)
	}
	p.send("no subscription", kmsg.ShareGroupHeartbeat, 1, `GroupID:~none MemberID:a`)
	p.send("empty subscription", kmsg.ShareGroupHeartbeat, 1, `GroupID:~none MemberID:a SubscribedTopicNames:[]`)
	p.send("unknown", kmsg.ShareGroupDescribe, 1, `GroupIDs:[~none '']`)
	p.shareBeat("unknown topic", "~u", `MemberID:a SubscribedTopicNames:[~none]`)
}

func shareMembership(p *pair) {
	p.shareBeat("a joins", "~g", `MemberID:a RackID:r SubscribedTopicNames:[~p]`)
	p.each(func(b *broker) { b.awaitShareState("~g", 4) })
	p.shareBeat("a receives the initialized partitions", "~g", `MemberID:a MemberEpoch:2`)
	p.shareBeat("nothing changes", "~g", `MemberID:a MemberEpoch:3`)
	p.shareBeat("a missed the response", "~g", `MemberID:a MemberEpoch:2 SubscribedTopicNames:[~p]`)
	p.shareBeat("b joins", "~g", `MemberID:b SubscribedTopicNames:[~p]`)
	p.shareBeat("a gives half up", "~g", `MemberID:a MemberEpoch:3`)
	p.shareBeat("b joins again", "~g", `MemberID:b SubscribedTopicNames:[~p]`)
	for _, x := range []string{"MemberEpoch:2", "MemberEpoch:5", "MemberEpoch:4 MemberID:x", "MemberEpoch:-1 MemberID:x"} {
		p.send("fenced: "+x, kmsg.ShareGroupHeartbeat, 1, `GroupID:~g MemberID:a `+x)
	}
	p.change("more partitions", kmsg.CreatePartitions, 3, `Topics:[{Topic:~p Count:6}]`)
	p.shareBeat("b after more partitions", "~g", `MemberID:b MemberEpoch:4`)
	p.each(func(b *broker) { b.awaitShareState("~g", 6) })
	p.send("added partitions start at 0", kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~g}]`)
	p.shareBeat("b receives a new partition", "~g", `MemberID:b MemberEpoch:5`)
	p.shareBeat("b changes its subscription", "~g", `MemberID:b MemberEpoch:6 SubscribedTopicNames:[~none]`)
	p.shareBeat("b leaves", "~g", `MemberID:b MemberEpoch:-1`)
	p.shareBeat("a takes all", "~g", `MemberID:a MemberEpoch:4`)

	p.shareBeat("one partition", "~s", `MemberID:a SubscribedTopicNames:[~q]`)
	p.each(func(b *broker) { b.awaitShareState("~s", 1) })
	p.shareBeat("one partition for b", "~s", `MemberID:b SubscribedTopicNames:[~q]`)
	p.shareBeat("and for a", "~s", `MemberID:a MemberEpoch:2`)
	p.change("subscribed topic", kmsg.DeleteTopics, 6, `Topics:[{Topic:~q}]`)
	p.each(func(b *broker) { b.awaitShareState("~s", 0) })
	p.shareBeat("the topic is deleted", "~s", `MemberID:a MemberEpoch:3`)
	for _, filter := range []string{"TypesFilter:[Share]", "TypesFilter:[classic consumer]", "StatesFilter:[stable]"} {
		p.compare("ListGroups v5: "+filter, func(b *broker) fields { return only(flatten(b.do(kmsg.ListGroups, 5, filter)), "~") })
	}
}

// otherGroupTypes uses the APIs of share groups on a classic group, and the reverse.
func otherGroupTypes(p *pair) {
	const offsets = ` Topics:[{Topic:~p Partitions:[{Partition:0}]}]`
	p.send("classic group", kmsg.OffsetCommit, 9, `Group:~c`+offsets)
	p.shareBeat("classic group", "~c", `MemberID:a SubscribedTopicNames:[~p]`)
	p.send("classic group", kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~c}]`)
	p.send("classic group", kmsg.AlterShareGroupOffsets, 0, `GroupID:~c`+offsets)
	p.send("classic group", kmsg.DeleteShareGroupOffsets, 0, `GroupID:~c Topics:[{Topic:~p}]`)
	p.send("last member", kmsg.ShareGroupHeartbeat, 1, `GroupID:~u MemberID:a MemberEpoch:-1`)
	for _, g := range []string{"~g", "~u"} {
		name := "share group " + g
		p.send(name, kmsg.ConsumerGroupHeartbeat, 1, `Group:`+g+` MemberID:z`+joinFields)
		p.send(name, kmsg.ConsumerGroupDescribe, 1, `Groups:[`+g+`]`)
		p.send(name, kmsg.JoinGroup, 9, `Group:`+g+` SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:consumer Protocols:[{Name:x}]`)
		p.send(name, kmsg.SyncGroup, 5, `Group:`+g+` MemberID:a`)
		p.send(name, kmsg.Heartbeat, 4, `Group:`+g+` MemberID:a`)
		p.send(name, kmsg.LeaveGroup, 5, `Group:`+g+` Members:[{MemberID:a}]`)
		p.send(name, kmsg.DescribeGroups, 6, `Groups:[`+g+`]`)
		p.send(name, kmsg.OffsetCommit, 9, `Group:`+g+offsets)
		p.send(name, kmsg.OffsetFetch, 9, `Groups:[{Group:`+g+`}]`)
		p.send(name, kmsg.OffsetDelete, 0, `Group:`+g+offsets)
	}
}

func shareOffsets(p *pair) {
	const alter = ` Topics:[{Topic:~p Partitions:[{StartOffset:1} {Partition:1} {Partition:9}]} {Topic:~none Partitions:[{}]}]`
	const remove = ` Topics:[{Topic:~p} {Topic:~settle} {Topic:~none}]`
	describe := func(name string) {
		for version := range int16(2) {
			p.send(name, kmsg.DescribeShareGroupOffsets, version, `Groups:[{GroupID:~g} {GroupID:~new} {GroupID:~none}]`)
		}
		p.send(name+", by topic", kmsg.DescribeShareGroupOffsets, 1,
			`Groups:[{GroupID:~g Topics:[{Topic:~p Partitions:[0 2 9]} {Topic:~none Partitions:[0]}]} {GroupID:~new Topics:[]}]`)
	}
	p.produce("three records", 9, "p", 0, batch())
	p.send("members", kmsg.AlterShareGroupOffsets, 0, `GroupID:~g`+alter)
	p.send("members", kmsg.DeleteShareGroupOffsets, 0, `GroupID:~g`+remove)
	p.send("members", kmsg.DeleteGroups, 2, `Groups:[~g]`)
	p.shareBeat("the last member leaves", "~g", `MemberID:a MemberEpoch:-1`)
	for _, g := range []string{"~g", "~new", "''"} {
		p.send(g, kmsg.AlterShareGroupOffsets, 0, `GroupID:`+g+alter)
	}
	p.describeShareGroup("altered offsets", "~g")
	p.describeShareGroup("altered offsets of a new group", "~new")
	describe("after AlterShareGroupOffsets")
	for _, g := range []string{"~g", "~g", "~none", "''"} {
		p.send(g, kmsg.DeleteShareGroupOffsets, 0, `GroupID:`+g+remove)
	}
	describe("after DeleteShareGroupOffsets")
	p.send("empty", kmsg.DeleteGroups, 2, `Groups:[~g ~new ~u]`)
	p.describeShareGroup("deletion", "~new")
	p.send("after DeleteGroups", kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~new Topics:[{Topic:~p Partitions:[0]}]}]`)
}
