package client

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// source is a consumer's connection to one broker, together with the consumer's fetch session on that broker.
type source struct {
	*Link
	sessionID int32
	epoch     int32
	// left lists the partitions that are still in the fetch session but are no longer read from this broker.
	left []*position
}

func (c *Consumer) source(addr string) *source {
	return *wire.Entry(&c.sources, &source{Link: c.NewLink(addr)}, func(s *source) bool { return s.Addr == addr })
}

// positions returns the positions that are fetched from s.
func (s *source) positions(c *Consumer) []*position {
	var out []*position
	for _, p := range c.positions {
		if p.from == s {
			out = append(out, p)
		}
	}
	return out
}

// choose assigns each of the consumer's partitions to the broker that it should be fetched from. It returns
// one of those brokers' sources at random, for the next fetch.
func (c *Consumer) choose(t *task.T) *source {
	var ready []*position
	for _, p := range c.positions {
		if c.ToEnd && c.atEnd(p) {
			c.move(p, nil)
			continue
		}
		if c.Unfenced {
			if p.from != nil && !p.unset && t.Now() < p.staysUntil {
				ready = append(ready, p)
				continue
			}
			p.staysUntil = t.Now().Add(stubbornFor)
		}
		addr := p.preferred
		ledIn := int32(noEpoch)
		if addr == "" || t.Now() > p.preferredUntil {
			p.preferred = ""
			addr, ledIn = c.Find(t, p.Topic, p.Index)
		}
		if addr == "" {
			c.Rec.Note(c.ID, "no leader of %v is known", p)
			c.move(p, nil)
			continue
		}
		c.move(p, c.source(addr))
		p.ledIn = ledIn
		ready = append(ready, p)
	}
	if len(ready) == 0 {
		c.pause(t)
		return nil
	}
	return ready[c.Rand.IntN(len(ready))].from
}

// move assigns p to the given source, which may be nil. If p stayed with its old source after a leader change,
// that broker's responses would be mistaken for the leader's.
func (c *Consumer) move(p *position, to *source) {
	if p.from == to {
		return
	}
	if p.from != nil && p.from.sessionID != 0 {
		p.from.left = append(p.from.left, p)
	}
	p.from = to
	p.sent = -1
	p.sessionHigh = -1
	p.requested = false
}

// addForgotten adds the partitions of s.left to req.ForgottenTopics.
func (s *source) addForgotten(req *kmsg.FetchRequest) {
	for _, p := range s.left {
		if p.from == s {
			continue // the partition has returned to this source
		}
		sameTopic := func(f kmsg.FetchRequestForgottenTopic) bool { return f.TopicID == p.Topic.ID }
		f := wire.Entry(&req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: p.Topic.Name, TopicID: p.Topic.ID}, sameTopic)
		f.Partitions = append(f.Partitions, p.Index)
	}
	s.left = nil
}

// dropPreferred stops using an unreachable broker as the preferred read replica.
func (c *Consumer) dropPreferred(src *source) {
	for _, p := range c.positions {
		if p.preferred == src.Addr {
			p.preferred = ""
		}
	}
}

// leads reports whether p is fetched from src as the partition's leader, rather than as a preferred read
// replica.
func (c *Consumer) leads(src *source, p *position) bool { return p.preferred == "" && p.from == src }

// stubbornFor is how long an unfenced consumer keeps its broker.
const stubbornFor = 15 * time.Second

// preferredTTL is how long a consumer uses a preferred read replica.
const preferredTTL = 5 * time.Second

// setPreferred switches to the preferred read replica that the leader named.
func (c *Consumer) setPreferred(t *task.T, p *position, replica int32) {
	if addr := c.Routes.addrOf(replica); addr != "" {
		p.preferred = addr
		p.preferredUntil = t.Now().Add(preferredTTL)
	}
}

// epochOf returns the leader epoch that the broker validated for this fetch, or -1.
func (c *Consumer) epochOf(p *position) int32 {
	if c.Routes == nil || c.Version < 9 {
		return -1
	}
	return p.epoch
}

// validate detects log truncation after a leader change (KIP-320). It asks the new leader for the end offset
// of p.lastEpoch, the epoch of the last batch read.
func (c *Consumer) validate(t *task.T, src *source, p *position) error {
	if c.Routes == nil || p.unset || p.lastEpoch < 0 || !c.leads(src, p) {
		return nil
	}
	_, epoch := c.Leader(p.Topic, p.Index)
	if epoch <= p.checked {
		return nil
	}
	r, err := epochEnds(t, &c.Env, src.Conn, p.Topic, p.Index, epoch, p.lastEpoch)
	if r == nil {
		return err
	}
	c.applyEpochEnd(p, epoch, r[0].ErrorCode, r[0].EndOffset)
	return nil
}

// applyEpochEnd handles what the leader of the given epoch has answered to validate.
func (c *Consumer) applyEpochEnd(p *position, epoch int32, code int16, end int64) {
	diverges := end >= 0 && end < p.next
	switch {
	case code == kerr.FencedLeaderEpoch.Code, code == kerr.NotLeaderForPartition.Code, code == kerr.UnknownLeaderEpoch.Code:
		c.Outdated()
	case code != 0:
	// A Fetch without a leader epoch can be served by a later leader than the client knows of. The replaced leader may lack
	// those records, and its answer shows no truncation.
	case diverges && epoch < p.servedIn:
		c.Outdated()
	case diverges:
		c.truncated(p, end)
		p.checked = epoch
	default:
		p.checked = epoch
	}
}

// truncated rewinds p to the given offset, at which the leader's log diverges. If the consumer had read past
// that offset, it reports a violation, unless a permitted data loss removed those records.
func (c *Consumer) truncated(p *position, end int64) {
	if end < p.next {
		c.Rec.Unless(p.log, p.next, checker.ReadRecordsStay, "client %d read up to offset %d, but the new leader's log diverges at offset %d",
			c.ID, p.next, end)
	}
	p.next = min(p.next, end)
	p.seek = true
	p.sent = -1
	p.lastEpoch = -1
}
