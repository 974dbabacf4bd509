package controller

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/event"
	"seedlog/node/meta"
)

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
// The metadata already names the last leader. The time limit is the waiting broker's last.leader.wait.ms: its heartbeats carry
// tagged.AwaitsLastLeaders for that long after a clean restart. A change of controller therefore neither ends nor extends the wait.
// The controller cannot leave the wait out where the last leader has no records of its own, because that leader may have
// taken writes after the quorum had stopped.
//
// A broker that was fenced or cut off from the controllers waits in the same way, because its leaders may have stopped meanwhile.
//
// A last leader that returns from a crash has left the ELR, but its log is usually intact. The waiting broker then waits
// until both have reported their logs, and the last leader is elected if its log continues the other.
//
// If another replica is elected after all, the last leader sets its records aside; see meta.Partition.TakeoverEpoch.
//
// A failover usually does not wait, because the controller has seen the leader fail, or because the other replicas have been in
// touch for longer. Topics that allow unclean elections prefer availability, and never wait.

// NoteOutage tells a controller that has just been activated that the quorum may have had no leader for longer than a failover
// takes. A broker whose port is closed may then have stopped cleanly, without handing its partitions over.
func (s *State) NoteOutage() {
	s.sessions.afterOutage = true
	for _, x := range s.sessions.byBroker { //order: each session changes alone
		x.mustRead = s.image.Offset
	}
}

// InheritOutage tells a controller that has just been activated that its predecessor may not have settled an outage; see
// [State.OutageSettled]. This one must then expect the brokers that stopped during it.
//
// A predecessor with a very short term reports that even without an outage. Without the ELR feature, such a false alarm would keep
// the partitions of a crashed leader offline until that broker returns, so the report is ignored.
func (s *State) InheritOutage() {
	if s.settings.elrEnabled() {
		s.NoteOutage()
	}
}

// OutageSettled reports whether the metadata shows every broker that stopped during an outage. That usually takes up to a session:
// each active broker must be fenced, or send a heartbeat after it has read the end of the outage.
func (s *State) OutageSettled() bool {
	if !s.sessions.afterOutage {
		return true
	}
	for b := range s.image.Brokers() {
		if b.Active() && s.sessions.mayHaveStoppedCleanly(b.ID) {
			return false
		}
	}
	return true
}

// backlogTime is how long a controller takes at most to read the heartbeats that have arrived during its stall.
const backlogTime = time.Second

// NoteStall tells the active controller that it has just hung for as long as an outage. Any broker may have stopped cleanly
// meanwhile, and the first heartbeats that it reads now are as old as the stall.
func (s *State) NoteStall(now clock.Instant) {
	st := s.sessions
	st.afterOutage = true
	st.backlogUntil = now.Add(backlogTime)
	for _, x := range st.byBroker { //order: each session changes alone
		x.inService = false
		x.established = false
		x.trustedUntil = max(x.trustedUntil, now.Add(st.static.OutageTime())) // until then, a follower may not have said that it waits
	}
}

// awaitsLastLeader reports whether the given member of the ELR must leave the leadership to the last leader for now.
func (c *change) awaitsLastLeader(b int32) bool {
	if len(c.isr) > 0 || c.election == electUnclean || c.election == electForced {
		return false
	}

	// A last leader whose replica this change removes, as when a reassignment is cancelled, can never lead again.
	last := c.partition.LastLeader()
	if b == last || !c.awaitsLastLeaders(b) || !slices.Contains(c.replicas, last) {
		return false
	}
	if slices.Contains(c.targetELR, last) {
		return c.mayReturn(last)
	}

	// The last leader has left the ELR, usually because of a crash, but its log may be intact. Electing b before both
	// have reported their logs would give up the records that only the last leader has.
	hasReturned := c.acceptable(last) || c.mayReturn(last)
	continues, known := c.logs.continues(last, b)
	return hasReturned && !c.sendsNoReports(last) && !c.sendsNoReports(b) && (continues || !known)
}

