package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var configsAllowed = []allowance{
	{"*names of a broker", "*.replication.throttled.rate: seedlog=listed kafka=", hiddenByKafka},
	{"*names of a broker", "replica.alter.log.dirs.io.max.bytes.per.second: seedlog=listed kafka=", hiddenByKafka},
	{"*names of a broker", "unclean.leader.election.interval.ms: seedlog=listed kafka=", hiddenByKafka},
	{"*names of a broker", "leader.imbalance.per.broker.percentage: seedlog=listed kafka=", "Kafka 4 removed this setting. Seedlog still supports it."},
	{"*names of a broker", "group.coordinator.memory.max.bytes: seedlog=listed kafka=", "Only Seedlog limits the memory of groups."},
	{"*names of a broker", "share.delivery.memory.max.bytes: seedlog=listed kafka=", "Only Seedlog limits the memory of share sessions."},
	{"*names of a broker", "share.coordinator.memory.max.bytes: seedlog=listed kafka=", "Only Seedlog limits the memory of share state."},
	{"*names of a broker", "audit.log.enable: seedlog=listed kafka=", "Only Seedlog has an audit trail."},
	{"*names of a broker", "connections.max.login.ms: seedlog=listed kafka=", "Kafka limits a login only by the time for idle connections."},
	{"*names of a broker", "topic.policy.*: seedlog=listed kafka=", "Kafka's topic policies are Java plugins."},
	{"*names of a broker", "http.*: seedlog=listed kafka=", "Only Seedlog serves metrics over HTTP."},
	{"*names of a broker", "partial.failure.timeout.ms: seedlog=listed kafka=", "Kafka does not detect partial failures."},
	{"*names of a broker", "fast.failover.enable: seedlog=listed kafka=", "Kafka detects failures by timeouts alone."},
	{"*names of a broker", "last.leader.wait.ms: seedlog=listed kafka=", "Kafka does not wait for a last leader."},
	{"*names of a broker", "replica.fetch.max.in.flight: seedlog=listed kafka=", "A Kafka follower has one Fetch request in flight."},
	{"*names of a broker", "auto.replica.rebalance.*: seedlog=listed kafka=", "Only Seedlog moves replicas by itself."},
	{"*names of a broker", "reassignment.throttled.rate*: seedlog=listed kafka=", "Kafka throttles only the replicas that a topic lists."},
	{"*names of a broker", "remote.storage.*: seedlog=listed kafka=", "Seedlog has a built-in object store. Kafka leaves these settings to a plugin."},
	{"*defaults of a broker", "listener* read-only: seedlog=true kafka=false", "Seedlog needs a restart to change its listeners."},
	{"*defaults of a broker", "config.providers read-only: seedlog=true kafka=false", "Seedlog resolves config providers only at startup."},
	{"*defaults of a broker", "log.dir default: seedlog=seedlog-data *", "Seedlog does not store data in /tmp by default."},
	{"*defaults of a broker", "queued.max.request.bytes default: seedlog=134217728 kafka=-1", "Seedlog bounds request memory by default."},
}

const hiddenByKafka = "Both accept this setting. Kafka does not describe it while it is unset."

const (
	topicResource, brokerResource         = 2, 4
	opSet, opDelete, opAppend, opSubtract = 0, 1, 2, 3
)

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

func (b *broker) configs(kind int, name string) map[string]configEntry {
	out := map[string]configEntry{}
	if r, ok := b.do(kmsg.DescribeConfigs, 4, fmt.Sprintf(`Resources:[{ResourceType:%d ResourceName:'%s'}]`, kind, name)).(*kmsg.DescribeConfigsResponse); ok {
		for _, e := range r.Resources[0].Configs {
			out[e.Name] = e
		}
	}
	return out
}

func (b *broker) alter(kind int, resource string, op int, name, value string) fields {
	request := fmt.Sprintf(`Resources:[{ResourceType:%d ResourceName:'%s' Configs:[{Name:%s Op:%d Value:'%s'}]}]`, kind, resource, name, op, value)
	return flatten(b.do(kmsg.IncrementalAlterConfigs, 1, request))
}

// tryEach takes a space-separated list of name=value settings. It applies each one to the resource, reads it
// back, and removes it again.
func (p *pair) tryEach(kind int, resource string, op int, list string) {
	for _, setting := range strings.Fields(list) {
		name, value, _ := strings.Cut(setting, "=")
		title := fmt.Sprintf("IncrementalAlterConfigs v1: %v '%s' %v %s", kmsg.ConfigResourceType(kind), resource, kmsg.IncrementalAlterConfigOp(op), setting)
		p.compare(title, func(b *broker) fields {
			f := b.alter(kind, resource, op, name, value)
			b.settle()
			if e := b.configs(kind, resource)[name]; e.Value != nil && e.Source < kmsg.ConfigSourceStaticBrokerConfig {
				f["then"] = fmt.Sprint(*e.Value, " from ", e.Source)
			}
			b.alter(kind, resource, opDelete, name, "")
			return f
		})
	}
}

