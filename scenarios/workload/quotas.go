package workload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

const (
	meteredClient = "metered"
	lateClient    = "late-metered" // is used only after healing
	// The byte-rate quota of the client id meteredClient changes between these two rates.
	meteredRate, meteredRateLow = 2000, 1500
)

// quotas sets client quotas in a quarter of the runs. Their windows have the default settings. One client id has a
// low quota that changes, and its client ignores throttle times and often reconnects. In half of these runs, all other
// clients have a quota too, which they seldom reach. The workload checks that:
//
//   - a broker serves nothing on a connection during a throttle time;
//   - each throttle time is one that Kafka could give (see checker.QuotaHistory);
//   - after healing, every broker enforces a new quota, and stops when it is removed;
//   - after healing, a producer gets the rate of its quota, a burst is forgotten, and little queues on a muted connection.
type quotas struct {
	r         *harness.Run
	histories map[string]*checker.QuotaHistory // of meteredClient, by the broker's address
}

func (*quotas) Configure(*harness.Run) {}

func (w *quotas) Setup(r *harness.Run, c *Clients) {
	rng := r.Rand("quotas")
	if !r.Profile.Draws(rng, harness.Quotas, 4) || len(r.Topics) == 0 {
		return
	}
	w.r = r
	w.histories = map[string]*checker.QuotaHistory{}
	repeat(r, c, "quota-changer", 6, func(t *task.T, e *client.Env, addr string) {
		r.CountFault("quota-change", setQuota(t, e, addr, meteredClient, oneOf[float64](e.Rand, meteredRate, meteredRateLow)))
	})
	repeat(r, c, "metered-client", 8, w.exceed)

	if rng.IntN(2) == 0 {
		repeat(r, c, "default-quota-changer", 3, func(t *task.T, e *client.Env, addr string) {
			e.Once(t, addr, defaultQuotaChange(oneOf[float64](e.Rand, 0, 2<<20, 64<<20)))
		})
	}
}

// defaultQuotaChange is like quotaChange, for all client ids without a quota of their own.
func defaultQuotaChange(rate float64) kmsg.Request {
	req := quotaChange("", rate)
	req.Entries[0].Entity[0].Name = nil
	return req
}

// quotaChange returns a request that sets the quotas of clientID to rate, or removes them if rate is 0.
func quotaChange(clientID string, rate float64) *kmsg.AlterClientQuotasRequest {
	entry := kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &clientID}}}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: rate, Remove: rate == 0})
	}
	return &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
}

func setQuota(t *task.T, e *client.Env, addr, clientID string, rate float64) bool {
	resp, ok := e.Ask(t, addr, quotaChange(clientID, rate))
	return ok && resp.Entries[0].ErrorCode == 0
}

// filler returns a Produce request with the given number of bytes. It counts against the quota, but stores
// nothing because its topic does not exist.
func filler(bytes int) *kmsg.ProduceRequest {
	return client.ProduceRequest(&client.Topic{Name: "no-such-topic"}, 0, 9, 1, make([]byte, bytes))
}

// meteredConn is a connection whose responses are checked against the history of its client id.
type meteredConn struct {
	*client.Conn
	r     *harness.Run
	addr  string
	check *checker.QuotaConnection
}

// dial returns nil if the broker cannot be reached.
func (w *quotas) dial(t *task.T, e *client.Env, addr, clientID string, history *checker.QuotaHistory) *meteredConn {
	conn, err := client.Dial(t, e.Net, addr, clientID, t.Now().Add(e.RequestTimeout))
	if err != nil {
		return nil
	}
	return &meteredConn{conn, w.r, addr, history.Connect()}
}

// call sends a request, and checks its response. It reports whether that arrived within the timeout.
func (c *meteredConn) call(t *task.T, req kmsg.Request, timeout time.Duration) (throttle time.Duration, ok bool) {
	produced := 0
	if kmsg.Key(req.Key()) == kmsg.Produce {
		produced = len(req.AppendTo(nil))
	}
	c.check.Sent(time.Duration(t.Now()), produced)
	resp, err := c.Call(t, req, t.Now().Add(timeout))
	if err != nil {
		return 0, false
	}

	ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
	throttle = time.Duration(ms) * time.Millisecond
	c.r.Count(checker.Quotas, 1)
	if err := c.check.Answered(time.Duration(t.Now()), throttle); err != nil {
		c.r.Failf(checker.QuotasEnforced, c.addr, "%v", err)
	}
	return throttle, true
}

