package txn

import "github.com/twmb/franz-go/pkg/kerr"

func (c Init) apply(s *Shard, k Ticket) {
	e := s.ids[c.ID]
	continues := c.Expected.ID != NoProducerID
	switch {
	case e == nil:
		c.grant(s, k, metadata{previousID: c.UnusedID, nextID: NoProducerID, updateMs: s.now.UnixMs}, Producer{c.UnusedID, 0})
	case e.prepared():
		s.awaitMarkers(e, k, c)
	case continues && c.Expected != e.producer && c.Expected != e.resumer:
		s.reply(k, Failed(kerr.ProducerFenced.Code))
	case e.state == ongoing:
		s.proposeFor(k, c.ID, c.withBumpedBy(s.fence(e)), func(e *entry) {
			e.resumer = c.Expected
			s.awaitMarkers(e, k, c)
		})
	case continues && c.Expected == e.resumer && e.producer.Epoch <= lastClientEpoch:
		c.grant(s, k, s.transition(e), e.producer)
	case e.producer.Epoch >= lastClientEpoch:
		c.grant(s, k, s.transition(e), Producer{c.UnusedID, 0})
	default:
		c.grant(s, k, s.transition(e), Producer{e.producer.ID, e.producer.Epoch + 1})
	}
}

// DelayedInit is an InitProducerId request ([Init]) that had to wait for a new producer ID to be allocated.
// Meanwhile the client may have sent a retry that was handled first.
type DelayedInit Init

func (c DelayedInit) apply(s *Shard, k Ticket) {
	if e := s.ids[c.ID]; e != nil && e.producer.Epoch < lastClientEpoch {
		// Another request has initialized the transactional id meanwhile, and going on would fence its producer. Fail
		// with a retriable error instead: the client retries only if it is still waiting for this response.
		s.reply(k, Failed(kerr.ConcurrentTransactions.Code))
		return
	}
	Init(c).apply(s, k)
}

// withBumpedBy records in m which producer requested the epoch bump, so that a retry by that producer is
// recognized.
func (c Init) withBumpedBy(m metadata) metadata {
	if c.Expected.ID != NoProducerID {
		m.bumpedBy = &c.Expected
	}
	return m
}

// grant makes p the producer of the transactional id, sets the transaction state to Empty, and replies with p.
// If p has no producer ID yet, grant only replies with NeedsID.
func (c Init) grant(s *Shard, k Ticket, m metadata, p Producer) {
	if p.ID == NoProducerID {
		s.reply(k, Result{NeedsID: true})
		return
	}
	m.producer = p
	m.state = empty
	m.timeoutMs = c.TimeoutMs
	m.startMs = -1
	s.proposeFor(k, c.ID, c.withBumpedBy(m), func(e *entry) {
		e.resumer = c.Expected
		s.reply(k, Result{Producer: p})
	})
}

// checkProducer returns 0 if p is the current producer of e's transactional id, and otherwise an error code.
func (e *entry) checkProducer(p Producer) int16 {
	switch {
	case e == nil || p.ID != e.producer.ID:
		// Any other id is refused, even a larger one. Brokers allocate ids from separate blocks, so larger is not newer.
		return kerr.InvalidProducerIDMapping.Code
	case p.Epoch != e.producer.Epoch || p.Epoch > lastClientEpoch:
		return kerr.ProducerFenced.Code
	}
	return 0
}
