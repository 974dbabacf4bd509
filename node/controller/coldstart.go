package controller

// This file lets a partition wait for its last leader after all its replicas have stopped. [change.elect] has the
// overview of elections.
//
// The replica that stops last has nobody to hand over to, so only its log has the last records that it acknowledged with
// acks=1. Another eligible replica has all committed records, but electing it would truncate those. For example, with
// min.insync.replicas=2:
//
//	event                                    leader  ISR  ELR  last known ELR
//	1 has stopped, and 2 stops at offset 90  3       3    2
//	3 stops at offset 100                    none         2,3  3
//	2 starts, and waits                      none         2,3  3
//	3 starts                                 3       3    2
//
// The metadata already names the last leader. The time limit is the waiting broker's: its heartbeats carry
// tagged.JustRestarted for a while after a clean restart. A change of controller therefore neither ends nor extends the wait.
//
// A failover does not wait. Usually the controller has seen the leader fail. If the controller has failed too, its successor
// cannot tell a failure from a stop. It then assumes a failure if the waiting broker has met its leaders since it started.
//
// Topics that allow unclean elections prefer availability, and never wait.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/event"
	"seedlog/node/internal/tagged"
	"seedlog/node/meta"
)

// restartStage says for which last leaders a broker waits.
type restartStage uint8

const (
	// restarted waits for any last leader that may have stopped cleanly. A broker that this controller has not heard from
	// may be down or may have just restarted, so it is in this stage until its first heartbeat tells.
	restarted restartStage = iota
	// joined has met its leaders, and waits only for one that is known to have stopped cleanly. That leader may have
	// stopped while this broker was still fenced, and so without letting it catch up.
	joined
	// established waits for nobody.
	established
)

func stageOf(r *kmsg.BrokerHeartbeatRequest) restartStage {
	switch {
	case !tagged.JustRestarted.In(&r.UnknownTags):
		return established
	case tagged.MetLeaders.In(&r.UnknownTags):
		return joined
	}
	return restarted
}

// lastLeader returns the partition's leader or, if it has none, its last leader. It returns NoLeader if that is unknown.
func lastLeader(p *meta.Partition) int32 {
	if p.Leader < 0 && len(p.LastKnownELR) > 0 {
		return p.LastKnownELR[0]
	}
	return p.Leader
}

// awaitsLastLeader reports whether the given member of the ELR must leave the leadership to the last leader for now.
func (c *change) awaitsLastLeader(b int32) bool {
	if len(c.isr) > 0 || c.election == electUnclean || c.election == electForced {
		return false
	}

	// A last leader that has left the ELR may have lost records, so it is not worth waiting for.
	last := lastLeader(c.partition)
	return b != last && slices.Contains(c.targetELR, last) && c.waitsFor(b, last)
}

// waitsFor reports whether a broker waits for the last leader of p, which is not active.
func (s *State) waitsFor(p *meta.Partition, broker, last int32) bool {
	return s.expects(broker, last) && s.dirOnline(p, last)
}

// expects reports whether a broker waits for the return of another.
func (s *State) expects(broker, absent int32) bool {
	x := s.sessions[broker]
	if x == nil || x.stage == established || !s.mayHaveStoppedCleanly(absent) {
		return false
	}

	// A broker that was heard and is not in service has asked to stop, or is starting again.
	b := s.image.Broker(absent)
	knownToStop := s.sessions[absent].heard || (b != nil && b.InControlledShutdown)
	return x.stage == restarted || knownToStop
}

// mayHaveStoppedCleanly reports whether a broker's absence may be planned. It is false if the broker has failed during
// this controller's term.
func (s *State) mayHaveStoppedCleanly(broker int32) bool {
	x := s.sessions[broker]
	return x != nil && !x.inService
}

// noteRestart records what a heartbeat, which causes the transition v, tells about the broker's start or stop. It reports
// whether the broker has just ceased to wait for some last leaders.
func (x *session) noteRestart(r *kmsg.BrokerHeartbeatRequest, v transition) (waitEnded bool) {
	switch {
	case r.WantShutdown:
		x.inService = false
	case v == becomesUnfenced, v == staysUnfenced:
		x.inService = true
	}

	before := x.stage
	x.stage = stageOf(r)
	return x.stage > before
}

// endWait holds the elections in which the broker has waited for the last leader.
func (s *State) endWait(broker int32) []meta.Record {
	waits := func(p *meta.Partition) bool { return p.Leader < 0 && slices.Contains(p.ELR, broker) }
	return s.partitionUpdates(brokerEvent{removed: -1, added: -1, unclean: -1}, waits)
}

// dissolveStaleISRs returns the records that must precede the end of a leader's session or registration. It handles the
// partitions for which intact is true.
//
// Brokers that stop after the quorum stay in the metadata as leaders and ISR members. The usual election would pass the
// leadership to a follower that is down too, and forget which replica led last. So if this controller has heard from
// none of the followers, the whole ISR moves to the ELR. A follower that runs after all is elected at its first heartbeat.
//
// The usual elections do apply if a running member of the ELR has ended its wait, because no later heartbeat would elect it.
func (s *State) dissolveStaleISRs(leader int32, intact func(*meta.Partition) bool) (records []meta.Record) {
	if !s.mayHaveStoppedCleanly(leader) {
		return nil
	}
	heardFollower := func(b int32) bool { return b != leader && s.sessions[b] != nil && s.sessions[b].heard }
	endedWait := func(b int32) bool { return s.active(b) && s.sessions[b] != nil && !s.expects(b, leader) }

	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			stale := p.Leader == leader && len(p.ISR) > 1 && !slices.ContainsFunc(p.ISR, heardFollower)
			if !stale || !intact(p) || s.uncleanElection(t.Name) || slices.ContainsFunc(p.ELR, endedWait) {
				continue
			}

			c := s.newChange(t, int32(id))
			c.acceptable = func(int32) bool { return false }
			c.isr = nil
			if !c.elr { // without the feature, only the last member of the ISR stays eligible
				c.isr = []int32{leader}
			}
			records = s.appendChange(records, c)
		}
	}
	return records
}

// lastLeaderReplaced reports that a member of the ELR was elected in place of the last leader. The new leader has all
// committed records, but lacks any that the last leader acknowledged alone, with acks=1.
type lastLeaderReplaced struct {
	topic            string
	partition        int32
	leader, previous int32
}

func (lastLeaderReplaced) Name() string       { return "last-leader-replaced" }
func (lastLeaderReplaced) Level() event.Level { return event.Warn }
func (e lastLeaderReplaced) Fields(f *event.Fields) {
	f.Str("topic", e.topic)
	f.Int("partition", int64(e.partition))
	f.Int("leader", int64(e.leader))
	f.Int("previous", int64(e.previous))
	f.Str("risk", "the last records that the previous leader acknowledged with acks=1 may be lost")
}
