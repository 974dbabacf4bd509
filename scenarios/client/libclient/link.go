package libclient

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// link pipelines a producer's requests to one broker. One task sends while batches are ready, and
// another receives while requests are in flight.
type link struct {
	*client.Link
	p        *Producer
	sending  bool
	inFlight []request
}

type request struct {
	batches []*batch
	until   clock.Instant
}

// ready returns the batches for the next request.
func (l *link) ready(now clock.Instant) (batches []*batch) {
	p := l.p
	if !p.Alive() || (p.bumping && p.Library.drains) || len(l.inFlight) >= inFlightMax {
		return nil
	}
	for _, q := range p.queues {
		if b := q.ready(p.Library, p.identity, now); b != nil && (len(batches) == 0 || !p.Library.drains) {
			if addr, _ := p.Env.Leader(q.Topic, q.Index); addr == l.Addr && !q.awaitsOtherBroker(p.Library, addr) {
				batches = append(batches, b)
			}
		}
	}
	return batches
}

func (l *link) wake(t *task.T) {
	if !l.sending && l.ready(t.Now()) != nil {
		l.sending = true
		t.Go("sender", l.send)
	}
}

func (l *link) send(t *task.T) {
	defer func() { l.sending = false }()
	for batches := l.ready(t.Now()); batches != nil; batches = l.ready(t.Now()) {
		conn := l.Conn
		until := t.Now().Add(l.p.Env.RequestTimeout)
		if conn == nil {
			if !l.OpenBy(t, until) {
				l.p.noteOutcome(l.Addr, kmsg.Produce, noResponse)
				l.p.Env.Outdated()
				return
			}
			continue
		}
		first := len(l.inFlight) == 0
		l.inFlight = append(l.inFlight, request{batches, until})
		if conn.Send(t, l.request(batches), until) != nil {
			l.disconnect(t, conn)
		} else if first {
			t.Go("receiver", func(t *task.T) { l.receive(t, conn) })
		}
	}
}

func (l *link) request(batches []*batch) *kmsg.ProduceRequest {
	p := l.p
	req := &kmsg.ProduceRequest{Version: p.Library.apis[kmsg.Produce].version, Acks: -1, TimeoutMillis: int32(p.Env.RequestTimeout.Milliseconds())}
	if p.Library.drains {
		req.TimeoutMillis /= 2 // imitate librdkafka, whose Produce timeout (request.timeout.ms) defaults to half of its socket.timeout.ms
	}
	for _, b := range batches {
		q := b.queue
		q.take(b, p.Library, p.identity)
		b.sentTo = l.Addr
		spec := client.SpecOf(q.identity, b.sequence)
		spec.Codec = p.Codec
		if p.TransactionalID != "" {
			req.TransactionID = &p.TransactionalID
		}
		wire.AddProduce(req, q.Topic.Name, q.Topic.ID, q.Index, client.Encode(spec, b.records))
	}
	return req
}

func (l *link) receive(t *task.T, conn *client.Conn) {
	for more := true; more && l.Conn == conn; {
		_, resp, err := conn.Receive(t, l.inFlight[0].until)
		if err != nil || l.Conn != conn || !l.p.Alive() {
			l.disconnect(t, conn)
			return
		}
		for _, b := range l.inFlight[0].batches {
			code, offset := outcome(resp.(*kmsg.ProduceResponse), b.queue.Partition)
			l.p.complete(b, code, offset, t.Now())
		}
		l.inFlight = l.inFlight[1:]
		more = len(l.inFlight) > 0
		l.p.dispatch(t)
		l.p.finished.Raise()
	}
}

func outcome(resp *kmsg.ProduceResponse, of Partition) (code int16, offset int64) {
	r := of.ResultIn(resp)
	if r == nil {
		panic("libclient: a Produce response omits " + of.String())
	}
	return r.ErrorCode, r.BaseOffset
}

// produceByID is the first version of Produce that names a topic by its ID.
const produceByID = 13

func (l *link) disconnect(t *task.T, conn *client.Conn) {
	if l.Conn != conn {
		return
	}
	for _, r := range l.inFlight {
		for _, b := range r.batches {
			l.p.complete(b, noResponse, -1, t.Now())
		}
	}
	if len(l.inFlight) > 0 && l.p.Library.apis[kmsg.Produce].version < produceByID {
		l.p.AbandonedByName = true
	}
	l.inFlight = nil
	l.p.abandon(l.Link, kmsg.Produce)
}
