package main

import (
	"cmp"
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	produceTxnV2      = 12 // the first version of Produce in version 2 of the transaction protocol
	hourMs            = 3600_000
	transactionalFlag = 16
	codecMask         = 7
)

// baseTimeMs is in the past, so that the timestamps of batches cannot be confused with a broker's clock.
var baseTimeMs = nowMs - hourMs

type producerPartition struct {
	producer  int64
	epoch     int16
	topic     [16]byte
	partition int32
}

func (p producerPartition) anyEpoch() producerPartition {
	p.epoch = 0
	return p
}

// A producedBatch is the last batch that a partition has accepted from a producer.
type producedBatch struct {
	bytes       []byte
	first, next int32 // the batch's first sequence, and the one after its last
}

// batch builds the batch that the words describe. Without words, it has three records and no producer.
//
//	by=X                   from the producer X, with its next sequence
//	sequence=N, epoch=N    N is added to the sequence or the producer epoch
//	retry                  the producer's last accepted batch instead, if there is one
//	flip                   with the wrong transactional flag for the producer
//	time=N                 N ms after $time
//
// The other words are those of batchEdits, and "corrupt" for a wrong CRC.
func (a *actor) batch(text string, topic [16]byte, partition int32) (producerPartition, producedBatch) {
	words := map[string]string{}
	var edits []func(*header)
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		words[name] = value
	}
	has := func(word string) bool { _, ok := words[word]; return ok }
	edits = append(edits, at(baseTimeMs+number(words["time"])))
	for _, e := range batchEdits {
		if has(e.word) {
			edits = append(edits, e.edit)
		}
	}
	var key producerPartition
	var first, next int32
	if by := words["by"]; by != "" {
		epoch := int16(number(a.get("epoch", by)) + number(words["epoch"]))
		key = producerPartition{number(a.get("producer", by)), epoch, topic, partition}
		last := a.produced[key]
		if has("retry") && last.bytes != nil {
			return key, last
		}
		first = last.next + int32(number(words["sequence"]))
		edits = append(edits, producedBy(key.producer, epoch, first), func(h *header) {
			next = first + h.NumRecords
			if (by != idempotent) != has("flip") {
				h.Attributes |= transactionalFlag
			}
		})
	}
	b := batch(edits...)
	if has("corrupt") {
		b[17]++
	}
	return key, producedBatch{b, first, next}
}

// batchEdits are in the order in which they must be applied.
var batchEdits = []struct {
	word string
	edit func(*header)
}{
	{"one", func(h *header) { records([]byte("k"), 10, 0)(h); h.MaxTimestamp = h.FirstTimestamp }},
	{"keyless", func(h *header) { records(nil, 10, 0, 1, 2)(h); h.MaxTimestamp = h.FirstTimestamp + 20 }},
	{"large", func(h *header) { records([]byte("k"), 500, 0, 1, 2)(h); h.MaxTimestamp = h.FirstTimestamp + 20 }},
	{"future", at(nowMs + 100*hourMs)},
	{"past", at(nowMs - 3*hourMs)},
	{"timeless", func(h *header) {
		records([]byte("k"), 10, 0)(h)
		h.FirstTimestamp = -1
		h.MaxTimestamp = -1
	}},
	{"miscounted", func(h *header) { h.NumRecords++ }},
	{"gzip", gzipped},
	{"zstd", zstdWindow(20)},
}

func (a *actor) produce(req *kmsg.ProduceRequest) outcome {
	if req.Acks == 0 {
		log.Fatal("a step needs a response, so it cannot have Acks:0")
	}
	type position struct {
		topic     string
		id        [16]byte
		partition int32
	}
	learn := map[position]func(code int16){}
	situation := ""
	for _, t := range req.Topics {
		id := t.TopicID
		if req.Version < 13 {
			id, _ = a.vars["$id-"+variableName(t.Topic)].([16]byte)
		}
		for i, p := range t.Partitions {
			key, b := a.batch(string(p.Records), id, p.Partition)
			t.Partitions[i].Records = b.bytes
			where := position{topic: t.Topic, partition: p.Partition}
			if req.Version >= 13 {
				where = position{id: t.TopicID, partition: p.Partition}
			}
			learn[where] = func(code int16) { a.learnProduce(req.Version, key, b, code) }
			situation = cmp.Or(a.produceSituation(req.Version, key, b), situation)
		}
	}
	resp := a.send(req)
	if r, ok := resp.(*kmsg.ProduceResponse); ok {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if learnResult := learn[position{t.Topic, t.TopicID, p.Partition}]; learnResult != nil {
					learnResult(p.ErrorCode)
				}
			}
		}
	}
	f := a.flatten(resp)
	if req.TransactionID != nil {
		f.include("Then", a.flatten(a.awaitMarkers(*req.TransactionID)))
	}
	nextMillisecond()
	return outcome{situation, f}
}

