package workload

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

const (
	// slowMaxConnections is max.connections in the runs that fill a listener. The other clients need far fewer.
	slowMaxConnections = 120
	// slowClientsMax is how many clients stall a request on one broker at once.
	slowClientsMax = 4
	// progressWithin is how long slow clients may delay another client. It lets each of them hold the broker's
	// request memory for a few seconds, but is shorter than any timeout that would disconnect them.
	progressWithin = 20 * time.Second
)

// slowClients is active in a fifth of the runs, and gives the brokers of those runs little request memory. Its
// clients tie up a broker's shared resources: they stall or trickle large requests, leave responses unread,
// park fetch sessions, or fill the listener with silent connections.
//
// After the faults have healed, slow clients connect to every broker. A new client's large record must still
// be replicated and acknowledged in time, and a follower's large Fetch must be served.
type slowClients struct {
	r      *harness.Run // nil if the run does not have this workload
	memory int64
	floods bool
}

func (w *slowClients) Configure(r *harness.Run) {
	rng := r.Rand("slow clients")
	if !r.Profile.Draws(rng, harness.SlowClients, 5) {
		return
	}
	w.r = r
	w.memory = harness.LogUniform[int64](rng, 32<<10, 512<<10)
	w.floods = rng.IntN(3) == 0
	r.Set("queued.max.request.bytes", strconv.FormatInt(w.memory, 10))
	if w.floods {
		r.Set("max.connections", strconv.Itoa(slowMaxConnections))
	}
}

func (w *slowClients) Setup(r *harness.Run, c *Clients) {
	if w.r == nil {
		return
	}
	repeat(r, c, "slow-client", 3, func(t *task.T, e *client.Env, addr string) {
		held := w.hold(t, e, addr)
		t.Sleep(t.Now().Add(harness.LogUniform(e.Rand, 500*time.Millisecond, 8*time.Second)))
		held.close()
	})
}

// heldConns are the connections of slow clients.
type heldConns []*client.Conn

func (h heldConns) close() {
	for _, conn := range h {
		conn.Close()
	}
}

// hold connects slow clients to the broker at addr, and returns their connections.
func (w *slowClients) hold(t *task.T, e *client.Env, addr string) (held heldConns) {
	dial := func() *client.Conn {
		conn, err := client.Dial(t, e.Net, addr, e.Name, t.Now().Add(time.Second))
		if err != nil {
			return nil
		}
		held = append(held, conn)
		return conn
	}
	for range 1 + e.Rand.IntN(slowClientsMax) {
		if conn := dial(); conn != nil {
			w.stall(t, e, conn)
		}
	}
	if w.floods && e.Rand.IntN(3) == 0 {
		for i := 0; i < slowMaxConnections && dial() != nil; i++ {
		}
	}
	w.r.CountFault("slow-client", len(held) > 0)
	return held
}

// stall starts a task that either sends an incomplete request on conn, or sends a request and never reads the
// response. The task ends at the latest when conn is closed.
func (w *slowClients) stall(t *task.T, e *client.Env, conn *client.Conn) {
	kind := e.Rand.IntN(6)
	size := harness.LogUniform(e.Rand, w.memory/2, 4*w.memory)
	sent := min(harness.LogUniform(e.Rand, 1, size), size-100, 128<<10)
	t.Go("stall", func(t *task.T) {
		until := t.Now().Add(time.Hour)
		head := append(binary.BigEndian.AppendUint32(nil, uint32(size)), 0, byte(kmsg.Produce), 0, 9)
		switch kind {
		case 0:
			_ = conn.Send(t, wideFetch(3000, 0), until) // in many runs the unread response exceeds the TCP receive window, which blocks the broker's write
		case 1:
			parked := wideFetch(1, 10*time.Second)
			parked.SessionEpoch = 0
			if len(w.r.Topics) > 0 {
				parked.Topics[0].Topic = w.r.Topics[0].Name
			}
			_ = conn.Send(t, parked, until)
		case 2:
			_ = conn.Raw(t, head, until)
		default:
			err := conn.Raw(t, append(head, make([]byte, sent)...), until)
			for writes := 0; kind == 3 && writes < 60 && err == nil && t.Sleep(t.Now().Add(time.Second)); writes++ {
				err = conn.Raw(t, []byte{0}, until)
			}
		}
	})
}