// coverage compares which settings are described, and the types and defaults of those that both brokers have.
func (p *pair) coverage(what string, kind int, resource string) {
	all := map[*broker]map[string]configEntry{p.seedlog: p.seedlog.configs(kind, resource), p.kafka: p.kafka.configs(kind, resource)}
	p.compare("DescribeConfigs v4: names of a "+what, func(b *broker) fields {
		f := fields{}
		for name := range all[b] {
			f[name] = "listed"
		}
		return f
	})
	p.compare("DescribeConfigs v4: types and defaults of a "+what, func(b *broker) fields {
		f := fields{}
		for name, e := range all[b] {
			ours := all[p.seedlog][name]
			theirs := all[p.kafka][name]
			if ours.Name != theirs.Name {
				continue
			}
			f[name+" type"], f[name+" read-only"] = e.ConfigType.String(), fmt.Sprint(e.ReadOnly)
			if ours.Source == kmsg.ConfigSourceDefaultConfig && theirs.Source == ours.Source && e.Value != nil {
				f[name+" default"] = *e.Value
			}
		}
		return f
	})
}

func configs(p *pair) {
	p.create("compact", 1, "{Name:cleanup.policy Value:compact}")
	p.create("raw", 1, "{Name:compression.type Value:uncompressed}")
	p.create("cfg", 1, "")
	p.coverage("topic", topicResource, "~cfg")
	p.coverage("broker", brokerResource, "1")
	for _, x := range []string{"2 ResourceName:~none", "2 ResourceName:'a b'", "4 ResourceName:9", "4 ResourceName:x", "4 ResourceName:''",
		"2 ResourceName:~compact ConfigNames:[cleanup.policy segment.bytes nope]", "2 ResourceName:~cfg ConfigNames:[retention.ms]"} {
		p.send("type "+x, kmsg.DescribeConfigs, 4, `IncludeSynonyms:true Resources:[{ResourceType:`+x+`}]`)
	}
	var copied string
	for name, e := range p.kafka.configs(topicResource, "~cfg") {
		if e.Value != nil {
			copied += fmt.Sprintf(`{Name:%s Value:'%s'}`, name, *e.Value)
		}
	}
	p.create("with-all-that-kafka-describes", 1, copied)
	p.tryEach(topicResource, "~cfg", opSet, `retention.ms=1000 retention.ms=-1 retention.ms=-2 retention.ms=x retention.bytes=1000000
		cleanup.policy=compact,delete cleanup.policy= cleanup.policy=x segment.bytes=1048576 segment.bytes=1000 segment.ms=60000
		max.message.bytes=10000000 min.insync.replicas=2 min.insync.replicas=0 compression.type=lz4 compression.type=none
		compression.gzip.level=0 flush.messages=1 flush.ms=0 delete.retention.ms=1 min.cleanable.dirty.ratio=0.01 min.compaction.lag.ms=1
		message.timestamp.type=LogAppendTime unclean.leader.election.enable=True remote.storage.enable=false remote.storage.enable=False
		remote.log.copy.disable=false remote.log.delete.on.disable=false local.retention.ms=999999999999 message.format.version=3.0
		leader.replication.throttled.replicas=0:1 leader.replication.throttled.replicas=* leader.replication.throttled.replicas=0-1`)
	p.tryEach(topicResource, "~cfg", opAppend, `cleanup.policy=compact retention.ms=1`)
	p.tryEach(topicResource, "~cfg", opSubtract, `cleanup.policy=delete`)
	p.tryEach(topicResource, "~none", opSet, `retention.ms=1`)
	p.tryEach(brokerResource, "", opSet, `log.retention.ms=999999999 log.retention.bytes=999999999 log.retention.hours=100 log.segment.bytes=99999999
		message.max.bytes=2000000 message.max.bytes=x min.insync.replicas=1 unclean.leader.election.enable=true compression.type=zstd
		num.replica.fetchers=2 num.recovery.threads.per.data.dir=3 max.connections=9999 max.connections.per.ip=9999 producer.id.expiration.ms=9999999
		num.io.threads=9 num.network.threads=4 background.threads=11 log.cleaner.threads=2 log.cleaner.backoff.ms=10000
		max.connection.creation.rate=9999 max.connections.per.ip.overrides=127.0.0.1:9999 auto.create.topics.enable=false
		num.partitions=3 default.replication.factor=1`)
	p.tryEach(brokerResource, "1", opSet, `leader.replication.throttled.rate=1000000 follower.replication.throttled.rate=1000000
		log.retention.ms=999999999 min.insync.replicas=2 listener.name.plaintext.max.connections=9999 node.id=2`)
	p.change("replaces all", kmsg.AlterConfigs, 2, `Resources:[{ResourceType:2 ResourceName:~raw Configs:[{Name:retention.ms Value:999999}]}]`)
	p.send("after that", kmsg.DescribeConfigs, 1, `Resources:[{ResourceType:2 ResourceName:~raw ConfigNames:[retention.ms compression.type]}]`)
}
