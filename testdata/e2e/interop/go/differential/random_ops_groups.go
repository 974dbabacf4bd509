package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A group has at most two classic members, the dynamic member m and the static member s. With a third, Kafka would
// choose the next leader by the hash of a random member ID. A group that may be downgraded has only one, for the
// same reason.
var classicOperations = []operation{joinGroup, joinAndSync, syncGroup, classicHeartbeat, leaveGroup, commitAsClassicMember, fetchOffsets}

// The members of the consumer protocol are #c and #d, and #e and #f, which share an instance ID. The range assignor
// sorts members, and # comes before every generated ID.
var consumerOperations = []operation{
	joinConsumer, joinConsumer, consumerHeartbeat, consumerHeartbeat, consumerHeartbeat, leaveConsumer, commitAsConsumer, fetchOffsets,
}

func (g *generator) classicGroup() string {
	if g.sharedGroups {
		return pick(g, g.groups...)
	}
	return "g"
}

func (g *generator) consumerGroup() string {
	if g.sharedGroups {
		return pick(g, g.groups...)
	}
	return "h"
}

func (g *generator) classicMember(group string) string {
	return g.asClassicMember(group, g.likelyMember(group, g.classicNames...))
}

// likelyMember picks one of the names. It prefers those that an earlier step has joined to the group.
func (g *generator) likelyMember(group string, names ...string) string {
	joined := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !g.joined[group+name] })
	if len(joined) == 0 || g.oneIn(16) {
		return pick(g, names...)
	}
	return pick(g, joined...)
}

func (g *generator) asClassicMember(group, member string) string {
	generation := fmt.Sprintf(`Generation:$generation.%s.%s`, group, member)
	instance := ""
	if member == "s" {
		instance = `InstanceID:s`
	}
	return fmt.Sprintf(`MemberID:$member.%s.%s %s %s %s`, group, member, generation, instance,
		g.mistake(generation+"-1", generation+"+1", `Generation:-1`, `MemberID:nobody`, `MemberID:''`, `InstanceID:s`, `InstanceID:nobody`))
}

func joinGroup(g *generator) { g.join(g.classicGroup(), pick(g, g.classicNames...)) }

func (g *generator) join(group, member string) {
	g.joined[group+member] = true
	low := 0
	static := ""
	if member == "s" {
		low = 5
		static = `InstanceID:s ` + g.sometimes(`MemberID:''`)
	}
	protocols := pick(g, `{Name:range Metadata:$subscription.a}`, `{Name:range Metadata:$subscription.a}`, `{Name:range Metadata:$subscription.ab}`,
		`{Name:range Metadata:$subscription.b} {Name:sticky Metadata:$subscription.b}`, `{Name:sticky Metadata:$subscription.a}`)
	mistakes := []string{`SessionTimeoutMillis:10`, `SessionTimeoutMillis:1800001`, `ProtocolType:other`, `ProtocolType:''`, `Protocols:[]`,
		`Protocols:[{Name:range Metadata:garbage}]`, `Group:''`}
	if !g.sharedGroups { // a consumer group would take this for another member
		mistakes = append(mistakes, `MemberID:nobody`)
	}
	g.add(kmsg.JoinGroup, low, 9,
		`Group:~%s MemberID:$member.%[1]s.%s %s SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:consumer Protocols:[%s] %s`,
		group, member, static, protocols, g.mistake(mistakes...))
}

func joinAndSync(g *generator) {
	group := g.classicGroup()
	member := pick(g, g.classicNames...)
	g.join(group, member)
	g.sync(group, member)
}

func syncGroup(g *generator) {
	group := g.classicGroup()
	g.sync(group, g.likelyMember(group, g.classicNames...))
}

func (g *generator) sync(group, member string) {
	assign := func(to string, partition int) string {
		return fmt.Sprintf(`{MemberID:$member.%s.%s MemberAssignment:$assignment.%d}`, group, to, partition)
	}
	g.add(kmsg.SyncGroup, 0, 5, `%s %s ProtocolType:consumer Protocol:$protocol.%s GroupAssignment:[<%s> <%s>] %s`,
		g.group(group), g.asClassicMember(group, member),
		group, assign("m", 0), assign("s", 1), g.mistake(`Protocol:other`, `ProtocolType:other`, `GroupAssignment:[{MemberID:nobody MemberAssignment:x}]`))
}

func classicHeartbeat(g *generator) {
	group := g.classicGroup()
	g.add(kmsg.Heartbeat, 0, 4, `%s %s`, g.group(group), g.classicMember(group))
}

