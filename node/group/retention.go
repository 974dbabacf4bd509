package group

import (
	"seedlog/clock"
	"seedlog/node/internal/mirroring/link"
)

// The limits of one batch of tombstones. Bytes are limited too, because each key contains a group id, which
// may be long. A batch too large for the log would be retried forever and block all later expiry.
const (
	sweepMax   = 1000
	sweepBytes = 256 << 10
)

// expiryScanMax is roughly how many offsets one step of an [expiryPass] examines. Requests are handled between
// the steps.
const expiryScanMax = 20_000

// expiryPass is the state of the periodic scan of all groups for expired offsets. The scan runs in steps, each
// of which continues where the last one ended.
type expiryPass struct {
	at      clock.Instant // when the next pass begins
	groups  []string      // the groups that the current pass has not finished
	expired []OffsetKey   // the expired offsets of groups[0] that are not deleted yet
}

// scheduleRetention ends the current scan for expired offsets and schedules the next.
func (s *Shard) scheduleRetention() {
	s.expiry = expiryPass{at: s.after(s.cfg.OffsetsRetentionCheckMs)}
	s.setTimer(TimerKey{Kind: TimerRetention}, s.expiry.at)
}

// sweep collects the tombstones of one batch.
type sweep struct {
	scanned int // the number of offsets that were examined for expiry
	records []Record
	bytes   int // the total size of the keys
	offsets int
	groups  int
}

func (w *sweep) full() bool { return len(w.records) >= sweepMax || w.bytes >= sweepBytes }

func (w *sweep) offset(k OffsetKey) {
	w.add(offsetTombstone(k))
	w.offsets++
}

func (w *sweep) group(g *group) {
	for _, r := range g.tombstones() {
		w.add(r)
	}
	w.groups++
}

func (w *sweep) add(r Record) {
	w.records = append(w.records, r)
	w.bytes += len(r.Key)
}

// expireOffsets writes one batch of tombstones for expired offsets, offsets of deleted topics, and empty
// groups without offsets. If more work remains, it schedules the next step immediately.
func (s *Shard) expireOffsets() {
	w := &sweep{}
	s.sweepObsolete(w)
	e := &s.expiry
	due := s.now.Mono >= e.at
	if due && len(e.groups) == 0 {
		e.groups = s.sortedGroups()
	}
	for len(e.groups) > 0 && !w.full() && w.scanned < expiryScanMax {
		if g := s.groups[e.groups[0]]; g == nil || s.sweepGroup(g, w) {
			e.groups = e.groups[1:]
			e.expired = nil
		}
	}
	switch {
	case due && len(e.groups) == 0:
		s.scheduleRetention()
	case !due:
		s.setTimer(TimerKey{Kind: TimerRetention}, e.at)
	}
	if w.full() || len(e.groups) > 0 {
		s.setTimer(TimerKey{Kind: TimerRetention}, s.now.Mono)
	}
	s.proposeSweep(w)
}

func (s *Shard) proposeSweep(w *sweep) {
	if len(w.records) == 0 {
		return
	}
	s.propose(stage{
		records: w.records,
		applied: func() { s.emit(OffsetsExpired{w.offsets, w.groups}) },
		refused: func(int16) { s.scheduleRetention() },
	})
}

// sweepGroup adds tombstones for a group's expired offsets, and for the group itself if it is empty and has no
// other offsets. It returns false if the batch filled up first.
func (s *Shard) sweepGroup(g *group, w *sweep) (finished bool) {
	e := &s.expiry
	if len(e.expired) == 0 {
		e.expired = s.expiredKeys(g)
		w.scanned += 1 + len(g.offsets)
	}
	left := len(g.offsets)
	for ; len(e.expired) > 0; e.expired = e.expired[1:] {
		if w.full() {
			return false
		}
		if k := e.expired[0]; s.expires(g, k) { // check again, because the offset may have been committed anew since it was listed
			w.offset(k)
			left--
		}
	}
	abandoned := left+len(g.open) == 0 && g.empty() && len(g.pendingJoin) == 0
	if abandoned && g.needsTombstone() && g.commitsOffsets() {
		w.group(g)
	}
	return true
}

// expiredKeys lists the group's expired offsets in order.
func (s *Shard) expiredKeys(g *group) []OffsetKey {
	keys := map[OffsetKey]storedOffset{}
	for tp, o := range g.offsets { //order: sorted below
		if k := (OffsetKey{g.id, tp.topic, tp.partition}); s.expires(g, k) {
			keys[k] = o
		}
	}
	return sortedOffsets(keys)
}

func (s *Shard) expires(g *group, k OffsetKey) bool {
	o, ok := g.offsets[topicPartition{k.Topic, k.Partition}]
	return ok && s.expiredOffset(g, k.Topic, o) && !s.inTransaction(g, k)
}

// expiredOffset reports whether an offset has passed its retention. In an empty group, retention starts at the
// commit or when the last member left, whichever is later. A stable consumer group never expires offsets of
// subscribed topics. A classic group that is rebalancing, or whose subscriptions cannot be parsed, keeps all
// offsets.
func (s *Shard) expiredOffset(g *group, topic string, o storedOffset) bool {
	since := o.CommitTimestampMs
	knowsSubscriptions := g.state == Stable && g.protocolType == consumerType && g.subscribedOK
	switch {
	case g.hosted() != nil && g.readsTopic(topic):
		return false
	case g.hosted() != nil:
		if g.empty() {
			since = max(since, g.hosted().AssignedAtMs())
		}
	case g.state == Empty:
		since = max(since, g.stateAtMs)
	case !knowsSubscriptions || g.readsTopic(topic):
		return false
	}
	if o.ExpireTimestampMs >= 0 {
		return s.now.UnixMs >= o.ExpireTimestampMs
	}
	age := s.now.UnixMs - since
	if o.Mirrored && age >= s.cfg.OffsetsRetentionMs {
		if l := link.Of(s.image(), topic); l != nil {
			age = l.OffsetAge(since, s.now.UnixMs)
		}
	}
	return age >= s.cfg.OffsetsRetentionMs
}
