package libclient

import (
	"fmt"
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
		if got := fmt.Sprintf("alive=%t left=%d epoch=%d bumping=%t", p.Alive(), len(q.batches), p.epoch, p.bumping); got != c.want {
			t.Errorf("%s, %s for batch %d: %s, want %s", c.library.Name, c.err.Message, c.batch, got, c.want)
		}
	}
}
