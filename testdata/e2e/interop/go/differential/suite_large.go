package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var largeAllowed = []allowance{
	{"CreateTopics v4: more than 10,000 partitions", "*ErrorCode: seedlog=NONE kafka=POLICY_VIOLATION",
		"Both limit a request to 10,000 metadata records. Seedlog creates the topics that fit; Kafka creates none."},
}

// largeRequests sends what the tools of a large cluster send: 10,000 long names, 2.4 MB a request.
func largeRequests(p *pair) {
	name := "~" + strings.Repeat("payment-events.", 15) + "%05d"
	p.set("$batch", batch())
	for _, c := range []struct {
		key           kmsg.Key
		version       int16
		list, element string
	}{
		{kmsg.Produce, 9, "Acks:1 Topics", "{Topic:NAME Partitions:[{Records:$batch}]}"},
		{kmsg.Fetch, 12, "ReplicaID:-1 Topics", "{Topic:NAME Partitions:[{}]}"},
		{kmsg.ListOffsets, 7, "ReplicaID:-1 Topics", "{Topic:NAME Partitions:[{}]}"},
		{kmsg.Metadata, 12, "Topics", "{Topic:NAME}"},
		{kmsg.OffsetCommit, 8, "Group:~g Topics", "{Topic:NAME Partitions:[{}]}"},
		{kmsg.OffsetFetch, 7, "Group:~g Topics", "{Topic:NAME Partitions:[0]}"},
		{kmsg.FindCoordinator, 4, "CoordinatorKeys", "NAME"},
		{kmsg.DescribeGroups, 6, "Groups", "NAME"},
		{kmsg.CreateTopics, 4, "ValidateOnly:true Topics", "{Topic:NAME NumPartitions:1 ReplicationFactor:2}"},
		{kmsg.DeleteTopics, 5, "TopicNames", "NAME"},
		{kmsg.DeleteRecords, 2, "Topics", "{Topic:NAME Partitions:[{}]}"},
		{kmsg.OffsetForLeaderEpoch, 4, "Topics", "{Topic:NAME Partitions:[{}]}"},
		{kmsg.DescribeConfigs, 4, "Resources", "{ResourceType:2 ResourceName:NAME}"},
		{kmsg.AlterConfigs, 2, "Resources", "{ResourceType:2 ResourceName:NAME}"},
		{kmsg.IncrementalAlterConfigs, 1, "Resources", "{ResourceType:2 ResourceName:NAME}"},
		{kmsg.DescribeLogDirs, 4, "Topics", "{Topic:NAME Partitions:[0]}"},
		{kmsg.CreatePartitions, 3, "Topics", "{Topic:NAME Count:2}"},
		{kmsg.ElectLeaders, 2, "Topics", "{Topic:NAME Partitions:[0]}"},
		{kmsg.AlterPartitionAssignments, 0, "Topics", "{Topic:NAME Partitions:[{Replicas:[1]}]}"},
		{kmsg.ListPartitionReassignments, 0, "Topics", "{Topic:NAME Partitions:[0]}"},
		{kmsg.DescribeTopicPartitions, 0, "Topics", "{Topic:NAME}"},
	} {
		p.send("10,000 names", c.key, c.version, c.list+":["+repeat(10_000, strings.Replace(c.element, "NAME", "'"+name+"'", 1))+"]")
	}
	p.send("4,000 valid topics", kmsg.CreateTopics, 4, `ValidateOnly:true Topics:[`+repeat(4000, `{Topic:~t%d NumPartitions:1 ReplicationFactor:1}`)+`]`)
	p.change("more than 10,000 partitions", kmsg.CreateTopics, 4,
		`ValidateOnly:true Topics:[`+repeat(3, `{Topic:~t%d NumPartitions:4000 ReplicationFactor:1}`)+`]`)
	p.create("p", 1, `{Name:max.message.bytes Value:30000000}`)
	p.produce("20 MB", 9, "p", 0, batch(records(nil, 20_000_000, 0)))
	p.fetch("20 MB", 12, "", "p", "")
}
