package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var duplicatesAllowed = []allowance{
	{"Produce v9: * twice", "Topics[*", "Seedlog appends and acknowledges both batches. Kafka silently drops the first."},
	{"Fetch v12: * twice", "*#2].ErrorCode: seedlog=NONE kafka=",
		"Seedlog serves each entry of a sessionless fetch, which avoids a lookup per partition. Kafka serves the last."},
	{"AlterPartitionAssignments v0: * twice", "*#2]*ErrorCode: seedlog=INVALID_REQUEST kafka=NONE",
		"Seedlog rejects a second target for a partition. Kafka acknowledges both, although only one can apply."},
	{"UpdateFeatures v2: feature twice", "ErrorCode: seedlog=INVALID_UPDATE_VERSION kafka=NONE",
		"Seedlog rejects two levels for one feature, because an upgrade may be irreversible. Kafka picks one."},
	{"OffsetFetch v*: * twice", "*#2]*ErrorCode: seedlog= kafka=NONE", describedOnce},
	{"FindCoordinator v4: key twice", "*#2].ErrorCode: seedlog= kafka=NONE", describedOnce},
	{"DescribeGroups v5: group twice", "*#2].ErrorCode: seedlog= kafka=NONE", describedOnce},
	{"DescribeConfigs v4: resource twice", "*#2].ErrorCode: seedlog= kafka=NONE", describedOnce},
}

const describedOnce = "Seedlog returns identical results once, so that a small request cannot cause a huge response."

// duplicates sends requests that each name the same topic, partition, group or setting twice.
func duplicates(p *pair) {
	p.create("p", 2, "")
	duplicateTopics(p)
	duplicatePartitions(p)
	duplicateConfigs(p)
	p.send("key twice", kmsg.FindCoordinator, 4, `CoordinatorKeys:[~g ~g]`)
	p.send("group twice", kmsg.DescribeGroups, 5, `Groups:[~g ~g]`)
	p.send("group twice", kmsg.OffsetFetch, 8, `Groups:[{Group:~g} {Group:~g}]`)
	p.send("member twice", kmsg.LeaveGroup, 5, `Group:~g Members:[{MemberID:m} {MemberID:m}]`)
	const update = `{Feature:eligible.leader.replicas.version MaxVersionLevel:1 UpgradeType:1}`
	p.send("feature twice", kmsg.UpdateFeatures, 2, `ValidateOnly:true FeatureUpdates:`+twice(update))
}

func twice(element string) string { return "[" + element + " " + element + "]" }

func duplicateTopics(p *pair) {
	p.send("topic twice", kmsg.CreateTopics, 7, `Topics:`+twice(`{Topic:~new NumPartitions:1 ReplicationFactor:1}`))
	p.change("topic twice", kmsg.CreatePartitions, 3, `Topics:`+twice(`{Topic:~p Count:3}`))
	p.send("topic twice", kmsg.Metadata, 12, `Topics:[{Topic:~p} {Topic:~p} {Topic:~new} {Topic:~new}]`)
	p.send("id twice", kmsg.Metadata, 12, `Topics:`+twice(`{TopicID:$id-p}`))
	p.send("topic twice", kmsg.DescribeTopicPartitions, 0, `Topics:`+twice(`{Topic:~p}`))
	p.send("unknown topic twice", kmsg.DeleteTopics, 5, `TopicNames:[~none ~none]`)
	for i, c := range []struct {
		name    string
		version int16
		body    string
	}{
		{"name twice", 5, `TopicNames:[~%s ~%[1]s]`},
		{"name three times", 6, `Topics:[{Topic:~%s} {Topic:~%[1]s} {Topic:~%[1]s}]`},
		{"id twice", 6, `Topics:[{TopicID:$id-%s} {TopicID:$id-%[1]s}]`},
		{"name and id", 6, `Topics:[{Topic:~%s} {TopicID:$id-%[1]s}]`},
		{"name and id in one entry", 6, `Topics:[{Topic:~%s TopicID:$id-%[1]s}]`},
	} {
		topic := fmt.Sprint("d", i)
		p.create(topic, 1, "")
		p.change(c.name, kmsg.DeleteTopics, c.version, fmt.Sprintf(c.body, topic))
		p.send("after deleting by "+c.name, kmsg.Metadata, 12, `Topics:[{Topic:~`+topic+`}]`)
	}
}

func duplicatePartitions(p *pair) {
	p.produce("plain", 9, "p", 0, batch())
	for _, c := range []struct {
		key                kmsg.Key
		version            int16
		top, first, second string
	}{
		{kmsg.Produce, 9, "Acks:1", "{Partition:1 Records:$batch}", "{Partition:1 Records:$batch}"},
		{kmsg.Fetch, 12, "ReplicaID:-1", "{PartitionMaxBytes:1000}", "{PartitionMaxBytes:1000}"},
		{kmsg.ListOffsets, 7, "ReplicaID:-1", "{Timestamp:-1}", "{Timestamp:-2}"},
		{kmsg.OffsetForLeaderEpoch, 4, "ReplicaID:-1", "{}", "{}"},
		{kmsg.DeleteRecords, 2, "", "{Offset:2}", "{Offset:1}"},
		{kmsg.OffsetCommit, 8, "Group:~g", "{Offset:2}", "{Offset:1}"},
		{kmsg.OffsetFetch, 7, "Group:~g", "0", "0"},
		{kmsg.DescribeLogDirs, 4, "", "0", "0"},
		{kmsg.ElectLeaders, 2, "", "0", "0"},
		{kmsg.AlterPartitionAssignments, 0, "", "{Replicas:[1]}", "{Replicas:[1]}"},
		{kmsg.ListPartitionReassignments, 0, "", "0", "0"},
	} {
		p.send("partition twice", c.key, c.version, fmt.Sprintf(`%s Topics:[{Topic:~p Partitions:[%s %s]}]`, c.top, c.first, c.second))
		p.send("topic twice", c.key, c.version, fmt.Sprintf(`%s Topics:[{Topic:~p Partitions:[%s]} {Topic:~p Partitions:[%s]}]`, c.top, c.first, c.second))
	}
	p.send("directory twice", kmsg.AlterReplicaLogDirs, 2, `Dirs:`+twice(`{Dir:/~none Topics:[{Topic:~p Partitions:[0 0]}]}`))
}

func duplicateConfigs(p *pair) {
	const resource = `ResourceType:2 ResourceName:~cfg `
	p.create("cfg", 1, `{Name:retention.ms Value:100000} {Name:retention.ms Value:200000}`)
	for _, key := range []kmsg.Key{kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs} {
		p.change("setting twice", key, 1, `Resources:[{`+resource+`Configs:`+twice(`{Name:retention.ms Value:5}`)+`}]`)
	}
	p.send("setting twice", kmsg.DescribeConfigs, 4, `Resources:[{`+resource+`ConfigNames:[retention.ms retention.ms]}]`)
	p.send("resource twice", kmsg.DescribeConfigs, 4, `Resources:`+twice(`{`+resource+`ConfigNames:[retention.ms]}`))
	p.send("resource twice with different settings", kmsg.DescribeConfigs, 4,
		`Resources:[{`+resource+`ConfigNames:[retention.ms]} {`+resource+`ConfigNames:[segment.ms]}]`)
	p.send("type twice", kmsg.ListConfigResources, 1, `ResourceTypes:[4 4]`)
}
