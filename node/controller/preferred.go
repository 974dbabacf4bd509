package controller

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/internal/handover"
	"seedlog/node/meta"
)

// returnDelay is how long after a broker's return to an ISR it gets its leaderships back. The delay lets its other
// replicas catch up, so that clients see one change instead of many.
const returnDelay = 10 * time.Second //fixed: a pure core has no runtime

// leaderBalancer is the state of auto.leader.rebalance.enable, which moves leadership back to the preferred replicas.
//
// As in Kafka, a periodic pass covers all brokers. Its default interval of five minutes would leave a restarted broker
// idle for long, so a broker that is back in sync also gets a pass of its own. That pass is meant for restarts. It leaves
// out a process that has had a failure, which may well recur; see session.troubled. Neither pass elects a replica that is
// unfit now.
type leaderBalancer struct {
	checkAt clock.Instant // the next periodic pass

	// returned has the brokers that have rejoined an ISR since the last pass for such brokers. returnAt is the next one.
	returned map[int32]bool
	returnAt clock.Instant
	// retryDelay is how long the last pass put off the brokers that were behind, or 0 if it put off none.
	retryDelay time.Duration

	// The pass in progress elects these brokers. wait is nil between passes.
	brokers map[int32]bool
	wait    *handover.Wait
	full    bool    // the pass has found more than electionsAtOnce partitions
	putOff  []int32 // the brokers for which the pass has left out a partition because they are behind
}

func (s *State) startBalancer(now clock.Instant) {
	s.balancer = leaderBalancer{checkAt: clock.Never, returnAt: clock.Never}
	if s.brokerConfig().AutoLeaderRebalance {
		s.balancer.checkAt = now.Add(s.balanceInterval())
	}

	// The previous controller may have stopped before a pass that was due, as it does in a rolling restart.
	for b := range s.image.Brokers() {
		s.noteReturn(b.ID, now.Add(returnDelay))
	}
}

func (s *State) balanceInterval() time.Duration {
	return time.Duration(s.brokerConfig().LeaderImbalanceCheckMs) * time.Millisecond
}

// noteReturns schedules a pass for each broker that the records add to the ISR of a partition that it should lead.
func (s *State) noteReturns(records []meta.Record, now clock.Instant) {
	for _, r := range records {
		change, ok := r.Body.(*meta.PartitionChangeRecord)
		if !ok {
			continue
		}
		p := s.image.Partition(change.TopicID, change.PartitionID)
		if preferred := p.Replicas[0]; slices.Contains(change.ISR, preferred) && !slices.Contains(p.ISR, preferred) {
			s.noteReturn(preferred, now.Add(returnDelay))
		}
	}
}

// noteReturn schedules a pass for a broker, no later than the given time. It does nothing if the operator has chosen when
// leaders are balanced.
func (s *State) noteReturn(broker int32, at clock.Instant) {
	if cfg := s.brokerConfig(); !cfg.AutoLeaderRebalance || cfg.IsSet("leader.imbalance.check.interval.seconds") {
		return
	}
	b := &s.balancer
	if b.returned == nil {
		b.returned = map[int32]bool{}
	}
	b.returned[broker] = true
	b.returnAt = min(b.returnAt, at)
}

// noteFirstHeartbeat repeats a new controller's pass for a broker that it had not heard from in time.
func (s *State) noteFirstHeartbeat(broker int32, now clock.Instant) {
	if x := s.sessions[broker]; x != nil && !x.heard && !s.balancer.returned[broker] {
		s.noteReturn(broker, now)
	}
}

// noteTrouble marks the processes in which the last heartbeat of the session x has reported a failure.
func (s *State) noteTrouble(x *session) {
	if x.impairment.DiskStalled || len(x.unfit.FullDirs) > 0 {
		x.troubled = true
	}
	for _, m := range x.impairment.Unreachable {
		if other := s.sessions[m.ID]; other != nil && other.epoch == m.BrokerEpoch {
			other.troubled = true
		}
	}
}

// retryLater schedules another pass for the brokers that were behind. Each attempt may hold up writes while the leaders wait
// for a broker, so the delay doubles for as long as one stays behind.
func (s *State) retryLater(now clock.Instant) {
	b := &s.balancer
	if len(b.putOff) == 0 {
		if b.returned == nil { // otherwise this was a periodic pass, and a retry may still be ahead
			b.retryDelay = 0
		}
		return
	}
	b.retryDelay = min(max(2*b.retryDelay, returnDelay), s.balanceInterval())
	for _, broker := range b.putOff {
		s.noteReturn(broker, now.Add(b.retryDelay))
	}
	b.putOff = nil
}