func (a *actor) produceSituation(version int16, key producerPartition, b producedBatch) string {
	lowest, refused := a.refused[key]
	later := key
	later.epoch++
	if first, ok := a.refused[later]; ok { // Kafka keeps the lowest sequence of the highest epoch
		lowest = first
		refused = true
	}
	switch {
	case key.epoch == -1:
		return "producer epoch -1"
	case refused && lowest < b.first && b.first == a.produced[key].next:
		return "after a lower sequence that was not appended"
	case version >= produceTxnV2 && b.first > 0 && a.refusedInVersion1[key.anyEpoch()]:
		return "after a refusal in version 1"
	}
	return ""
}

func (a *actor) learnProduce(version int16, key producerPartition, b producedBatch, code int16) {
	if code != 0 && version < produceTxnV2 {
		a.refusedInVersion1[key.anyEpoch()] = true
	}
	lowest, ok := a.refused[key]
	isRetry := b.next <= a.produced[key].next
	switch {
	case code == 0 && !isRetry:
		a.produced[key] = b
	case !ok || b.first < lowest:
		a.refused[key] = b.first
	}
}

const (
	belowLogStart = "an offset is below the log start"
	noTimestamp   = "the largest timestamp is that of a record without one"
)

func (a *actor) listOffsets(req *kmsg.ListOffsetsRequest) outcome {
	resp := a.send(req)
	situation := ""
	if r, ok := resp.(*kmsg.ListOffsetsResponse); ok {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				switch {
				case p.ErrorCode != 0 || p.Offset < 0:
				case p.Offset < number(a.logOffset("start", variableName(t.Topic), fmt.Sprint(p.Partition))):
					situation = belowLogStart
				case situation == "" && p.Timestamp == -1 && asksForLargestTimestamp(req, t.Topic, p.Partition):
					situation = noTimestamp
				}
			}
		}
	}
	return outcome{situation, a.flatten(resp)}
}

func asksForLargestTimestamp(req *kmsg.ListOffsetsRequest, topic string, partition int32) bool {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if t.Topic == topic && p.Partition == partition && p.Timestamp == -3 {
				return true
			}
		}
	}
	return false
}

// nextMillisecond makes sure that the append times of two steps differ on both brokers. A tie on one of them would
// change which record has the largest timestamp.
func nextMillisecond() { time.Sleep(time.Millisecond) }

// fetch follows the fetch session as a consumer does.
func (a *actor) fetch(req *kmsg.FetchRequest) outcome {
	resp := a.send(req)
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok {
		return outcome{fields: flatten(nil)}
	}
	if req.Version >= 7 && (req.SessionID != 0 || req.SessionEpoch != -1) {
		epoch := req.SessionEpoch + 1
		if r.ErrorCode != 0 || r.SessionID == 0 {
			epoch = 0
		}
		a.set(epoch, "sessionEpoch")
		if r.ErrorCode == 0 {
			a.set(r.SessionID, "session")
		}
	}
	situation := ""
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			start := p.LogStartOffset
			if req.Version < 5 {
				start = number(a.logOffset("start", variableName(t.Topic), fmt.Sprint(p.Partition)))
			}
			if p.ErrorCode == 0 && p.LastStableOffset < start {
				situation = belowLogStart
			}
		}
	}
	return outcome{situation, a.flatten(resp)}
}

// logOffset returns the "start" or "end" of a partition, or 0 if there is no such partition.
func (a *actor) logOffset(which, topic, partition string) string {
	timestamp := -1 - slices.Index([]string{"end", "start"}, which)
	body := fmt.Sprintf(`Topics:[{Topic:~%s Partitions:[{Partition:%s Timestamp:%d}]}]`, topic, partition, timestamp)
	return fmt.Sprint(max(0, a.do(kmsg.ListOffsets, 7, body).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset))
}
