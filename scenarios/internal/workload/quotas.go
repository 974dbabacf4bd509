package workload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/clients/dial"
	"seedlog/scenarios/internal/harness"
)

const (
	meteredClient = "metered"
	// meteredRate is the highest byte-rate quota that this workload sets for the client id meteredClient.
	meteredRate = 2000
	// driftMargin is a tolerance factor for the timing checks, because a broker's clock may run faster than a
	// client's.
	driftMargin = 1.25
)

// quotas changes the quotas of one client id in a quarter of the runs, while a client with that id
// ignores its throttle times. It checks that:
//
//   - a broker serves nothing on a connection during a throttle time;
//   - once throttled, a producer stays within its quota;
//   - after healing, every broker enforces a new quota, and stops when it is removed.
type quotas struct{ r *harness.Run }

func (*quotas) Configure(*harness.Run) {}

func (w *quotas) Setup(r *harness.Run, c *Clients) {
	if !r.Profile.Draws(r.Rand("quotas"), harness.Quotas, 4) || len(r.Topics) == 0 {
		return
	}
	w.r = r
	repeat(r, c, "quota-changer", 6, func(t *task.T, e *client.Env, addr string) {
		r.CountFault("quota-change", setQuota(t, e, addr, meteredClient, oneOf[float64](e.Rand, meteredRate, meteredRate*3/4)))
	})
	repeat(r, c, "metered-client", 4, w.exceed)
}

// quotaChange returns a request that sets the quotas of clientID to rate, or removes them if rate is 0.
func quotaChange(clientID string, rate float64) kmsg.Request {
	entry := kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &clientID}}}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: rate, Remove: rate == 0})
	}
	return &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
}

func setQuota(t *task.T, e *client.Env, addr, clientID string, rate float64) bool {
	resp, ok := dial.Once(t, e, addr, quotaChange(clientID, rate)).(*kmsg.AlterClientQuotasResponse)
	return ok && resp.Entries[0].ErrorCode == 0
}

// filler returns a Produce request with the given number of bytes. It counts against the quota, but stores
// nothing because its topic does not exist.
func filler(bytes int) kmsg.Request {
	return client.ProduceRequest(&client.Topic{Name: "no-such-topic"}, 0, 9, 1, make([]byte, bytes))
}

func (w *quotas) exceed(t *task.T, e *client.Env, addr string) {
	conn, err := client.Dial(t, e.Net, addr, meteredClient, t.Now().Add(e.RequestTimeout))
	if err != nil {
		return
	}
	defer conn.Close()
	req := filler(meteredRate)
	size := meteredRate
	if e.Rand.IntN(3) == 0 {
		fetch := (&watchedSession{version: 12}).request(0, -1)
		(&watchedPartition{topic: oneOf(e.Rand, w.r.Topics...)}).addTo(fetch)
		req = fetch
		size = 0
	}
	var mutedUntil clock.Instant
	throttledSince := clock.Never
	produced := 0
	for n := 0; n < 16 && !e.Enough(); n++ {
		sent := t.Now()
		resp, err := conn.Call(t, req, sent.Add(e.RequestTimeout))
		if err != nil {
			return
		}
		w.r.Count(checker.Quotas, 1)
		if t.Now() < mutedUntil {
			w.r.Failf(checker.QuotasEnforced, addr, "responded %v before the end of the throttle time", mutedUntil.Sub(t.Now()))
		}
		if throttledSince < sent {
			if elapsed := t.Now().Sub(throttledSince); float64(produced) > meteredRate*driftMargin*elapsed.Seconds() {
				w.r.Failf(checker.QuotasEnforced, addr, "accepted %d bytes in %v under a quota of at most %d per second", produced, elapsed, meteredRate)
			}
			produced += size
		}
		if ms, _ := resp.(kmsg.ThrottleResponse).Throttle(); ms > 0 {
			throttledSince = min(throttledSince, sent)
			mutedUntil = sent.Add(time.Duration(float64(ms)/driftMargin) * time.Millisecond)
		}
	}
}

func (w *quotas) Check(r *harness.Run) {
	if w.r == nil {
		return
	}
	for _, rate := range []float64{meteredRate, 0} {
		eventually(r, checker.QuotasEnforced, func(t *task.T, e *client.Env) error { return w.enforced(t, *e, rate) })
	}
}

// enforced sets a client's quota to rate, or removes the quota if rate is 0. It then sends a large request to
// each broker, and returns an error unless the broker throttles it exactly when there is a quota.
func (w *quotas) enforced(t *task.T, e client.Env, rate float64) error {
	e.Name = "late-" + meteredClient
	for _, s := range w.r.BrokerNodes {
		if s.Gone {
			continue
		}
		setQuota(t, &e, s.Addr(), e.Name, rate)
		if resp, ok := dial.Once(t, &e, s.Addr(), filler(12*meteredRate)).(*kmsg.ProduceResponse); !ok || (resp.ThrottleMillis > 0) != (rate > 0) {
			return fmt.Errorf("%s returned %+v under a quota of %v", s.Name, resp, rate)
		}
	}
	return nil
}
