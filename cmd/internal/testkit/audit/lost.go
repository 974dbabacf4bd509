package audit

// An acknowledged record is identified by its offset and its leader epoch. It is lost if the current leader's
// log does not have that offset in that epoch. Only the epochs' offset ranges are compared, so records that
// compaction removed do not count as lost. Compaction can change the start offset only of the first epoch,
// which firstOffset allows for.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/node/replica"
	"seedlog/storage"
	"seedlog/storage/record"
)

// ackKey is the key under which the Audit collects the offsets of acknowledged records. The field `epoch` is
// the leader epoch in which they were acknowledged.
type ackKey struct {
	partition replica.Key
	client    string
	epoch     int32
	exposure  exposure
}

// exposure classifies acknowledged records by what most exposed them to loss, such as acks=1 or a single
// replica.
type exposure uint8

const (
	leaderOnly exposure = iota
	singleReplica
	singleInSync
	uncleanElections
	unsynced
)

func (e exposure) explain() (cause, remedy string) {
	switch e {
	case leaderOnly:
		return "with acks=1, the leader acknowledged them before its followers had them", "set acks=all on the producer"
	case singleReplica:
		return "the topic has one replica, which had not synced them", "raise the topic's replication factor, or set flush.messages=1 on it"
	case singleInSync:
		return "only one replica was in sync", "set min.insync.replicas=2 on the topic"
	case uncleanElections:
		return "a replica that lacked them became the leader", "set unclean.leader.election.enable=false on the topic"
	}
	return "no in-sync replica had synced them when it lost power", "set flush.messages=1 on the topic"
}

type ack struct {
	key     ackKey
	offsets span
}

// produce records a Produce request and its response, for detecting lost records, duplicates and open
// transactions.
func (a *Audit) produce(r *intercept.Request, req *kmsg.ProduceRequest) intercept.Watch {
	counts, attempts := map[replica.Key]int64{}, map[replica.Key][]*sentRecord{}
	for _, topic := range req.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			key := replica.Key{Topic: id, Partition: p.Partition}
			if h, err := record.ParseHeader(p.Records); err == nil && req.Acks != 0 {
				counts[key] = int64(h.Count)
				if !h.HasProducerID() {
					attempts[key] = append(attempts[key], a.sending(r, key, p.Records)...)
				}
			}
		}
	}
	var acks []ack
	opened := a.mayOpen(r.ClientID, req.TransactionID)
	watch := onResponse(a, func(resp *kmsg.ProduceResponse) {
		if acks = a.acks(r, req.Acks, resp, counts); len(acks) > 0 {
			opened()
		}
	})
	watch.Finished = func(delivered bool) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for i := 0; delivered && i < len(acks); i++ {
			key := acks[i].key
			if key.epoch >= 0 {
				a.addSpan(entry(a, a.acknowledged, key, len(key.client)), acks[i].offsets)
			}
			settle(attempts[key.partition], true)
			delete(attempts, key.partition)
		}
		for _, records := range attempts {
			settle(records, false)
		}
	}
	return watch
}

// acks returns the offset ranges that a response acknowledges. An unknown epoch is -1.
func (a *Audit) acks(r *intercept.Request, requiredAcks int16, resp *kmsg.ProduceResponse, counts map[replica.Key]int64) (acks []ack) {
	for _, topic := range resp.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			key := ackKey{partition: replica.Key{Topic: id, Partition: p.Partition}, client: r.ClientID, epoch: -1}
			if own := a.cluster.Replica(r.Node, key.partition); own != nil && p.BaseOffset >= 0 {
				key.epoch, key.exposure = own.Log().EpochAt(p.BaseOffset), a.exposure(own, requiredAcks)
			}
			acks = append(acks, ack{key, span{p.BaseOffset, p.BaseOffset + counts[key.partition]}})
		}
	}
	return acks
}

func (a *Audit) exposure(own *replica.Partition, requiredAcks int16) exposure {
	state := a.cluster.Image().Partition(own.Key().Topic, own.Key().Partition)
	switch {
	case state != nil && len(state.Replicas) == 1:
		return singleReplica
	case requiredAcks == 1:
		return leaderOnly
	case state != nil && len(state.ISR) == 1:
		return singleInSync
	case own.Settings().UncleanLeaderElection:
		return uncleanElections
	}
	return unsynced
}

// findLost counts the offsets that were acknowledged in leader epoch key.epoch, but are not part of that epoch
// in the current leader's log.
func (r *report) findLost(key ackKey, acknowledged spans) {
	log := r.leaderLog(key.partition)
	if log == nil {
		return
	}
	held := epochSpan(log, key.epoch)
	deleted := span{0, firstOffset(log)}
	for _, lost := range acknowledged.without(spans{held}).without(spans{deleted}) {
		cause, remedy := key.exposure.explain()
		r.count(subject{Lost, key.client, key.partition.Topic, cause, remedy}, key.partition.Partition, lost.from, lost.size())
	}
}

// firstOffset returns the offset from which the log's leader epochs are known. That is the log start offset,
// or a later one if the replica was copied from a log whose first records compaction had removed.
func firstOffset(log *storage.Log) int64 {
	if entries := log.Epochs(); len(entries) > 0 {
		return max(entries[0].Start, log.LogStartOffset())
	}
	return log.LogStartOffset()
}

// epochSpan returns the offsets that a log has in a leader epoch.
func epochSpan(log *storage.Log, epoch int32) span {
	entries := log.Epochs()
	for i, e := range entries {
		switch {
		case e.Epoch != epoch:
		case i+1 < len(entries):
			return span{e.Start, entries[i+1].Start}
		default:
			return span{e.Start, log.NextOffset()}
		}
	}
	return span{}
}

func describeLost(records, place, cause string) string {
	return fmt.Sprintf("lost %s after the acknowledgement (%s): %s", records, place, cause)
}
