package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var topicsAllowed = []allowance{
	{"DescribeTopicPartitions v0: ResponsePartitionLimit:0", "*",
		"Seedlog takes an unset limit as the broker's limit. Kafka returns one partition per page."},
	{"Metadata v12: Topics:[{Topic:~auto}] AllowAutoTopicCreation:true", "Topics[*auto]*",
		"Seedlog describes the topic that the request has created, because kafka-go and KafkaJS do not ask again. Kafka reports it as unknown."},
}

func topics(p *pair) {
	p.create("a.b", 2, "")
	for i, x := range []string{"NumPartitions:-1", "Topic:~a.b", "Topic:~a_b", "Topic:''", "Topic:'a b'", "Topic:..", "Topic:__cluster_metadata",
		"NumPartitions:0", "ReplicationFactor:0", "ReplicationFactor:3", "ReplicaAssignment:[{Replicas:[1]}]", "ReplicaAssignment:[{Replicas:[9]}]",
		"ReplicaAssignment:[{Replicas:[1 1]}]", "ReplicaAssignment:[{Partition:1 Replicas:[1]}]", "NumPartitions:1 ReplicaAssignment:[{Replicas:[1]}]",
		"Configs:[{Name:nope Value:1}]", "Configs:[{Name:retention.ms}]"} {
		p.send(x, kmsg.CreateTopics, 7, fmt.Sprintf(`Topics:[{Topic:~c%d NumPartitions:-1 ReplicationFactor:-1 %s}]`, i, x), "Configs")
	}
	p.change("validate only", kmsg.CreateTopics, 4, `ValidateOnly:true Topics:[{Topic:~none NumPartitions:1 ReplicationFactor:1}]`)
	for version := range int16(14) {
		p.send("one topic", kmsg.Metadata, version, `Topics:[{Topic:~a.b}]`)
	}
	for _, x := range []string{"Topics:[]", "Topics:[{Topic:~none}]", "Topics:[{Topic:'a b'}]", "Topics:[{TopicID:$id-a.b}]", "Topics:[{TopicID:none}]",
		"Topics:[{Topic:~auto}] AllowAutoTopicCreation:true", "Topics:[{Topic:~a.b}] IncludeTopicAuthorizedOperations:true"} {
		p.send(x, kmsg.Metadata, 12, x)
	}
	for _, x := range []string{
		"Count:3", "Count:3", "Count:1", "Count:5 Assignment:[{Replicas:[1]}]", "Count:4 Assignment:[{Replicas:[9]}]", "Topic:~none Count:2",
	} {
		p.change(x, kmsg.CreatePartitions, 3, `Topics:[{Topic:~a.b `+x+`}]`)
	}
	for _, x := range []string{"ResponsePartitionLimit:2", "ResponsePartitionLimit:0", "Cursor:{Topic:~a.b Partition:2}", "Cursor:{Topic:~a.b Partition:9}",
		"Cursor:{Topic:~a.b Partition:-1}", "Cursor:{Topic:~other}", "Topics:[{Topic:~none}]"} {
		p.send(x, kmsg.DescribeTopicPartitions, 0, `Topics:[{Topic:~a.b}] `+x)
	}
	for _, x := range []string{"{Topic:~none}", "{TopicID:none}", "{TopicID:$id-c0}", "{Topic:~c10}", "{}"} {
		p.change(x, kmsg.DeleteTopics, 6, `Topics:[`+x+`]`)
	}
}