func leaveGroup(g *generator) {
	group := g.classicGroup()
	dynamic := `MemberID:$member.` + group + `.m`
	static := `MemberID:$member.` + group + `.s`
	if g.oneIn(4) {
		g.add(kmsg.LeaveGroup, 0, 2, `%s %s`, g.group(group), pick(g, dynamic, static))
		return
	}
	groupField := g.group(group)
	members := []string{dynamic, pick(g, static+` InstanceID:s`, `InstanceID:s`, static)}
	g.add(kmsg.LeaveGroup, 3, 5, `%s Members:[%s]`, groupField, some(g, members, func(member string) string {
		return fmt.Sprintf(`{%s %s}`, member, g.mistake(`MemberID:nobody`, `InstanceID:nobody`, `InstanceID:s`, `MemberID:#c`, `InstanceID:e`))
	}))
}

func commitAsClassicMember(g *generator) {
	group := g.classicGroup()
	g.add(kmsg.OffsetCommit, 2, 10, `%s %s %s`, g.group(group), g.classicMember(group), g.committed())
}

func (g *generator) consumerName(group string) string {
	return g.likelyMember(group, "c", "d", "e", "f")
}

func consumerIdentity(member string) string {
	if member == "e" || member == "f" {
		return `MemberID:#` + member + ` InstanceID:e`
	}
	return `MemberID:#` + member
}

// consumerMember identifies a member of the consumer protocol. The APIs have different names for its epoch.
func (g *generator) consumerMember(group, epochField string) string {
	return g.asConsumer(group, g.consumerName(group), epochField)
}

func (g *generator) asConsumer(group, member, epochField string) string {
	epoch := fmt.Sprintf(`%s:$generation.%s.%s`, epochField, group, member)
	return fmt.Sprintf(`%s %s %s`, consumerIdentity(member), epoch, g.mistake(epoch+"-1", epoch+"+1", `MemberID:#nobody`, `InstanceID:nobody`))
}

func (g *generator) subscription() string {
	return `SubscribedTopicNames:[` + pick(g, `~a`, `~a ~b`, `~b`, `~a ~none`, ``) + `]`
}

func joinConsumer(g *generator) {
	group := g.consumerGroup()
	member := pick(g, "c", "d", "c", "d", "e", "f")
	g.joined[group+member] = true
	g.add(kmsg.ConsumerGroupHeartbeat, 0, 1, `Group:~%s %s RebalanceTimeoutMillis:60000 %s Topics:[] %s %s`, group, consumerIdentity(member),
		g.subscription(), g.sometimes(`RackID:r`, `ServerAssignor:range`),
		g.mistake(`ServerAssignor:nope`, `RebalanceTimeoutMillis:-1`, `Topics:[{TopicID:$id-a Partitions:[0]}]`, `RackID:''`, `InstanceID:''`, `Group:''`))
}

func consumerHeartbeat(g *generator) {
	group := g.consumerGroup()
	member := g.consumerName(group)
	change := ""
	if g.oneIn(2) {
		change = g.sometimes(g.subscription(), `RackID:q`, `RebalanceTimeoutMillis:70000`, `ServerAssignor:range`)
	}
	owned := fmt.Sprintf(`<Topics:$assigned.%s.%s>`, group, member)
	g.add(kmsg.ConsumerGroupHeartbeat, 0, 1, `Group:~%s %s %s %s %s`, group, g.asConsumer(group, member, "MemberEpoch"), pick(g, owned, owned, ""), change,
		g.mistake(`Topics:[]`, `Topics:[{TopicID:$id-a Partitions:[0 1]}]`, `Group:~none`))
}

func leaveConsumer(g *generator) {
	group := g.consumerGroup()
	member := g.consumerName(group)
	epoch := -1
	if member >= "e" && g.oneIn(2) {
		epoch = -2 // the static member intends to return
	}
	delete(g.joined, group+member)
	g.add(kmsg.ConsumerGroupHeartbeat, 0, 1, `%s %s MemberEpoch:%d %s`, g.group(group), consumerIdentity(member), epoch,
		g.mistake(`MemberEpoch:-2`, `MemberEpoch:-3`, `InstanceID:nobody`, `InstanceID:e`))
}

func commitAsConsumer(g *generator) {
	group := g.consumerGroup()
	g.add(kmsg.OffsetCommit, 8, 10, `%s %s %s`, g.group(group), g.consumerMember(group, "Generation"), g.committed())
}
