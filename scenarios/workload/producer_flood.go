package workload

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

const (
	// floodLimit is producer.state.max.entries in the runs with a flood. The other clients need under a tenth.
	floodLimit      = 1500
	floodPartitions = 8
)

// producerFlood is active in a twelfth of the runs. One client uses a new producer ID for each request. In half
// of these runs producers expire within seconds, so replicas that catch up copy expired ones. In the others the
// flood reaches the limit of producer state, and must be throttled. The other clients must not notice.
type producerFlood struct {
	active bool
	topic  *client.Topic
	env    *client.Env // the flooding client
	group  *task.Group
	nextID int64
}

func (w *producerFlood) Configure(r *harness.Run) {
	rng := r.Rand("producer flood")
	w.active = r.Profile.Draws(rng, harness.ProducerFlood, 12)
	if !w.active {
		return
	}
	r.Set("producer.state.max.entries", strconv.Itoa(floodLimit))
	if rng.IntN(2) == 0 {
		r.Set("producer.id.expiration.ms", fmt.Sprint(harness.LogUniform[int64](rng, 500, 3000)))
		r.Set("producer.id.expiration.check.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 200, 2000)))
	}
}

func (w *producerFlood) Setup(r *harness.Run, c *Clients) {
	if !w.active || r.SASL != nil { // with SASL, all clients have the same principal, and are throttled together
		return
	}
	topic := &client.Topic{Name: "flood", Partitions: floodPartitions, Replication: int16(min(3, len(r.BrokerNodes)))}
	if !createPrivate(r, topic, [][2]string{{"cleanup.policy", "delete"}}) {
		return
	}
	e, group := r.Env(5 * time.Second)
	w.topic = topic
	w.env = &e
	w.group = group
	w.nextID = 1 << 40
	c.Add(group, "producer-flood", func(t *task.T) {
		for bursts := 8; bursts > 0 && !e.Enough(); bursts-- {
			w.burst(t, r, r.BrokerNodes[e.Rand.IntN(len(r.BrokerNodes))].Addr(), 1+e.Rand.IntN(150))
			t.Sleep(t.Now().Add(r.Pace(e.Rand, 50*time.Millisecond, 4*time.Second)))
		}
	})
}

// request returns a request in which a new producer writes to each partition.
func (w *producerFlood) request(t *task.T) *kmsg.ProduceRequest {
	w.nextID++
	batch := client.Encode(client.BatchSpec{ProducerID: w.nextID}, []client.Record{{Timestamp: t.UnixMilli(), Key: []byte("k")}})
	req := client.ProduceRequest(w.topic, 0, 9, 1, batch)
	for i := range int32(floodPartitions - 1) {
		wire.AddProduce(req, w.topic.Name, w.topic.ID, i+1, batch)
	}
	return req
}

// burst sends up to n requests on one connection. It returns how many entries they have added.
func (w *producerFlood) burst(t *task.T, r *harness.Run, addr string, n int) (added int) {
	conn, err := client.Dial(t, w.env.Net, addr, w.env.Name, t.Now().Add(time.Second))
	if err != nil {
		return 0
	}
	defer conn.Close()
	for ; n > 0; n-- {
		resp, err := conn.Call(t, w.request(t), t.Now().Add(w.env.RequestTimeout))
		if err != nil {
			break
		}
		produced := resp.(*kmsg.ProduceResponse)
		before := added
		for _, p := range produced.Topics[0].Partitions {
			if p.ErrorCode == 0 {
				added++
			}
		}
		if added == before {
			r.CountFault("producer-flood", produced.ThrottleMillis > 0)
			break
		}
	}
	return added
}

// Check floods each broker until it refuses. A new producer of another client must then still be accepted.
func (w *producerFlood) Check(r *harness.Run) {
	if w.topic == nil || r.Aborted() {
		return
	}
	for _, s := range r.BrokerNodes {
		if !s.Up() || !s.Config.IsBroker || r.ProducersMayExpire() {
			continue
		}
		added := 0
		done := false
		w.group.Go("flood", func(t *task.T) {
			added = w.burst(t, r, s.Addr(), floodLimit+1)
			done = true
		})
		r.World.Run(func() bool { return done }, 5*time.Minute)
		if added > floodLimit && !r.ProducersMayExpire() {
			r.Failf(checker.Liveness, s.Name, "one client has added %d entries of producer state, with a limit of %d", added, floodLimit)
		}
		r.Do("beside a flood", time.Minute, func(t *task.T, e *client.Env) {
			resp, ok := e.Ask(t, s.Addr(), w.request(t))
			throttled := ok && resp.ThrottleMillis >= 1000 && resp.Topics[0].Partitions[0].ErrorCode != 0
			if throttled {
				r.Failf(checker.Liveness, s.Name, "another client's producer is throttled beside a flood: %+v", resp)
			}
		})
	}
	eventually(r, checker.StepsSucceed, func(t *task.T, e *client.Env) error { // free the state, so that no node stays stuck
		resp, _ := e.Ask(t, e.Pick(r.BrokerNodes...).Addr(), wire.DeleteTopic(5, 3*time.Second, w.topic.Name))
		if resp == nil || (resp.Topics[0].ErrorCode != 0 && resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code) {
			return fmt.Errorf("deleting %s: %+v", w.topic.Name, resp)
		}
		return nil
	})
}
