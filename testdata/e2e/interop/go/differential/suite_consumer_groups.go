package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const groupResource = 32

var consumerGroupsAllowed = []allowance{
	{"OffsetFetch v9: epoch without member", "*seedlog=UNKNOWN_MEMBER_ID kafka=UNKNOWN_SERVER_ERROR", "Kafka fails on the null member id."},
	{"*static member repeats its join", "*seedlog=NONE kafka=UNRELEASED_INSTANCE_ID", staticJoinRepeated},
	{"*: empty classic group", "MemberEpoch: *", epochsContinue},
	{"*: empty consumer group", "Generation: *", generationsContinue},
}

const (
	staticJoinRepeated  = "The member holds the instance id itself; a lost response must not be fatal."
	epochsContinue      = "Epochs continue from the generation, so that no number is used twice."
	generationsContinue = "Generations continue from the epoch, so that no number is used twice."
)

// joinFields are the fields of a heartbeat that joins a group. They select the range assignor, so that Seedlog
// and Kafka must assign the same partitions.
const joinFields = ` RebalanceTimeoutMillis:60000 SubscribedTopicNames:[~p] Topics:[] ServerAssignor:range `

func consumerGroups(p *pair) {
	p.create("p", 4, "")
	p.create("q", 1, "")
	for _, g := range []string{"~g", "~s", "~m", "~r"} {
		p.each(func(b *broker) { b.alter(groupResource, g, opSet, "consumer.assignment.interval.ms", "0") })
	}
	p.each((*broker).settle)
	invalidHeartbeats(p)
	reconciliation(p)
	groupDeletion(p)
	staticConsumers(p)
	regexSubscription(p)
	migration(p)
	p.tryEach(groupResource, "~c", opSet, `consumer.session.timeout.ms=50000 consumer.session.timeout.ms=1000 consumer.session.timeout.ms=x
		consumer.heartbeat.interval.ms=6000 consumer.heartbeat.interval.ms=20000 consumer.assignment.interval.ms=-1 no.such=1`)
	p.change("heartbeat interval", kmsg.IncrementalAlterConfigs, 1,
		`Resources:[{ResourceType:32 ResourceName:~c Configs:[{Name:consumer.heartbeat.interval.ms Value:7000}]}]`)
	p.beat("with a group config", `Group:~c MemberID:a`+joinFields)
	p.send("group", kmsg.DescribeConfigs, 4,
		`IncludeSynonyms:true Resources:[{ResourceType:32 ResourceName:~c ConfigNames:[consumer.heartbeat.interval.ms consumer.session.timeout.ms]}]`)
}

// beat sends a heartbeat and then describes its group.
func (p *pair) beat(name, body string) {
	p.send(name, kmsg.ConsumerGroupHeartbeat, 1, body)
	p.describeConsumers(name, regexp.MustCompile(`~\w+`).FindString(body))
}

func (p *pair) describeConsumers(after, group string) {
	p.compare("ConsumerGroupDescribe v1: after "+after, func(b *broker) fields {
		resp := b.do(kmsg.ConsumerGroupDescribe, 1, `IncludeAuthorizedOperations:true Groups:[`+group+`]`)
		if r, ok := resp.(*kmsg.ConsumerGroupDescribeResponse); ok {
			slices.SortFunc(r.Groups[0].Members, func(x, y kmsg.ConsumerGroupDescribeResponseGroupMember) int {
				return strings.Compare(x.MemberID, y.MemberID)
			})
			for _, m := range r.Groups[0].Members {
				for _, t := range m.Assignment.TopicPartitions {
					slices.Sort(t.Partitions)
				}
			}
		}
		return flatten(resp)
	})
}

func owning(partitions string) string {
	return ` Topics:[{TopicID:$id-p Partitions:[` + partitions + `]}] `
}

func invalidHeartbeats(p *pair) {
	for _, x := range []string{
		"Group:''", "Group:' '", "MemberID:''", "InstanceID:''", "RackID:''", "RebalanceTimeoutMillis:-1", owning("0"), "ServerAssignor:other",
		"MemberEpoch:-3", "MemberEpoch:-2", "MemberEpoch:-1", "MemberEpoch:1", "SubscribedTopicRegex:'('", "SubscribedTopicRegex:'a)(b'",
	} {
		p.send(x, kmsg.ConsumerGroupHeartbeat, 1, `Group:~none MemberID:a`+joinFields+x)
	}
	p.send("no subscription", kmsg.ConsumerGroupHeartbeat, 1, `Group:~none MemberID:a RebalanceTimeoutMillis:1 Topics:[]`)
	p.send("no owned partitions", kmsg.ConsumerGroupHeartbeat, 1, `Group:~none MemberID:a RebalanceTimeoutMillis:1 SubscribedTopicNames:[~p]`)
	p.send("unknown", kmsg.ConsumerGroupDescribe, 0, `Groups:[~none '']`)
	p.send("generated member id", kmsg.ConsumerGroupHeartbeat, 0, `Group:~v0`+joinFields, "MemberID")
	p.beat("empty subscription", `Group:~e MemberID:a RebalanceTimeoutMillis:1 SubscribedTopicNames:[] Topics:[]`)
	p.beat("unknown topic", `Group:~u MemberID:a RebalanceTimeoutMillis:1 SubscribedTopicNames:[~none] Topics:[]`)
}

