package main

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tieringSettings has the object store settings of both Kafka and Seedlog; each ignores the other's.
// $directory is the broker's own directory.
const tieringSettings = `remote.log.storage.system.enable=true
remote.storage.dir=$directory/remote
remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
rsm.config.dir=$directory/remote
remote.log.metadata.manager.listener.name=PLAINTEXT
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
rlmm.config.remote.log.metadata.topic.num.partitions=1
remote.log.manager.task.interval.ms=200
log.retention.check.interval.ms=200
log.initial.task.delay.ms=200
transaction.state.log.num.partitions=1`

// tieringAllowed lists the accepted differences from Kafka. One known difference is not listed, because the
// suite never triggers it: if tiering is disabled and enabled again, Kafka evicts segments without uploading
// them.
var tieringAllowed = []allowance{
	{"ListOffsets v11: tiered, time -3", "*", "Kafka looks for the largest timestamp only in the local segments."},
}

const (
	tiered = `{Name:remote.storage.enable Value:true}`
	// With values of this size, two batches of three records fill a segment.
	tieredValueBytes = 150_000
)

func tiering(p *pair) {
	tieredSettings(p)
	p.create("x", 1, tiered+` {Name:segment.bytes Value:1048576}`)
	p.offsets("empty")
	large := records(nil, tieredValueBytes, 0, 1, 2)
	for i, ms := range []int64{5000, 100, 200, 300} {
		p.produce(fmt.Sprint("batch ", i), 9, "x", 0, batch(large, at(nowMs+3000_000+ms)))
		if i == 0 {
			p.offsets("written")
		}
	}
	// Write an aborted transaction whose marker lies two segments after its first record.
	p.each(func(b *broker) {
		b.retry(kmsg.FindCoordinator, 3, `CoordinatorType:1 CoordinatorKey:x`)
		b.retry(kmsg.InitProducerID, 4, `TransactionalID:x TransactionTimeoutMillis:60000`)
	})
	p.newTxn(addStep(3))
	p.each(func(b *broker) {
		for i := range int32(5) {
			b.vars["$batch"] = batch(large, attributes(16), producedBy(b.vars["$producer"].(int64), b.vars["$epoch"].(int16), 3*i))
			s := produceStep(9, "x")
			b.retry(s.key, s.version, s.body)
		}
		b.step(endStep(3, false), 0)
	})
	for i := range int64(4) { // after this loop, the segments begin at offsets 0, 6, 12, 18, 24, 31 and 37
		p.produce(fmt.Sprint("batch ", 9+i), 9, "x", 0, batch(large, at(nowMs+3000_400+100*i)))
	}
	p.awaitOffset(-5, 36)
	p.offsets("uploaded")
	p.setTopic("local.retention.bytes=1000000")
	p.awaitOffset(-4, 31)
	p.offsets("tiered", nowMs, nowMs+3000_000, nowMs+3005_010, nowMs+3005_021)
	p.remoteFetches()

	// Test retention before DeleteRecords. Until Kafka has removed the segments below a new log start offset, it
	// counts them toward retention.bytes and deletes too much.
	p.setTopic("local.retention.bytes=-2 retention.bytes=4600000")
	p.awaitOffset(-2, 6)
	p.offsets("after retention")
	p.send("in a remote batch", kmsg.DeleteRecords, 2, `TimeoutMillis:30000 Topics:[{Topic:~x Partitions:[{Offset:7}]}]`)
	p.offsets("after DeleteRecords", nowMs, nowMs+3000_215, nowMs+3000_400, nowMs+3000_700)
	p.fetch("deleted", 12, "", "x", "FetchOffset:6")

	p.setTopic("remote.storage.enable=false")
	p.setTopic("remote.log.copy.disable=true")
	p.offsets("read-only")
	p.setTopic("remote.storage.enable=false remote.log.delete.on.disable=true")
	p.awaitOffset(-2, 31)
	p.offsets("disabled")
	p.fetch("disabled", 12, "", "x", "FetchOffset:18")
}

func tieredSettings(p *pair) {
	for i, settings := range []string{
		"cleanup.policy=compact", "cleanup.policy=compact,delete", "local.retention.ms=-1", "retention.ms=-1 local.retention.ms=-1",
		"retention.ms=5000 local.retention.ms=5001", "retention.bytes=5 local.retention.bytes=-1", "retention.bytes=5 local.retention.bytes=5",
		"local.retention.ms=5000 remote.copy.lag.ms=5001", "local.retention.ms=5000 remote.copy.lag.ms=-1", "retention.bytes=5 remote.copy.lag.bytes=6",
		"remote.log.copy.disable=true", "remote.log.copy.disable=true local.retention.ms=5000", "remote.log.copy.disable=true local.retention.bytes=5",
	} {
		p.create(fmt.Sprint("s", i), 1, tiered+configList(settings))
	}
}

// configList turns name=value pairs into the elements of a list of settings.
func configList(settings string) (list string) {
	for _, s := range strings.Fields(settings) {
		name, value, _ := strings.Cut(s, "=")
		list += fmt.Sprintf(" {Name:%s Value:'%s'}", name, value)
	}
	return list
}

func (p *pair) setTopic(settings string) {
	request := fmt.Sprintf(`Resources:[{ResourceType:%d ResourceName:~x Configs:[%s]}]`, topicResource, configList(settings))
	p.change(settings, kmsg.IncrementalAlterConfigs, 1, request)
}

func listOffset(time int64) string {
	return fmt.Sprintf(`ReplicaID:-1 TimeoutMillis:30000 Topics:[{Topic:~x Partitions:[{Timestamp:%d}]}]`, time)
}

// offsets compares ListOffsets for the special timestamps -1 to -6, and for the given times. If no times are
// given, it skips -3 (the largest timestamp).
func (p *pair) offsets(state string, times ...int64) {
	for time := int64(-1); time >= -6; time-- {
		if time != -3 || len(times) > 0 {
			p.send(fmt.Sprint(state, ", time ", time), kmsg.ListOffsets, 11, listOffset(time))
		}
	}
	for _, time := range times {
		p.send(fmt.Sprint(state, ", time +", time-nowMs), kmsg.ListOffsets, 11, listOffset(time))
	}
}

func (p *pair) awaitOffset(time, want int64) {
	p.each(func(b *broker) {
		b.await(fmt.Sprint("offset ", want, " for time ", time), func() bool {
			return b.do(kmsg.ListOffsets, 11, listOffset(time)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset == want
		})
	})
}

func (p *pair) remoteFetches() {
	for _, offset := range []int{0, 4, 12, 19, 27, 28, 31} {
		for isolation := range 2 {
			p.fetch(fmt.Sprint("offset ", offset, ", isolation ", isolation), 12, fmt.Sprint("MaxBytes:5000000 IsolationLevel:", isolation), "x",
				fmt.Sprint("PartitionMaxBytes:2000000 FetchOffset:", offset))
		}
	}
	p.fetch("a limit below the first batch", 12, "", "x", "FetchOffset:3")
	p.fetch("an old version", 4, "", "x", "FetchOffset:3")
	p.send("local bytes", kmsg.DescribeLogDirs, 1, `Topics:[{Topic:~x Partitions:[0]}]`, "Dir")
	p.send("an epoch in the remote log", kmsg.OffsetForLeaderEpoch, 4, `ReplicaID:-1 Topics:[{Topic:~x Partitions:[{CurrentLeaderEpoch:-1 LeaderEpoch:0}]}]`)
}
