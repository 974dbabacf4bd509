package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func classicGroups(p *pair) {
	p.create("p", 2, "")
	const join = `Group:~g SessionTimeoutMillis:60000 RebalanceTimeoutMillis:60000 ProtocolType:x Protocols:[{Name:range Metadata:m}] `
	const member = `Group:~g MemberID:$member Generation:1 `
	const sync = member + `ProtocolType:x Protocol:range GroupAssignment:[{MemberID:$member MemberAssignment:a}] `
	const offset = ` Topics:[{Topic:~p TopicID:$id-p Partitions:[{Offset:7 LeaderEpoch:0 Metadata:m}]}] `
	p.send("one", kmsg.FindCoordinator, 0, `CoordinatorKey:~g`)
	p.send("several", kmsg.FindCoordinator, 6, `CoordinatorKeys:[a b '']`)
	for _, x := range []string{
		"Group:''", "SessionTimeoutMillis:10", "MemberID:nobody", "Group:~g2 Protocols:[]", "Group:~g3 ProtocolType:''",
		"MemberID:''", "MemberID:$member", "ProtocolType:y",
	} {
		p.send(x, kmsg.JoinGroup, 9, join+x)
	}
	p.send("before sync", kmsg.DescribeGroups, 5, `Groups:[~g]`)
	p.send("before sync", kmsg.Heartbeat, 4, member)
	p.send("before sync", kmsg.OffsetCommit, 8, member+offset)
	p.send("other protocol", kmsg.SyncGroup, 5, sync+"Protocol:other")
	for _, x := range []string{"Generation:1", "Generation:9", "MemberID:nobody", "Group:~none", "InstanceID:i", "Generation:-1 MemberID:''"} {
		p.send(x, kmsg.SyncGroup, 5, sync+x)
		p.send(x, kmsg.Heartbeat, 4, member+x)
		p.send(x, kmsg.OffsetCommit, 9, member+offset+x)
	}
	p.send("stable", kmsg.DescribeGroups, 5, `Groups:[~g]`)
	p.send("operations", kmsg.DescribeGroups, 5, `Groups:[~g] IncludeAuthorizedOperations:true`)
	p.send("unknown", kmsg.DescribeGroups, 5, `Groups:[~none]`)
	p.send("unknown", kmsg.DescribeGroups, 6, `Groups:[~none]`)
	for _, x := range []string{"StatesFilter:[stable]", "StatesFilter:[Stable] TypesFilter:[Classic]", "TypesFilter:[consumer]"} {
		p.compare("ListGroups v5: "+x, func(b *broker) fields { return only(flatten(b.do(kmsg.ListGroups, 5, x)), "~", "ErrorCode") })
	}
	for version := int16(2); version <= 10; version++ {
		p.send("no members", kmsg.OffsetCommit, version, `Group:~s`+offset)
		p.send("what was committed", kmsg.OffsetFetch, version,
			`Group:~s Topics:[{Topic:~p Partitions:[0 1 99]}] Groups:[{Group:~s Topics:[{Topic:~p TopicID:$id-p Partitions:[0 1 99]}]}]`)
	}
	p.send("all", kmsg.OffsetFetch, 7, `Group:~s`)
	p.send("all", kmsg.OffsetFetch, 10, `Groups:[{Group:~g} {Group:~none}]`)
	p.send("unknown id", kmsg.OffsetFetch, 10, `Groups:[{Group:~s Topics:[{TopicID:none Partitions:[0]}]}]`)
	p.send("unknown topic", kmsg.OffsetCommit, 8, `Group:~s Topics:[{Topic:~none Partitions:[{}]}]`)
	p.send("long metadata", kmsg.OffsetCommit, 8, `Group:~s Topics:[{Topic:~p Partitions:[{Metadata:`+strings.Repeat("m", 5000)+`} {Partition:1}]}]`)
	p.send("no members", kmsg.DescribeGroups, 5, `Groups:[~s]`)
	p.send("unknown member", kmsg.LeaveGroup, 1, `Group:~g MemberID:nobody`)
	p.send("unknown group", kmsg.LeaveGroup, 5, `Group:~none Members:[{MemberID:nobody}]`)
	p.send("member", kmsg.LeaveGroup, 5, `Group:~g Members:[{MemberID:$member}]`)
	p.send("empty", kmsg.DescribeGroups, 5, `Groups:[~g]`)
	p.send("old client", kmsg.JoinGroup, 0, join)
	const static = `Group:~static InstanceID:i `
	p.send("static", kmsg.JoinGroup, 9, join+static)
	p.send("static", kmsg.SyncGroup, 5, sync+static)
	p.send("static, restarted", kmsg.JoinGroup, 9, join+static)
	p.send("static, restarted", kmsg.JoinGroup, 5, join+static)
	p.send("static, former self", kmsg.Heartbeat, 4, member+static+"MemberID:$former")
	p.send("by instance", kmsg.LeaveGroup, 5, `Group:~static Members:[{InstanceID:i}]`)

	// Seedlog can take over Kafka's data only if both map each group to the same partition of __consumer_offsets.
	ends := `ReplicaID:-1 Topics:[{Topic:__consumer_offsets Partitions:[` + repeat(50, `{Partition:%d Timestamp:-1}`) + `]}]`
	p.compare("OffsetCommit v8: which partition of __consumer_offsets grows", func(b *broker) fields {
		f := fields{}
		for _, group := range []string{"hello", "my-group", "orders", "billing", "payments", "analytics"} {
			before := flatten(b.do(kmsg.ListOffsets, 7, ends))
			b.do(kmsg.OffsetCommit, 8, "Group:"+group+offset)
			after := flatten(b.do(kmsg.ListOffsets, 7, ends))
			for i := range 50 {
				if path := fmt.Sprintf("Topics[__consumer_offsets].Partitions[%d].Offset", i); before[path] != after[path] {
					f[group] += fmt.Sprintf("[%d]", i)
				}
			}
		}
		return f
	})
}