func reconciliation(p *pair) {
	const a, b = `Group:~g MemberID:a `, `Group:~g MemberID:b `
	p.beat("a joins", a+joinFields+"RackID:r")
	p.beat("a joins again", a+joinFields)
	p.beat("a acknowledges", a+"MemberEpoch:2"+owning("0 1 2 3"))
	p.beat("b joins", b+joinFields)
	p.beat("a must revoke", a+"MemberEpoch:2")
	p.beat("a still owns", a+"MemberEpoch:2"+owning("0 1 2"))
	p.beat("b waits", b+"MemberEpoch:3")
	p.beat("a has revoked", a+"MemberEpoch:2"+owning("0 1"))
	p.beat("a missed the response", a+joinFields+"MemberEpoch:2"+owning("0 1"))
	p.beat("b receives", b+"MemberEpoch:3")
	for _, x := range []string{
		"MemberEpoch:2", "MemberEpoch:2" + owning("2"), "MemberEpoch:1", "MemberEpoch:4", "MemberEpoch:3 MemberID:x", "MemberEpoch:3 InstanceID:i",
	} {
		p.send("fenced: "+x, kmsg.ConsumerGroupHeartbeat, 1, a+x)
	}
	for _, member := range []string{"a", "b", "x", "''"} {
		for _, epoch := range []int{-1, 1, 2, 3, 4} {
			name := fmt.Sprintf("member %s, epoch %d", member, epoch)
			for _, version := range []int16{8, 9, 10} {
				request := fmt.Sprintf(`Group:~g MemberID:%s Generation:%d Topics:[{Topic:~p TopicID:$id-p Partitions:[{Offset:7}]}]`, member, epoch)
				p.send(name, kmsg.OffsetCommit, version, request)
			}
			p.send(name, kmsg.OffsetFetch, 9, fmt.Sprintf(`Groups:[{Group:~g MemberID:%s MemberEpoch:%d}]`, member, epoch))
		}
	}
	p.send("epoch without member", kmsg.OffsetFetch, 9, `Groups:[{Group:~g MemberEpoch:3}]`)
	p.send("consumer group", kmsg.DescribeGroups, 5, `Groups:[~g]`)
	p.send("consumer group", kmsg.DescribeGroups, 6, `Groups:[~g]`)
	p.send("member of the new protocol", kmsg.Heartbeat, 4, a+"Generation:3")
	for _, filter := range []string{"TypesFilter:[Consumer]", "TypesFilter:[classic]", "StatesFilter:[stable]"} {
		p.compare("ListGroups v5: "+filter, func(b *broker) fields { return only(flatten(b.do(kmsg.ListGroups, 5, filter)), "~") })
	}
	p.change("more partitions", kmsg.CreatePartitions, 3, `Topics:[{Topic:~p Count:6}]`)
	p.beat("b after more partitions", b+"MemberEpoch:3")
	p.beat("b leaves", b+"MemberEpoch:-1")
	p.beat("a takes all", a+"MemberEpoch:3")
}

func groupDeletion(p *pair) {
	const topics = ` Topics:[{Topic:~p Partitions:[{Partition:0} {Partition:9}]} {Topic:~q Partitions:[{}]} {Topic:~none Partitions:[{}]}]`
	p.send("unsubscribed topic", kmsg.OffsetCommit, 9, `Group:~g MemberID:a Generation:5 Topics:[{Topic:~q Partitions:[{Offset:1}]}]`)
	p.send("offsets only", kmsg.OffsetCommit, 9, `Group:~o Topics:[{Topic:~p Partitions:[{Offset:1} {Partition:1 Offset:2}]}]`)
	p.send("not consumers", kmsg.JoinGroup, 3, `Group:~x SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:x Protocols:[{Name:x}]`)
	p.beat("not consumers", `Group:~x MemberID:a`+joinFields)
	for _, g := range []string{"~g", "~o", "~x", "~none", "''"} {
		p.send(g, kmsg.OffsetDelete, 0, "Group:"+g+topics)
	}
	p.send("after OffsetDelete", kmsg.OffsetFetch, 9, `Groups:[{Group:~g} {Group:~o}]`)
	for version := range int16(4) {
		p.send("several", kmsg.DeleteGroups, version, `Groups:[~g ~o ~o ~x ~none]`)
	}
	p.send("removed by an administrator", kmsg.LeaveGroup, 5, `Group:~g Members:[{MemberID:a} {MemberID:x} {InstanceID:i}]`)
	p.describeConsumers("the last member left", "~g")
	p.send("empty", kmsg.DeleteGroups, 3, `Groups:[~g]`)
	p.describeConsumers("deletion", "~g")
	p.send("after DeleteGroups", kmsg.OffsetFetch, 9, `Groups:[{Group:~g} {Group:~o}]`)
}

