package main

import (
	"fmt"
	"slices"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var recordsAllowed = []allowance{
	{"Produce v9: *gzip*", "*ErrorCode: seedlog=INVALID_RECORD kafka=UNKNOWN_SERVER_ERROR",
		"Both reject the malformed batch. Kafka's code comes from an unhandled exception."},
	{"Produce v9: recent repeat*", "*LogAppendTime: seedlog=set:false kafka=set:true", appendTimeOfRetry},
	{"Produce v9: old repeat", "*ErrorCode: seedlog=NONE kafka=OUT_OF_ORDER_SEQUENCE_NUMBER",
		"Seedlog finds an equal batch in the log, so the producer can continue. See decision 3 in docs/decisions."},
}

const appendTimeOfRetry = "The protocol specifies -1 for CreateTime topics. Kafka returns the batch's max timestamp for a retry."

func produceAndFetch(p *pair) {
	produces(p)
	reads(p)
}

func (p *pair) produce(name string, version int16, topic string, partition int, b []byte) {
	p.set("$batch", b)
	request := fmt.Sprintf(`Acks:-1 Topics:[{Topic:~%s TopicID:$id-%[1]s Partitions:[{Partition:%d Records:$batch}]}]`, topic, partition)
	p.send(name, kmsg.Produce, version, request)
}

func produces(p *pair) {
	p.create("p", 40, "")
	next := 0
	alone := func(name string, version int16, b []byte) { // each case gets its own partition, so that one difference causes no others
		next++
		p.produce(name, version, "p", next, b)
	}
	for version := int16(3); version <= 13; version++ {
		p.produce("plain", version, "p", 0, batch(at(nowMs+100*int64(version))))
	}
	alone("gzip", 9, batch(gzipped))
	alone("bare snappy", 9, batch(func(h *header) {
		h.Attributes = 2
		h.Records = snappy.Encode(nil, h.Records)
	}))
	alone("xerial snappy", 9, batch(func(h *header) {
		h.Attributes = 2
		h.Records = xerial.Encode(nil, h.Records)
	}))
	alone("lz4", 9, batch(func(h *header) { compress(h, 3, lz4.NewWriter) }))
	alone("zstd, window of level 20", 9, batch(zstdWindow(25)))
	alone("zstd, window of level 21", 9, batch(zstdWindow(26)))
	alone("zstd, window of level 22", 9, batch(zstdWindow(27)))
	alone("zstd before it is allowed", 6, batch(zstdWindow(20)))
	alone("invalid gzip data", 9, batch(attributes(1)))
	alone("control batch", 9, batch(attributes(32)))
	alone("LogAppendTime set by the client", 9, batch(attributes(8)))
	alone("LogAppendTime set by the client, no timestamp", 9, batch(attributes(8), at(-21)))
	alone("LogAppendTime set by the client, two hours ahead", 9, batch(attributes(8), func(h *header) { h.MaxTimestamp += 7200_000 }))
	alone("leader epoch set by the client", 9, batch(func(h *header) { h.PartitionLeaderEpoch = 7 }))
	alone("two batches", 9, slices.Concat(batch(), batch()))
	alone("no bytes", 9, []byte{})
	alone("no records", 9, batch(records(nil, 0)))
	alone("cut short", 9, batch()[:80])
	alone("wrong CRC", 9, slices.Replace(batch(), 70, 71, 1))
	alone("wrong count", 9, batch(func(h *header) { h.NumRecords++ }))
	alone("base offset 5", 9, batch(func(h *header) { h.FirstOffset = 5 }))
	alone("no largest timestamp", 9, batch(func(h *header) { h.MaxTimestamp = -1 }))
	alone("offset deltas all 0, gzip", 9, batch(records(nil, 1, 0, 0, 0), gzipped))
	alone("two hours ahead", 9, batch(at(nowMs+7200_000)))
	alone("before 1970", 9, batch(at(-5000)))
	alone("too large", 9, batch(records(nil, 1100_000, 0)))
	alone("large, but not in gzip", 9, batch(records(nil, 3000_000, 0), gzipped))
	alone("producer id without sequence", 9, batch(producedBy(9e9, 0, -1)))
	alone("new producer begins at sequence 7 in an empty log", 9, batch(producedBy(9e9, 0, 7)))
	p.produce("then its sequence 0 arrives", 9, "p", next, batch(producedBy(9e9, 0, 0)))
	p.produce("unknown topic", 9, "none", 0, batch())
	p.produce("unknown partition", 9, "p", 99, batch())
	p.send("unknown id", kmsg.Produce, 13, `Acks:1 Topics:[{TopicID:none Partitions:[{Records:$batch}]}]`)
	p.send("acks=2", kmsg.Produce, 9, `Acks:2 Topics:[{Topic:~p Partitions:[{Records:$batch}]}]`)
	p.send("acks=0, unknown topic", kmsg.Produce, 9, `Acks:0 Topics:[{Topic:~none Partitions:[{Records:$batch}]}]`)
	p.send("internal topic", kmsg.Produce, 9, `Acks:1 Topics:[{Topic:__consumer_offsets Partitions:[{Records:$batch}]}]`)

	p.send("plain", kmsg.InitProducerID, 4, ``)
	p.send("id without epoch", kmsg.InitProducerID, 4, `ProducerID:5 ProducerEpoch:-1`)
	for i := range int32(7) {
		p.produce(fmt.Sprint("sequence ", 3*i), 9, "p", 39, batch(producedBy(9e9, 1, 3*i)))
	}
	p.produce("recent repeat", 9, "p", 39, batch(producedBy(9e9, 1, 15)))
	p.produce("old repeat", 9, "p", 39, batch(producedBy(9e9, 1, 0)))
	p.produce("sequence gap", 9, "p", 39, batch(producedBy(9e9, 1, 99)))
	p.produce("old epoch", 9, "p", 39, batch(producedBy(9e9, 0, 21)))
	p.produce("new epoch, sequence not 0", 9, "p", 39, batch(producedBy(9e9, 2, 21)))
	p.produce("new epoch", 9, "p", 39, batch(producedBy(9e9, 2, 0)))
	p.produce("new producer begins at sequence 7 in a used log", 9, "p", 39, batch(producedBy(8e9, 0, 7)))
	p.produce("recent repeat of that", 9, "p", 39, batch(producedBy(8e9, 0, 7)))

	for _, c := range [][3]string{
		{"compact", "cleanup.policy", "compact"}, {"stamp", "message.timestamp.type", "LogAppendTime"},
		{"zstd", "compression.type", "zstd"}, {"raw", "compression.type", "uncompressed"},
		{"isr", "min.insync.replicas", "2"}, {"shut", "max.message.bytes", "0"},
	} {
		p.create(c[0], 1, fmt.Sprintf(`{Name:%s Value:%s}`, c[1], c[2]))
		p.produce("no keys, gzip, "+c[1]+"="+c[2], 9, c[0], 0, batch(records(nil, 1, 0, 1, 2), gzipped))
	}
}

func (p *pair) fetch(name string, version int16, top, topic, partition string) {
	request := fmt.Sprintf(`ReplicaID:-1 %s Topics:[{Topic:~%s TopicID:$id-%[2]s Partitions:[{PartitionMaxBytes:100000 %s}]}]`, top, topic, partition)
	p.send(name, kmsg.Fetch, version, request)
}

func reads(p *pair) {
	for version := int16(4); version <= 18; version++ {
		p.fetch("inside a batch", version, "", "p", "FetchOffset:25")
	}
	for _, x := range []string{"FetchOffset:33", "FetchOffset:34", "FetchOffset:-1", "PartitionMaxBytes:0", "PartitionMaxBytes:1",
		"PartitionMaxBytes:250", "Partition:99", "CurrentLeaderEpoch:5", "LastFetchedEpoch:0 FetchOffset:50", "LastFetchedEpoch:3 FetchOffset:3"} {
		p.fetch(x, 12, "", "p", x)
	}
	for _, top := range []string{"MaxBytes:1", "IsolationLevel:1", "MinBytes:99999 MaxWaitMillis:50", "ReplicaID:-2", "ReplicaID:7", "Rack:a",
		"SessionEpoch:0", "SessionID:$session SessionEpoch:1", "SessionID:$session SessionEpoch:9",
		"SessionID:$session SessionEpoch:-1", "SessionID:$session SessionEpoch:2"} {
		p.fetch(top, 12, top, "p", "FetchOffset:27")
	}
	for _, topic := range []string{"none", "stamp", "zstd", "raw", "isr"} {
		p.fetch("topic "+topic, 12, "", topic, "")
	}
	for partition := 1; partition < 38; partition++ {
		p.fetch(fmt.Sprint("stored batches of partition ", partition), 12, "", "p", fmt.Sprint("Partition:", partition))
	}
	p.produce("LogAppendTime set by the client and the topic", 9, "stamp", 0, batch(attributes(8)))
	p.fetch("zstd topic, old client", 9, "", "zstd", "")
	list := func(name string, version int16, partition int, time int64) {
		p.send(name, kmsg.ListOffsets, version, fmt.Sprintf(`ReplicaID:-1 Topics:[{Topic:~p Partitions:[{Partition:%d Timestamp:%d}]}]`, partition, time))
	}
	for time := int64(-7); time <= 0; time++ {
		list(fmt.Sprint("time ", time), 11, 0, time)
		list(fmt.Sprint("empty log, time ", time), 11, 38, time)
	}
	list("latest", 1, 0, -1)
	list("largest before it is known", 6, 0, -3)
	list("inside a batch", 7, 0, nowMs+505)
	list("inside a gzip batch", 7, 1, nowMs+5)
	list("after the end", 7, 0, nowMs+99999)
	list("unknown partition", 7, 99, -1)
	for _, x := range []string{"LeaderEpoch:0", "LeaderEpoch:4", "LeaderEpoch:-1", "Partition:38", "Partition:99", "CurrentLeaderEpoch:3"} {
		p.send(x, kmsg.OffsetForLeaderEpoch, 4, `ReplicaID:-1 Topics:[{Topic:~p Partitions:[{`+x+`}]}]`)
	}
	for _, x := range []string{"Offset:4", "Offset:2", "Offset:99", "Offset:-2", "Partition:99", "Partition:1 Offset:-1"} {
		p.send(x, kmsg.DeleteRecords, 2, `Topics:[{Topic:~p Partitions:[{`+x+`}]}]`)
	}
	p.send("compacted", kmsg.DeleteRecords, 2, `Topics:[{Topic:~compact Partitions:[{}]}]`)
	list("earliest after deletion", 7, 0, -2)
	list("time 0 after deletion", 7, 0, 0)
	p.fetch("below the start", 12, "", "p", "FetchOffset:3")
}
