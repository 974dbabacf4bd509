package main

import "github.com/twmb/franz-go/pkg/kmsg"

var emptyAllowed = []allowance{
	{"Produce v9: no partitions", "Topics[~p].Topic*: seedlog=* kafka=", echoesEmptyTopic},
	{"OffsetCommit v8: no partitions", "Topics[~p].Topic*: seedlog=* kafka=", echoesEmptyTopic},
}

const echoesEmptyTopic = "Seedlog echoes a topic without partitions and Kafka omits it. Neither response has a result."

// emptyRequests sends empty lists, empty names and negative partitions.
func emptyRequests(p *pair) {
	p.create("p", 1, "")
	p.set("$batch", batch())
	for _, c := range []struct {
		key           kmsg.Key
		version       int16
		top, negative string
	}{
		{kmsg.Produce, 9, "Acks:1", "{Partition:-1 Records:$batch}"},
		{kmsg.Fetch, 12, "ReplicaID:-1", "{Partition:-1}"},
		{kmsg.ListOffsets, 7, "ReplicaID:-1", "{Partition:-1}"},
		{kmsg.OffsetForLeaderEpoch, 4, "ReplicaID:-1", "{Partition:-1}"},
		{kmsg.DeleteRecords, 2, "", "{Partition:-1}"},
		{kmsg.OffsetCommit, 8, "Group:~g", "{Partition:-1}"},
		{kmsg.OffsetFetch, 7, "Group:~g", "-1"},
		{kmsg.DescribeLogDirs, 4, "", "-1"},
		{kmsg.ElectLeaders, 2, "", "-1"},
		{kmsg.AlterPartitionAssignments, 0, "", "{Partition:-1}"},
		{kmsg.ListPartitionReassignments, 0, "", "-1"},
	} {
		p.send("no topics", c.key, c.version, c.top+` Topics:[]`)
		p.send("no partitions", c.key, c.version, c.top+` Topics:[{Topic:~p Partitions:[]}]`)
		p.send("negative partition", c.key, c.version, c.top+` Topics:[{Topic:~p Partitions:[`+c.negative+`]}]`)
		p.send("empty topic name", c.key, c.version, c.top+` Topics:[{Topic:'' Partitions:[`+c.negative+`]}]`)
	}
	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.DescribeConfigs, kmsg.AlterConfigs,
		kmsg.AlterReplicaLogDirs, kmsg.UpdateFeatures, kmsg.DescribeGroups, kmsg.FindCoordinator, kmsg.Heartbeat, kmsg.LeaveGroup,
		kmsg.SyncGroup, kmsg.OffsetFetch, kmsg.DescribeQuorum} {
		p.send("no fields set", key, 2, ``)
	}
	p.send("no keys", kmsg.FindCoordinator, 4, ``)
	p.send("no settings", kmsg.IncrementalAlterConfigs, 1, `Resources:[{ResourceType:2 ResourceName:~p}]`)
	p.send("empty topic name", kmsg.IncrementalAlterConfigs, 1, `Resources:[{ResourceType:2}]`)
	p.send("empty topic name", kmsg.DescribeConfigs, 4, `Resources:[{ResourceType:2}]`)
	p.send("empty topic name", kmsg.DeleteTopics, 5, `TopicNames:['']`)
	p.send("empty topic name", kmsg.Metadata, 12, `Topics:[{Topic:''}]`)
	p.send("empty assignment", kmsg.CreatePartitions, 3, `Topics:[{Topic:~p Count:2 Assignment:[]}]`)
}
