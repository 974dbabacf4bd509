package libclient

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker/contract"
	"seedlog/scenarios/client"
)

// The expected states follow TransactionManager.canRetry in Java, and the idempotent producer's error handling in librdkafka.
func TestReactionsToTheResponseForOneOfTwoBatches(t *testing.T) {
	for _, c := range []struct {
		library *Library
		batch   int
		err     *kerr.Error
		want    string
	}{
		{Java, 0, kerr.DuplicateSequenceNumber, "alive=true left=1 epoch=0 bumping=false"},
		{Java, 0, kerr.OutOfOrderSequenceNumber, "alive=true left=2 epoch=1 bumping=false"},
		{Java, 1, kerr.OutOfOrderSequenceNumber, "alive=true left=2 epoch=0 bumping=false"},
		{Java, 0, kerr.ProducerFenced, "alive=false left=2 epoch=0 bumping=false"},
		{Librdkafka, 0, kerr.DuplicateSequenceNumber, "alive=true left=1 epoch=0 bumping=false"},
		{Librdkafka, 0, kerr.OutOfOrderSequenceNumber, "alive=false left=2 epoch=0 bumping=false"},
		{Librdkafka, 1, kerr.OutOfOrderSequenceNumber, "alive=true left=2 epoch=0 bumping=true"},
		{Librdkafka, 1, kerr.NotEnoughReplicas, "alive=true left=2 epoch=0 bumping=false"},
	} {
		history := &History{Now: func() time.Duration { return 0 }, OnReturn: func(*contract.Op) {}}
		p, q := &Producer{Client: &Client{Library: c.library, History: history}}, new(queue)
		for range 2 {
			q.batches = append(q.batches, &batch{queue: q, records: make([]client.Record, 1), sequence: -1})
			q.take(q.ready(c.library, p.identity, 0), c.library, p.identity) // the second batch is sent without waiting for the first batch's response
		}
		p.complete(q.batches[c.batch], c.err.Code, -1, 0)
		if got := fmt.Sprintf("alive=%t left=%d epoch=%d bumping=%t", p.Alive(), len(q.batches), p.identity.Epoch, p.bumping); got != c.want {
			t.Errorf("%s, %s for batch %d: %s, want %s", c.library.Name, c.err.Message, c.batch, got, c.want)
		}
	}
}

// The log has an acknowledged record at offset 4. The next batch is retried, and gets OUT_OF_ORDER_SEQUENCE_NUMBER.
func TestARefusedRetryIsExcusedOnlyIfItsBatchMayBeGone(t *testing.T) {
	type ops = []contract.Op
	deletion := func(below int64) contract.Op { return contract.Op{Kind: contract.Delete, Offset: below} }
	write := func(key, txn string) contract.Op {
		return contract.Op{Kind: contract.Send, Txn: txn, Record: contract.Record{ID: "later", Key: key, Offset: 9}, OK: true}
	}
	readAt7 := contract.Op{Kind: contract.Poll, Records: []contract.Record{{ID: "retried", Key: "k", Offset: 7}}, OK: true}
	for _, c := range []struct {
		name                           string
		earlier, later                 ops
		expires                        time.Duration
		remembered, compacted, excused bool
	}{
		{name: "nothing is removed"},
		{name: "deleted", later: ops{deletion(6)}, excused: true},
		{name: "deleted, but among the last five batches", later: ops{deletion(6)}, remembered: true},
		{name: "deletion timed out before it was sent", earlier: ops{deletion(6)}},
		{name: "deletion ends before it", later: ops{deletion(5)}},
		{name: "deletion ends where it was read", later: ops{readAt7, deletion(7)}},
		{name: "expired", expires: time.Second, excused: true},
		{name: "expires later", expires: time.Hour},
		{name: "compacted", later: ops{write("k", "")}, compacted: true, excused: true},
		{name: "replaced, but not compacted", later: ops{write("k", "")}},
		{name: "compacted without a successor", later: ops{write("other", "")}, compacted: true},
		{name: "compacted for an open transaction", later: ops{write("k", "open")}, compacted: true},
	} {
		h := &History{OnReturn: func(*contract.Op) {}, Compacted: func(string, BatchID) bool { return c.compacted }}
		h.Now = func() time.Duration { return time.Duration(len(h.ops)) * time.Second }
		first := contract.Op{Kind: contract.Send, Record: contract.Record{ID: "first", Offset: 4}, Expires: c.expires, OK: true}
		retried := contract.Op{Kind: contract.Send, Record: contract.Record{ID: "retried", Key: "k", Offset: -1}, Expires: c.expires}
		for _, op := range slices.Concat(ops{first}, c.earlier, ops{retried}, c.later) {
			op.Partition = "t-0"
			op.Return = h.Now()
			h.Begin(op)
		}

		p := &Producer{Client: &Client{Library: Java, History: h, Env: client.Env{Rec: client.NewRecorder()}}}
		q := &queue{Partition: Partition{Topic: &client.Topic{Name: "t"}}}
		b := &batch{queue: q, records: make([]client.Record, 1), sends: h.ops[1+len(c.earlier):][:1], overtaken: inFlightMax}
		q.batches = []*batch{b}
		if c.remembered {
			b.overtaken--
		}
		p.complete(b, kerr.OutOfOrderSequenceNumber.Code, -1, 0)
		if excused := p.Env.Rec.Tally().Counts().Exemptions["unrecognized-retry"] == 1; excused != c.excused {
			t.Errorf("%s: excused is %t", c.name, excused)
		}
	}
}
