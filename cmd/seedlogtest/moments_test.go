package seedlogtest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/seedlogtest"
	"seedlog/storage/record"
)

func TestARefusedSendIsNotStoredAndUsesNoSequenceNumber(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		produce := func(sequence int32, value string, want error) {
			opts := record.NewOptions(0)
			opts.ProducerID = 7
			opts.ProducerEpoch = 0
			opts.BaseSequence = sequence
			if err := c.produceBatch(1, -1, nil, c.batch(opts, value)); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", value, err, want)
			}
		}
		c.AbortTransactions(seedlogtest.Requests{})
		c.RefuseSends(seedlogtest.Requests{Topic: "other"}, "INVALID_RECORD")
		produce(0, "first", nil)
		c.RefuseSends(seedlogtest.Requests{Topic: topic, Count: 1}, "TOPIC_AUTHORIZATION_FAILED")
		produce(1, "refused", kerr.TopicAuthorizationFailed)
		produce(2, "after a gap", kerr.OutOfOrderSequenceNumber)
		produce(1, "second", nil)
		c.expectStored("first", "second")
	})
}

func TestATrapHoldsASendBeforeOrAfterItsEffect(t *testing.T) {
	for _, want := range []struct {
		step   seedlogtest.Step
		end    func(*seedlogtest.Trap)
		fails  bool
		stored []string
	}{
		{seedlogtest.Sending, (*seedlogtest.Trap).Release, false, []string{"skipped", "later", "held"}},
		{seedlogtest.Sending, (*seedlogtest.Trap).Cut, true, []string{"skipped", "later"}},
		{seedlogtest.Stored, (*seedlogtest.Trap).Release, false, []string{"skipped", "held", "later"}},
		{seedlogtest.Stored, (*seedlogtest.Trap).Cut, true, []string{"skipped", "held", "later"}},
	} {
		virtual(t, func(t *testing.T, c client) {
			trap, result := c.HoldAt(seedlogtest.Moment{Step: want.step, Topic: topic, Skip: 1}), make(chan error, 1)
			c.must(c.produce("skipped"))
			go func() { result <- c.produceTo(1, -1, "held") }()
			<-trap.Reached()
			time.Sleep(time.Second)
			c.must(c.produce("later"))
			early := len(result) > 0
			want.end(trap)
			if err := <-result; early || (err != nil) != want.fails {
				t.Errorf("%s: the result is %v, and came during the hold: %v", want.step, err, early)
			}
			c.expectStored(want.stored...)
		})
	}
}
