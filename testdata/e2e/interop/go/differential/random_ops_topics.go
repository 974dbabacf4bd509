package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var topicOperations = []operation{
	createTopics, deleteTopics, recreateTopic, createPartitions, readMetadata, describeTopicPartitions,
	alterSettings, replaceSettings, describeSettings,
}

// No valid setting makes a broker roll, compact or delete a segment while a sequence runs, because the two brokers
// would do that at different times.
var (
	validSettings = strings.Fields(`cleanup.policy=compact cleanup.policy=delete cleanup.policy=compact,delete cleanup.policy=
		message.timestamp.type=LogAppendTime message.timestamp.type=CreateTime compression.type=gzip compression.type=zstd
		compression.type=uncompressed compression.type=producer max.message.bytes=1000 min.insync.replicas=2 retention.ms=-1
		retention.ms=864000000 retention.bytes=1000000000 message.timestamp.before.max.ms=7200000 min.compaction.lag.ms=900000000
		max.compaction.lag.ms=800000000 local.retention.ms=900000000 local.retention.bytes=2000000000 segment.bytes=02000000 preallocate=False
		leader.replication.throttled.replicas=0:1,0:1 leader.replication.throttled.replicas=1:1 leader.replication.throttled.replicas=`)
	invalidSettings = strings.Fields(`nope=1 retention.ms=x retention.ms=-2 retention.ms= cleanup.policy=x cleanup.policy=delete,delete
		compression.type=GZIP min.insync.replicas=0 max.message.bytes=-1 max.message.bytes=4294967296 segment.bytes=1
		message.timestamp.type=createtime min.cleanable.dirty.ratio=2 remote.storage.enable=true preallocate=yes`)
)

func settingFields(setting string) string {
	name, value, _ := strings.Cut(setting, "=")
	return fmt.Sprintf(`Name:%s Value:'%s'`, name, value)
}

func (g *generator) validSetting() string {
	return "{" + settingFields(pick(g, validSettings...)) + "}"
}

// setting returns the fields of a setting that may be invalid.
func (g *generator) setting() string {
	return settingFields(pick(g, validSettings...)) + " " + g.mistake(settingFields(pick(g, invalidSettings...)))
}

func (g *generator) newTopic(topic string) string {
	size := pick(g, `NumPartitions:2 ReplicationFactor:1`, `NumPartitions:-1 ReplicationFactor:-1`, `NumPartitions:3 ReplicationFactor:-1`,
		`NumPartitions:-1 ReplicationFactor:-1 ReplicaAssignment:[{Partition:1 Replicas:[1]} {Partition:0 Replicas:[1]}]`)
	return fmt.Sprintf(`{Topic:~%s %s Configs:[%s %s] %s}`, topic, size, g.sometimes("{"+g.setting()+"}"), g.sometimes("{"+g.setting()+"}"),
		g.mistake(`NumPartitions:0`, `NumPartitions:-2`, `ReplicationFactor:2`, `ReplicationFactor:0`, `Topic:~bad/`+topic, `Configs:[{Name:retention.ms}]`,
			`ReplicaAssignment:[{Replicas:[9]}]`, `ReplicaAssignment:[{Replicas:[]}]`, `ReplicaAssignment:[{Partition:1 Replicas:[1]}]`))
}

func (g *generator) validateOnly() string {
	if g.oneIn(8) {
		return `<ValidateOnly:true>`
	}
	return ""
}

func createTopics(g *generator) {
	g.add(kmsg.CreateTopics, 2, 7, `%s Topics:[%s]`, g.validateOnly(), some(g, g.topics, g.newTopic))
}

func deleteTopics(g *generator) {
	if g.oneIn(2) {
		g.add(kmsg.DeleteTopics, 1, 5, `TopicNames:[%s %s]`, some(g, g.topics, runName), g.mistake(`~none`, `~bad/`))
		return
	}
	g.add(kmsg.DeleteTopics, 6, 6, `Topics:[%s]`, some(g, g.topics, func(topic string) string {
		return fmt.Sprintf(`{%s %s}`, pick(g, `Topic:~`+topic, `TopicID:$id-`+topic), g.mistake(`TopicID:$old-`+topic, `Topic:~none-`+topic))
	}))
}

