package main

// The workload "degraded" records each operation of a client, and how often its record is found in the end.

import (
	"encoding/binary"
	"log"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

type outcome string

const (
	succeeded outcome = "succeeded"
	aborted   outcome = "aborted" // the record must not be visible
	unknown   outcome = "unknown" // the record may be visible
	missed    outcome = "missed"  // the consumer never got an acknowledged record
)

// operation is a write, a transaction, or the way of a record from its producer to the consumer. Times are Unix seconds.
type operation struct {
	Began   float64 `json:"began"`
	Ended   float64 `json:"ended"`
	Outcome outcome `json:"outcome"`
	Copies  int     `json:"copies"` // in the final read, or delivered to the consumer
}

// ledger holds the operations of one kind of client by the numbers of their records.
type ledger struct {
	Rate       int                `json:"rate"` // operations that are offered in a second
	Operations map[int]*operation `json:"operations"`

	mu        sync.Mutex
	successes int
}

func unixSeconds() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

func (l *ledger) add(id int, op operation) {
	if l.Operations == nil {
		l.Operations = map[int]*operation{}
	}
	l.Operations[id] = &op
}

// begin returns the number of a new operation.
func (l *ledger) begin() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := len(l.Operations)
	l.add(id, operation{Began: unixSeconds()})
	return id
}

func (l *ledger) end(id int, result outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Operations[id].Ended = unixSeconds()
	l.Operations[id].Outcome = result
	if result == succeeded {
		l.successes++
	}
}

func (l *ledger) begun() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.successes > 0
}

// deliver records that the consumer has received a record of sent.
func (l *ledger) deliver(id int, sent *ledger) {
	sent.mu.Lock()
	began := sent.Operations[id].Began
	sent.mu.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Operations[id] == nil {
		l.add(id, operation{Began: began, Ended: unixSeconds(), Outcome: succeeded})
		l.successes++
	}
	l.Operations[id].Copies++
}

// addMissed adds the acknowledged records of sent that were not delivered. The clients must have ended.
func (l *ledger) addMissed(sent *ledger) {
	for id, op := range sent.Operations {
		if op.Outcome == succeeded && l.Operations[id] == nil {
			l.add(id, operation{Began: op.Began, Ended: op.Began, Outcome: missed})
		}
	}
}

// count records the result of the final read.
func (l *ledger) count(found []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range found {
		l.Operations[id].Copies++
	}
}

func numbered(topic string, id, size int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint32(nil, uint32(id)), Value: make([]byte, size)}
}

func numberOf(r *kgo.Record) int { return int(binary.BigEndian.Uint32(r.Key)) }

func isEndMarker(r *kgo.Record) bool { return r.Key == nil }

// readBack returns the numbers of a topic's committed records. It first appends an end marker with acks=all, because the
// high watermark may still be below records that were acknowledged with acks=1.
func (o *options) readBack(topic string) (found []int) {
	client := o.producer(impatient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer client.Close()
	gen.Fatal(client.ProduceSync(o.ctx, &kgo.Record{Topic: topic}).FirstErr())
	for {
		fetches := client.PollFetches(o.ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Printf("final read of %s: %v", topic, err) })
		for r := range fetches.RecordsAll() {
			if isEndMarker(r) {
				return found
			}
			found = append(found, numberOf(r))
		}
	}
}