// next returns when to call balanceLeaders at the latest. A heartbeat can let a pass go on sooner.
func (b *leaderBalancer) next() clock.Instant {
	if b.wait != nil {
		return b.wait.Deadline()
	}
	return min(b.checkAt, b.returnAt)
}

// balanceLeaders takes the next step of a pass, if one is due, and returns the records.
func (s *State) balanceLeaders(now clock.Instant) []meta.Record {
	b := &s.balancer
	if b.wait == nil {
		s.beginPass(now)
	}
	if b.wait == nil || !s.HandedOver(b.wait, now) {
		return nil
	}

	records := s.preferredElections(now)
	b.full = b.full || len(records) >= electionsAtOnce
	if notices := b.wait.Announce(s.image, records, s.handOverReport, now); len(notices) > 0 {
		return notices
	}

	s.retryLater(now)
	b.wait = nil
	if b.full && len(records) > 0 {
		b.wait = &handover.Wait{Limit: handover.WaitMax} // the pass goes on with the next partitions
	}
	b.full = false
	if len(records) == 0 {
		return s.balanceLeaders(now) // the other kind of pass may be due too
	}
	return records
}

// beginPass chooses the brokers of a pass, if one is due.
func (s *State) beginPass(now clock.Instant) {
	b := &s.balancer
	cfg := s.brokerConfig()
	percentage := int64(cfg.LeaderImbalancePercentage)
	switch {
	case now >= b.checkAt:
		b.brokers = s.imbalanced(percentage)
		b.checkAt = now.Add(s.balanceInterval())
		for _, x := range s.sessions { //order: each is independent
			x.troubled = false
		}
	case now >= b.returnAt:
		if !cfg.IsSet("leader.imbalance.per.broker.percentage") {
			percentage = 0 // the last few partitions of a broker that catches up slowly must return too
		}
		b.brokers = s.imbalanced(percentage)
		for broker := range b.brokers { //order: a set
			x := s.sessions[broker]
			healthy := x != nil && !x.troubled
			b.brokers[broker] = b.brokers[broker] && b.returned[broker] && healthy
		}
		b.returned = nil
		b.returnAt = clock.Never
	default:
		return
	}
	b.wait = &handover.Wait{Limit: handover.WaitMax}
}

// preferredElections returns the records that move partitions back to the brokers of the current pass. It also
// adds to the brokers that the pass has put off.
func (s *State) preferredElections(now clock.Instant) (records []meta.Record) {
	b := &s.balancer
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			preferred := p.Replicas[0]
			if p.Leader == preferred || !b.brokers[preferred] || len(records) >= electionsAtOnce || !b.wait.Admits(t.ID, int32(id)) {
				continue
			}

			// A new controller knows nothing of a broker before its first heartbeat, not even that it runs.
			if x := s.sessions[preferred]; x == nil || !x.heard || s.unfit(t, int32(id), preferred) {
				continue
			}

			// Nobody has asked for this election, so it is not worth the records that a slow replica lacks.
			// If the leader has not answered, any replica may be such a one.
			report, listens := s.handOverReport(p.Leader)
			behind := b.wait.Answered(p.Leader, report) && slices.Contains(report.Behind, preferred)
			if listens && b.wait.Missed(t.ID, int32(id), p.Leader, report, now) {
				behind = true
			}
			if behind && !slices.Contains(b.putOff, preferred) {
				b.putOff = append(b.putOff, preferred)
			}

			if c := s.newChange(t, int32(id)); c.mayBeElected(preferred) && !behind && !s.impairedLeader(p, preferred) {
				c.election = electPreferred
				records = s.appendChange(records, c)
			}
		}
	}
	return records
}

// imbalanced returns the brokers whose imbalance exceeds the given percentage. A broker's imbalance is the
// share of its preferred partitions that it does not lead.
func (s *State) imbalanced(percentage int64) map[int32]bool {
	preferred := make(map[int32]int64)
	elsewhere := make(map[int32]int64)
	for t := range s.image.Topics() {
		for _, p := range t.Partitions {
			preferred[p.Replicas[0]]++
			if p.Leader != p.Replicas[0] {
				elsewhere[p.Replicas[0]]++
			}
		}
	}
	out := make(map[int32]bool)
	for broker, n := range elsewhere { //order: a set
		out[broker] = n*100 > preferred[broker]*percentage
	}
	return out
}