// runName returns the name with the prefix of the run.
func runName(name string) string { return "~" + name }

func recreateTopic(g *generator) {
	topic := pick(g, g.topics...)
	g.add(kmsg.DeleteTopics, 1, 5, `TopicNames:[~%s]`, topic)
	g.add(kmsg.CreateTopics, 2, 7, `Topics:[%s]`, g.newTopic(topic))
}

func createPartitions(g *generator) {
	g.add(kmsg.CreatePartitions, 0, 3, `%s Topics:[%s]`, g.validateOnly(), some(g, g.topics, func(topic string) string {
		return fmt.Sprintf(`{%s Count:%d %s %s}`, g.named(topic, false), pick(g, 3, 4, 2), g.sometimes(`Assignment:[{Replicas:[1]}]`),
			g.mistake(`Count:0`, `Count:-1`, `Assignment:[{Replicas:[9]}]`, `Assignment:[{Replicas:[1 1]}]`, `Assignment:[{Replicas:[]}]`))
	}))
}

func readMetadata(g *generator) {
	if g.oneIn(4) {
		g.add(kmsg.Metadata, 10, 13, `Topics:[%s]`, some(g, g.topics, func(topic string) string {
			return fmt.Sprintf(`{TopicID:$id-%s %s}`, topic, g.mistake(`TopicID:$old-`+topic, `Topic:~`+topic))
		}))
		return
	}
	g.add(kmsg.Metadata, 0, 13, `%s Topics:[%s]`,
		g.sometimes(`AllowAutoTopicCreation:true`, `IncludeTopicAuthorizedOperations:true`, `IncludeClusterAuthorizedOperations:true`),
		some(g, g.topics, func(topic string) string { return fmt.Sprintf(`{Topic:~%s %s}`, topic, g.mistake(`Topic:~bad/`+topic)) }))
}

func describeTopicPartitions(g *generator) {
	g.add(kmsg.DescribeTopicPartitions, 0, 0, `Topics:[%s] %s %s`, some(g, g.topics, func(topic string) string { return "{" + g.named(topic, false) + "}" }),
		g.sometimes(fmt.Sprint(`ResponsePartitionLimit:`, g.between(1, 4))),
		g.sometimes(fmt.Sprintf(`Cursor:{Topic:~%s Partition:%d}`, pick(g, g.topics...), g.between(0, 3))))
}

func (g *generator) topicResources(fields func() string) string {
	return "Resources:[" + some(g, g.topics, func(topic string) string {
		return fmt.Sprintf(`{ResourceType:2 ResourceName:~%s %s %s}`, topic, fields(),
			g.mistake(`ResourceName:~none-`+topic, `ResourceName:~bad/`+topic, `ResourceType:0`))
	}) + "]"
}

func alterSettings(g *generator) {
	change := func() string {
		return fmt.Sprintf(`{%s Op:%d %s}`, g.setting(), pick(g, opSet, opSet, opSet, opDelete, opAppend, opSubtract), g.mistake(`Op:9`))
	}
	g.add(kmsg.IncrementalAlterConfigs, 0, 1, `%s %s`, g.validateOnly(), g.topicResources(func() string {
		return fmt.Sprintf(`Configs:[%s %s %s]`, change(), g.sometimes(change()), g.mistake(`{Name:segment.ms}`))
	}))
}

func replaceSettings(g *generator) {
	g.add(kmsg.AlterConfigs, 0, 2, `%s %s`, g.validateOnly(), g.topicResources(func() string {
		return fmt.Sprintf(`Configs:[%s %s %s]`, g.sometimes("{"+g.setting()+"}"), g.sometimes("{"+g.setting()+"}"), g.mistake(`{Name:segment.ms}`))
	}))
}

func describeSettings(g *generator) {
	name := func() string { return strings.Split(pick(g, validSettings...), "=")[0] }
	g.add(kmsg.DescribeConfigs, 1, 4, `%s %s`, g.sometimes(`IncludeSynonyms:true`), g.topicResources(func() string {
		return g.sometimes(fmt.Sprintf(`ConfigNames:[%s %s]`, name(), g.mistake(`nope`)))
	}))
}
