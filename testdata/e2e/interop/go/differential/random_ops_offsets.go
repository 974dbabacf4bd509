package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var offsetOperations = []operation{commitOffsets, commitOffsets, fetchOffsets, deleteOffsets, deleteGroups, listGroups, describeGroups, findCoordinator}

// group returns the field that names a group.
func (g *generator) group(name string) string {
	return `Group:~` + name + " " + g.mistake(`Group:~none`, `Group:''`)
}

// committer returns the fields that identify the sender of a commit: a member of either protocol, or no member.
func (g *generator) committer(group string) string {
	return g.group(group) + " " + g.sometimes(g.classicMember(group), g.consumerMember(group, "Generation"))
}

// committed draws the field Topics of a commit.
func (g *generator) committed() string {
	return g.partitions(true, func(_ string, partition int) string {
		return fmt.Sprintf(`{Partition:%d Offset:%d %s %s}`, partition, g.between(0, 99),
			g.sometimes(`Metadata:m`, `LeaderEpoch:0`, `Metadata:''`, `LeaderEpoch:5`),
			g.mistake(`Offset:-1`, `Offset:-5`, `Metadata:$long`, `LeaderEpoch:-5`))
	})
}

func commitOffsets(g *generator) {
	g.add(kmsg.OffsetCommit, 2, 10, `%s %s`, g.committer(pick(g, g.groups...)), g.committed())
}

func fetchOffsets(g *generator) {
	stable := g.sometimes(`RequireStable:true`)
	switch {
	case g.oneIn(4):
		g.add(kmsg.OffsetFetch, 1, 7, `%s %s %s`, stable, g.group(pick(g, g.groups...)), g.partitionNumbers(false))
	case g.oneIn(4):
		g.add(kmsg.OffsetFetch, 2, 7, `%s %s`, stable, g.group(pick(g, g.groups...)))
	default:
		g.add(kmsg.OffsetFetch, 8, 10, `%s Groups:[%s %s]`, stable, some(g, g.groups, func(group string) string {
			member := fmt.Sprintf(`MemberID:#%s MemberEpoch:$generation.%s.%[1]s %[3]s`, pick(g, "c", "d"), group,
				g.mistake(`MemberEpoch:1`, `MemberEpoch:-1`, `MemberID:''`))
			return fmt.Sprintf(`{Group:~%s %s %s}`, group, g.sometimes(member), g.sometimes(g.partitionNumbers(true)))
		}), g.mistake(`{Group:~none}`, `{Group:''}`))
	}
}

func deleteOffsets(g *generator) {
	g.add(kmsg.OffsetDelete, 0, 0, `%s %s`, g.group(pick(g, g.groups...)), g.partitions(false, func(_ string, partition int) string {
		return fmt.Sprintf(`{Partition:%d}`, partition)
	}))
}

func (g *generator) groupList() string {
	return fmt.Sprintf(`Groups:[%s %s]`, some(g, groupNames, runName), g.mistake(`~none`, `''`))
}

func deleteGroups(g *generator) { g.add(kmsg.DeleteGroups, 0, 3, `%s`, g.groupList()) }

func describeGroups(g *generator) {
	operations := g.sometimes(`IncludeAuthorizedOperations:true`)
	if g.oneIn(2) {
		g.add(kmsg.DescribeGroups, 0, 6, `%s %s`, g.groupList(), operations)
		return
	}
	g.add(kmsg.ConsumerGroupDescribe, 0, 1, `%s %s`, g.groupList(), operations)
}

func listGroups(g *generator) {
	states := strings.Fields("Empty Stable stable CompletingRebalance Reconciling Assigning Dead nope")
	g.add(kmsg.ListGroups, 0, 5, `%s %s`, g.sometimes(`StatesFilter:[`+some(g, states, strings.TrimSpace)+`]`),
		g.sometimes(`TypesFilter:[classic]`, `TypesFilter:[Consumer]`, `TypesFilter:[share nope]`))
}

func findCoordinator(g *generator) {
	g.add(kmsg.FindCoordinator, 0, 6, `CoordinatorType:%d CoordinatorKey:~g CoordinatorKeys:[~g %s] %s`, g.between(0, 1), g.sometimes(`~x`, `''`),
		g.mistake(`CoordinatorKey:''`, `CoordinatorType:2`))
}