func staticConsumers(p *pair) {
	const a, b = `Group:~s InstanceID:i MemberID:a `, `Group:~s InstanceID:i MemberID:b `
	p.beat("static member joins", a+joinFields)
	p.beat("instance in use", b+joinFields)
	p.beat("static member pauses", a+"MemberEpoch:-2")
	p.beat("heartbeat while paused", a+"MemberEpoch:2")
	p.beat("successor joins", b+joinFields)
	p.beat("predecessor is fenced", a+"MemberEpoch:2")
	p.send("static member repeats its join", kmsg.ConsumerGroupHeartbeat, 1, b+joinFields)
	p.beat("static member leaves", b+"MemberEpoch:-1")
}

// regexSubscription compares Seedlog with Kafka for a group whose member subscribes with a regular expression.
// It first waits for the assignment, because Kafka resolves the expression in the background.
func regexSubscription(p *pair) {
	const join = `Group:~r MemberID:a RebalanceTimeoutMillis:60000 Topics:[] SubscribedTopicRegex:'~[pq]|~sett'`
	p.each(func(b *broker) {
		b.await("an assignment", func() bool { return len(only(flatten(b.do(kmsg.ConsumerGroupHeartbeat, 1, join)), "Partitions")) > 0 })
	})
	p.describeConsumers("a regex subscription", "~r")
}

func migration(p *pair) {
	p.set("$subscription", (&kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{prefix + "p"}}).AppendTo(nil))
	all := []kmsg.ConsumerMemberAssignmentTopic{{Topic: prefix + "p", Partitions: []int32{0, 1, 2, 3, 4, 5}}}
	p.set("$assignment", (&kmsg.ConsumerMemberAssignment{Version: 3, Topics: all}).AppendTo(nil))
	const join = `Group:~m SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:consumer Protocols:[{Name:range Metadata:$subscription}] `
	const classic, modern = `Group:~m MemberID:$member `, `Group:~m MemberID:z `
	p.send("classic member", kmsg.JoinGroup, 3, join)
	p.send("classic member", kmsg.SyncGroup, 3, classic+`Generation:1 GroupAssignment:[{MemberID:$member MemberAssignment:$assignment}]`)
	p.describeConsumers("a classic join", "~m")
	p.beat("upgrade", modern+joinFields)
	p.send("after the upgrade", kmsg.Heartbeat, 4, classic+"Generation:1")
	p.send("after the upgrade", kmsg.SyncGroup, 3, classic+"Generation:1")
	for _, x := range []string{"ProtocolType:x", "Protocols:[{Name:other Metadata:$subscription}]", "Protocols:[{Name:range Metadata:x}]", "InstanceID:i", ""} {
		p.send("in a consumer group "+x, kmsg.JoinGroup, 9, join+classic+x)
	}
	for _, x := range []string{"Generation:1", "Generation:2", "Generation:2 MemberID:x"} {
		p.send("in a consumer group "+x, kmsg.SyncGroup, 5, classic+"ProtocolType:consumer Protocol:range "+x)
		p.send("in a consumer group "+x, kmsg.Heartbeat, 4, classic+x)
		p.send("in a consumer group "+x, kmsg.OffsetCommit, 8, classic+x+` Topics:[{Topic:~p Partitions:[{Partition:5}]}]`)
	}
	p.beat("mixed group is stable", modern+"MemberEpoch:2")
	p.beat("downgrade", modern+"MemberEpoch:-1")
	p.send("after the downgrade", kmsg.DescribeGroups, 6, `Groups:[~m]`)
	p.send("after the downgrade", kmsg.Heartbeat, 4, classic+"Generation:2")
	p.send("after the downgrade", kmsg.JoinGroup, 9, join+classic)
	p.send("after the downgrade", kmsg.LeaveGroup, 2, classic)
	p.send("empty classic group", kmsg.ConsumerGroupHeartbeat, 1, modern+joinFields)
	p.send("last member", kmsg.ConsumerGroupHeartbeat, 1, modern+"MemberEpoch:-1")
	p.send("empty consumer group", kmsg.JoinGroup, 3, join)
	p.send("after all conversions", kmsg.OffsetFetch, 9, `Groups:[{Group:~m}]`)
}
