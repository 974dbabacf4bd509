package client

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// brokerConn is a producer's connection to one broker, with its requests in flight.
type brokerConn struct {
	*Link
	inFlight [][]*outgoing // the batches of each request, oldest first
}

func (p *Producer) connTo(addr string) *brokerConn {
	return *wire.Entry(&p.conns, &brokerConn{Link: p.NewLink(addr)}, func(l *brokerConn) bool { return l.Addr == addr })
}

// choose returns the connection to use next: one with a request in flight, or one to the leader of a partition
// that has a batch to send.
func (p *Producer) choose(t *task.T) *brokerConn {
	if p.Routes == nil {
		return p.connTo(p.Addr)
	}
	var busy []*brokerConn
	for _, l := range p.conns {
		if len(l.inFlight) > 0 {
			busy = append(busy, l)
		}
	}
	if n := p.Rand.IntN(len(busy) + 1); n < len(busy) {
		return busy[n]
	}
	to := p.pickTarget()
	if to == nil {
		if len(busy) > 0 {
			return busy[p.Rand.IntN(len(busy))]
		}
		p.pause(t)
		return nil
	}
	addr, _ := p.Find(t, to.Topic, to.Index)
	if addr == "" {
		p.Rec.Note(p.ID, "no leader of %v is known", to)
		p.pause(t)
		return nil
	}
	return p.connTo(addr)
}

// pickTarget picks a random partition that has a batch to retry, or that can take a new batch.
func (p *Producer) pickTarget() *target {
	var again []*target
	for _, to := range p.targets {
		if to.resend() != nil {
			again = append(again, to)
		}
	}
	if len(again) > 0 {
		return again[p.Rand.IntN(len(again))]
	}
	if p.Budget <= 0 || p.Enough() {
		return nil
	}
	return p.targets[p.Rand.IntN(len(p.targets))]
}

// targetsFor returns the partitions that l's broker leads and that have no batch in flight to another broker.
func (p *Producer) targetsFor(l *brokerConn) []*target {
	if p.Wanted != nil {
		return slices.DeleteFunc(slices.Clone(p.targets), func(to *target) bool { return !p.Wanted(to.Topic.Name, to.Index) })
	}
	var out []*target
	for _, to := range p.targets {
		if addr, _ := p.Leader(to.Topic, to.Index); addr == l.Addr && (to.lane == l || !to.hasInFlight()) {
			out = append(out, to)
		}
	}
	return out
}

// hasInFlight reports whether any of the partition's batches awaits a response.
func (to *target) hasInFlight() bool {
	return slices.ContainsFunc(to.queue, func(o *outgoing) bool { return o.inFlight })
}

// updateLeader updates the routes from a partition's error code and leader hint.
func (p *Producer) updateLeader(to *target, code int16, id, epoch int32) {
	switch kerr.ErrorForCode(code) {
	case nil, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut:
	default:
		p.refused(to.Partition, id, epoch)
	}
}
