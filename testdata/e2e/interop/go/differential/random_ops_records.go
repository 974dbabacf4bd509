package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var recordOperations = []operation{
	producePlain, produceIdempotent, initIdempotent, fetchRecords, fetchInSession, listOffsets, offsetForLeaderEpoch,
	deleteRecords, describeProducers,
}

// batches draws the field Topics of a Produce request. actor.batch explains the words of a batch.
func (g *generator) batches(producer string) string {
	return g.partitions(true, func(_ string, partition int) string {
		words := fmt.Sprintf(`%s time=%d %s %s`, producer, 100*g.between(0, 5), g.sometimes("gzip", "zstd", "one"),
			g.mistake("keyless", "large", "future", "past", "timeless", "corrupt", "miscounted"))
		if producer != "" && g.oneIn(8) {
			words += " <retry>"
		}
		if producer != "" {
			words += " " + g.mistake("sequence=1", "sequence=-1", "epoch=1", "epoch=-1", "flip")
		}
		return fmt.Sprintf(`{Partition:%d Records:'%s'}`, partition, words)
	})
}

func producePlain(g *generator) {
	g.add(kmsg.Produce, 3, 13, `Acks:%d %s %s`, pick(g, -1, 1), g.batches(""), g.mistake(`Acks:2`, `TransactionID:~x`))
}

func produceIdempotent(g *generator) {
	g.add(kmsg.Produce, 3, 13, `Acks:-1 %s %s`, g.batches("by="+idempotent), g.mistake(`Acks:1`, `TransactionID:~x`))
}

func initIdempotent(g *generator) {
	g.add(kmsg.InitProducerID, 0, 5, `%s %s`, g.sometimes(`ProducerID:$producer.i ProducerEpoch:$epoch.i`), g.mistake(`ProducerEpoch:-1`, `ProducerID:-1`))
}

// offset draws an offset at or near an end of the log, or a small one.
func (g *generator) offset(topic string, partition int) string {
	start := fmt.Sprintf("$start.%s.%d", topic, partition)
	end := fmt.Sprintf("$end.%s.%d", topic, partition)
	return pick(g, start, end, start+"+1", end+"-1", end+"-3", start+"+4", "0", end+"+1", start+"-1")
}

func (g *generator) leaderEpoch() string {
	return g.sometimes(`CurrentLeaderEpoch:0`) + " " + g.mistake(`CurrentLeaderEpoch:1`, `CurrentLeaderEpoch:-2`)
}

// fetched draws the field Topics of a Fetch request. A size limit admits all batches or only the first, because
// the brokers compress to different sizes.
func (g *generator) fetched() string {
	return g.partitions(true, func(topic string, partition int) string {
		return fmt.Sprintf(`{Partition:%d FetchOffset:%s PartitionMaxBytes:%d %s %s}`, partition, g.offset(topic, partition),
			pick(g, 1000000, 1000000, 1, 0), g.leaderEpoch(), g.mistake(`LastFetchedEpoch:0`, `LastFetchedEpoch:1`))
	})
}

func fetchRecords(g *generator) {
	g.add(kmsg.Fetch, 4, 18, `IsolationLevel:%d %s %s`, g.between(0, 1), g.fetched(), g.mistake(`MaxBytes:1`, `MaxBytes:0`, `MinBytes:1000000 MaxWaitMillis:1`))
}

// fetchInSession mostly stays on one side of version 13, from which a session has topic IDs instead of names.
func fetchInSession(g *generator) {
	low, high := 13, 18
	if (g.txnProtocol == 1) != g.oneIn(g.mistakeOdds) {
		low, high = 7, 12
	}
	topic := pick(g, g.topics...)
	forgotten := fmt.Sprintf(`ForgottenTopics:[{Topic:~%s TopicID:$id-%[1]s Partitions:[%d]}]`, topic, g.between(0, 1))
	g.add(kmsg.Fetch, low, high, `IsolationLevel:%d SessionID:$session SessionEpoch:$sessionEpoch %s %s`, g.between(0, 1),
		g.sometimes(g.fetched(), g.fetched(), forgotten),
		g.mistake(`SessionEpoch:0`, `SessionEpoch:-1`, `SessionEpoch:$sessionEpoch+1`))
}

func listOffsets(g *generator) {
	g.add(kmsg.ListOffsets, pick(g, 1, 7, 11), 11, `IsolationLevel:%d %s`, g.between(0, 1), g.partitions(false, func(_ string, partition int) string {
		timestamp := pick(g, "-1", "-2", "-3", fmt.Sprint("$time+", 5*g.between(0, 110)), "$time+205", "0", "-4", "-5", "-6")
		return fmt.Sprintf(`{Partition:%d Timestamp:%s %s %s}`, partition, timestamp, g.leaderEpoch(), g.mistake(`Timestamp:-7`))
	}))
}

func offsetForLeaderEpoch(g *generator) {
	g.add(kmsg.OffsetForLeaderEpoch, 2, 4, `ReplicaID:-1 %s`, g.partitions(false, func(_ string, partition int) string {
		return fmt.Sprintf(`{Partition:%d LeaderEpoch:%d %s}`, partition, pick(g, 0, 1, -1), g.leaderEpoch())
	}))
}

func deleteRecords(g *generator) {
	g.add(kmsg.DeleteRecords, 0, 2, `%s`, g.partitions(false, func(topic string, partition int) string {
		return fmt.Sprintf(`{Partition:%d Offset:%s %s}`, partition, pick(g, g.offset(topic, partition), "-1"), g.mistake(`Offset:-2`))
	}))
}

func describeProducers(g *generator) {
	g.add(kmsg.DescribeProducers, 0, 0, `%s`, g.partitionNumbers(false))
}