// exceed sends requests on a new connection, as fast as they are answered.
func (w *quotas) exceed(t *task.T, e *client.Env, addr string) {
	if w.histories[addr] == nil {
		w.histories[addr] = &checker.QuotaHistory{LowestRate: meteredRateLow, HighestRate: meteredRate}
	}
	conn := w.dial(t, e, addr, meteredClient, w.histories[addr])
	if conn == nil {
		return
	}
	defer conn.Close()

	var req kmsg.Request = filler(meteredRate * oneOf(e.Rand, 1, 1, 4, 20))
	if e.Rand.IntN(3) == 0 {
		fetch := (&watchedSession{version: 12}).request(0, -1)
		(&watchedPartition{topic: oneOf(e.Rand, w.r.Topics...)}).addTo(fetch)
		req = fetch
	}
	for n := oneOf(e.Rand, 1, 4, 16); n > 0 && !e.Enough(); n-- {
		if _, ok := conn.call(t, req, e.RequestTimeout); !ok {
			return
		}
	}
}

func (w *quotas) Check(r *harness.Run) {
	if w.r == nil {
		return
	}
	eventually(r, checker.QuotasEnforced, func(t *task.T, e *client.Env) error { return w.enforced(t, *e, meteredRate) })
	r.Do(checker.QuotasEnforced, 5*time.Minute, w.useQuota)
	eventually(r, checker.QuotasEnforced, func(t *task.T, e *client.Env) error { return w.enforced(t, *e, 0) })
}

// useQuota produces to one broker in several ways, under a steady quota. A lost connection ends a step without a verdict.
func (w *quotas) useQuota(t *task.T, e *client.Env) {
	broker := oneOf(e.Rand, w.r.BrokerNodes...)
	if broker.Gone {
		return
	}
	history := &checker.QuotaHistory{LowestRate: meteredRate, HighestRate: meteredRate}
	t.Sleep(t.Now().Add(checker.QuotaMemory)) // the history does not have the requests of quotas.enforced

	for range 3 {
		conn := w.dial(t, e, broker.Addr(), lateClient, history)
		if conn == nil {
			return
		}
		oneOf(e.Rand, conn.burst, conn.produceSteadily, conn.flood)(t, e)
		conn.Close()
		t.Sleep(t.Now().Add(oneOf(e.Rand, 0, time.Second, checker.QuotaMemory)))
	}
}

// burst sends one request that is far over the quota.
func (c *meteredConn) burst(t *task.T, e *client.Env) {
	c.call(t, filler(meteredRate*(1+e.Rand.IntN(60))), e.RequestTimeout)
}

// produceSteadily produces as fast as the quota allows, for longer than its windows.
func (c *meteredConn) produceSteadily(t *task.T, e *client.Env) {
	req := filler(meteredRate * oneOf(e.Rand, 1, 3))
	for until := t.Now().Add(2 * checker.QuotaMemory); t.Now() < until; {
		if _, ok := c.call(t, req, until.Sub(t.Now())); !ok {
			return
		}
	}
}

// flood keeps writing to a muted connection, as librdkafka does. Whatever the connection accepts waits there while its
// request timeout runs, so that must not be much more than the 100 KiB of Kafka's receive buffer.
func (c *meteredConn) flood(t *task.T, e *client.Env) {
	const requestBytes, acceptedMax = 8 << 10, 128 << 10
	const floodTime = 2 * time.Second
	sent := t.Now()
	throttle, _ := c.call(t, filler(30*meteredRate), e.RequestTimeout)
	if t.Now().Add(floodTime) > sent.Add(throttle/2) {
		return
	}

	req := filler(requestBytes)
	until := t.Now().Add(floodTime)
	for accepted := 0; accepted <= acceptedMax; accepted += requestBytes {
		c.check.Sent(time.Duration(t.Now()), len(req.AppendTo(nil))) // the broker may serve it after the connection has closed
		if c.Send(t, req, until) != nil {
			return
		}
	}
	c.r.Failf(checker.QuotasEnforced, c.addr, "a muted connection accepted more than %d bytes under a quota of %d per second", acceptedMax, meteredRate)
}

// enforced sets a client's quota to rate, or removes the quota if rate is 0. It then sends a large request to
// each broker, and returns an error unless the broker throttles it exactly when there is a quota.
func (w *quotas) enforced(t *task.T, e client.Env, rate float64) error {
	e.Name = lateClient
	for _, s := range w.r.BrokerNodes {
		if s.Gone {
			continue
		}
		e.Once(t, s.Addr(), defaultQuotaChange(0))
		setQuota(t, &e, s.Addr(), e.Name, rate)
		if resp, ok := e.Ask(t, s.Addr(), filler(12*meteredRate)); !ok || (resp.ThrottleMillis > 0) != (rate > 0) {
			return fmt.Errorf("%s returned %+v under a quota of %v", s.Name, resp, rate)
		}
	}
	return nil
}