// wideFetch returns a Fetch that lists one partition of a missing topic the given number of times.
func wideFetch(partitions int, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.SessionEpoch = -1
	req.MinBytes = 1 << 20
	req.MaxWaitMillis = int32(wait.Milliseconds())
	topic := kmsg.FetchRequestTopic{Topic: "no-such-topic"}
	for range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.NewFetchRequestTopicPartition())
	}
	req.Topics = append(req.Topics, topic)
	return req
}

func (w *slowClients) Check(r *harness.Run) {
	if w.r == nil || r.Aborted() {
		return
	}
	var brokers []string
	for _, s := range r.BrokerNodes {
		if !s.Gone {
			brokers = append(brokers, s.Addr())
		}
	}
	r.Do("slow-clients", 10*time.Minute, func(t *task.T, e *client.Env) {
		defer e.CloseRoutes()
		topic := &client.Topic{Name: "beside-slow-clients", Partitions: 1, Replication: int16(min(2, len(brokers)))}
		configs := [][2]string{
			{"min.insync.replicas", strconv.Itoa(int(topic.Replication))},
			{"message.timestamp.type", "LogAppendTime"}, // a broker whose clock has jumped could reject the client's timestamp
		}
		if err := client.Create(t, e, topic, configs); err != nil {
			r.Failf(checker.StepsSucceed, topic.Name, "%v", err)
			return
		}
		for _, addr := range brokers {
			defer w.hold(t, e, addr).close()
		}
		t.Sleep(t.Now().Add(300 * time.Millisecond))
		e.RequestTimeout = progressWithin
		for _, err := range []error{writeBeside(t, e, topic), followBeside(t, *e, oneOf(e.Rand, brokers...))} {
			if err != nil {
				r.Failf(checker.Liveness, "beside slow clients", "not within %v: %v", progressWithin, err)
			}
		}
	})
}

// writeBeside checks that an acks=all Produce succeeds while slow clients are connected. Its record is too
// large for a connection's own buffer, so it needs the broker's shared request memory.
func writeBeside(t *task.T, e *client.Env, topic *client.Topic) error {
	record := client.Record{Timestamp: t.UnixMilli(), Value: make([]byte, harness.LogUniform[int64](e.Rand, 9<<10, 60<<10))}
	batch := client.Encode(client.NoProducer, []client.Record{record})
	var resp kmsg.Response
	for until := t.Now().Add(progressWithin); t.Now() < until; t.Sleep(t.Now().Add(200 * time.Millisecond)) {
		if addr, _ := e.Find(t, topic, 0); addr != "" {
			resp = e.Once(t, addr, client.ProduceRequest(topic, 0, 9, -1, batch))
		}
		if produced, ok := resp.(*kmsg.ProduceResponse); ok && produced.Topics[0].Partitions[0].ErrorCode == 0 {
			return nil
		}
		e.Outdated()
	}
	return fmt.Errorf("a Produce of %d bytes got %+v", len(batch), resp)
}

// followBeside checks that the broker at addr answers a large Fetch, like that of a follower of many
// partitions, while slow clients are connected.
func followBeside(t *task.T, e client.Env, addr string) error {
	e.Name = "node-99"
	for until := t.Now().Add(progressWithin); t.Now() < until; t.Sleep(t.Now().Add(200 * time.Millisecond)) {
		if e.Once(t, addr, wideFetch(700, 0)) != nil {
			return nil
		}
	}
	return fmt.Errorf("%s did not respond to a follower's Fetch", addr)
}