// continuesELR reports whether a broker outside the ELR can lead an empty ISR, because its log continues that of a member.
// It then has all committed records, although it has crashed.
func (c *change) continuesELR(b int32) bool {
	return len(c.isr) == 0 && c.acceptable(b) && slices.ContainsFunc(c.targetELR, func(member int32) bool {
		continues, _ := c.logs.continues(b, member)
		return continues
	})
}

// longestMember returns the available member of the ELR whose reported log continues that of the chosen broker, or else the
// chosen one. The members may have stopped at different times, and the shorter log lacks records with acks=1. The longer one
// need not have ended its own wait for the last leader, because the partition's wait ends with the first.
func (c *change) longestMember(chosen int32) int32 {
	logs := c.collectReports(c, 0)
	for i := range logs.reported {
		logs.reported[i].LogStart = 0 // a member has stopped cleanly, so an earlier start shows no lost deletion
	}
	for _, b := range c.targetELR {
		if continues, _ := logs.continues(b, chosen); continues && c.acceptable(b) {
			chosen = b
		}
	}
	return chosen
}

// continues reports whether one broker's log has all records of another's, and more. known is false until both have
// reported. r may be nil.
func (r *recovery) continues(broker, other int32) (continues, known bool) {
	if r == nil {
		return false, false
	}
	i := slices.IndexFunc(r.reported, func(x candidate) bool { return x.broker == broker })
	j := slices.IndexFunc(r.reported, func(x candidate) bool { return x.broker == other })
	if i < 0 || j < 0 {
		return false, false
	}
	return r.reported[i].Continues(r.reported[j].Report), true
}

// endWait holds the elections in which the broker has waited for the last leader.
func (pc *partitionControl) endWait(broker int32) []meta.Record {
	waits := func(p *meta.Partition) bool { return p.Leader < 0 && slices.Contains(p.ELR, broker) }
	return pc.partitionUpdates(brokerEvent{removed: -1, added: -1, unclean: -1}, waits)
}

// dissolveStaleISRs returns the records that must precede the end of a leader's session or registration. It handles the
// partitions for which hasLog is true.
//
// Brokers that stop after the quorum stay in the metadata as leaders and ISR members. The usual election would pass the
// leadership to a follower that is down too, and forget which replica led last. So if this controller has heard from
// none of the followers, the whole ISR moves to the ELR. A follower that runs after all is elected when it does not wait.
//
// Followers that wait do not count either, because they may have been too slow to catch up before the leader's stop.
//
// The usual elections do apply if a running member of the ELR has ended its wait, because no later heartbeat would elect it.
func (pc *partitionControl) dissolveStaleISRs(leader int32, hasLog func(*meta.Partition) bool) (records []meta.Record) {
	if !pc.sessions.mayHaveStoppedCleanly(leader) {
		return nil
	}
	// Without the ELR feature, a follower that waits could not take over later.
	followersWait := pc.settings.elrEnabled()
	heardFollower := func(b int32) bool {
		x := pc.sessions.of(b)
		return b != leader && x != nil && x.heard && (x.established || !followersWait)
	}
	endedWait := func(b int32) bool { return isActive(pc.image, b) && !pc.sessions.awaitsLastLeaders(b) }

	for t := range pc.image.Topics() {
		for id, p := range t.Partitions {
			stale := p.Leader == leader && len(p.ISR) > 1 && !slices.ContainsFunc(p.ISR, heardFollower)
			if !stale || !hasLog(p) || pc.settings.uncleanElection(t.Name) || slices.ContainsFunc(p.ELR, endedWait) {
				continue
			}

			c := pc.newChange(t, int32(id))
			c.acceptable = func(int32) bool { return false }
			c.isr = nil
			if !c.elr { // without the feature, only the last member of the ISR stays eligible
				c.isr = []int32{leader}
			}
			records = pc.appendChange(records, c)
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
