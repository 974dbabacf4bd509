package partitionmodel

import (
	"slices"

	"seedlog/clock"
	"seedlog/node/partition"
	"seedlog/sim/model"
)

// hold is what the model knows of a leader's hold, which precedes a planned leader change.
type hold struct {
	active bool
	until  clock.Instant
	// start is the high watermark at the beginning, and mark the log end.
	start, mark int64
	// excused is set for a follower that was skipped for being slow, or that has lost records.
	excused [3]bool
}

// stepHold begins a hold, or gives up on the followers that keep the current one from being ready.
func (l *leader) stepHold() {
	if l.m.t.OneIn(4, "a write with acks=1") {
		l.acksAlone = true
		l.core.AcknowledgesAlone()
	}
	if !l.hold.active || l.m.t.OneIn(2, "begin again") {
		l.hold = hold{active: true, until: l.m.now.Add(3 * lagMax), start: l.n.hw, mark: l.n.end()}
		for id, f := range l.followers {
			l.hold.excused[id] = f.offset >= 0 && f.offset < l.n.hw
		}
		l.core.BeginHold(l.hold.mark, l.hold.until)
		return
	}

	if l.m.t.OneIn(2, "skip one follower") {
		l.skipFollower(model.Pick(l.m.t, "follower", l.reg.Replicas))
		return
	}

	ready := l.core.HoldReady()
	behind := l.core.SkipLaggards()
	successors := l.core.Successors(l.m)
	for _, id := range l.reg.Replicas {
		lags := !ready && id != l.n.id && l.inMaximalISR(id) && l.heldEnd(id) < l.hold.mark
		l.m.expect("the follower is reported as behind", slices.Contains(behind, id), lags)
		l.hold.excused[id] = l.hold.excused[id] || lags

		acknowledged := l.epochStart
		if l.acksAlone {
			acknowledged = l.released()
		}
		loses := id != l.n.id && l.heldEnd(id) < acknowledged
		reported := slices.ContainsFunc(successors, func(s partition.Successor) bool { return s.ID == id && s.Loses })
		if reported || l.inMaximalISR(id) {
			l.m.expect("the follower's election could lose records", reported, loses)
		}
	}
	l.m.expect("the hold is ready without its laggards", l.core.HoldReady(), true)
}

// skipFollower stops waiting for a follower that will not be elected. advanceHold checks that the others still count.
func (l *leader) skipFollower(skipped int32) {
	before := l.released()
	others := slices.DeleteFunc(l.core.Successors(l.m), func(s partition.Successor) bool { return s.ID == skipped })
	l.core.SkipFollowers([]int32{skipped}, l.m)
	l.hold.excused[skipped] = l.hold.excused[skipped] || len(others) > 0

	want := before
	if len(others) > 0 {
		slowest := slices.MinFunc(others, func(a, b partition.Successor) int { return int(l.heldEnd(a.ID) - l.heldEnd(b.ID)) })
		want = max(before, l.heldEnd(slowest.ID))
	}
	l.m.expect("the records that the other successors have are released", l.released(), want)
}

// checkNextISR checks that a reassignment may end with the given ISR once its members have the records from before the hold.
func (l *leader) checkNextISR(isr []int32) {
	if !l.hold.active || l.pending != nil {
		return
	}
	lacks := func(id int32) bool { return id != l.n.id && l.heldEnd(id) < l.hold.mark }
	want := l.released() >= l.hold.mark || !slices.ContainsFunc(isr, lacks)
	l.m.expect("the next ISR is ready", l.core.NextISRReady(l.n.end(), lagMax, l.m, l.m.now), want)
}

func (l *leader) heldEnd(id int32) int64 {
	if l.followers[id].offset < 0 {
		return l.hold.start
	}
	return l.followers[id].offset
}

// released returns the offset up to which a hold lets writes be acknowledged, or 0 without a hold.
func (l *leader) released() (end int64) {
	for l.hold.active && end < l.n.end() && l.core.Released(end+1) {
		end++
	}
	return end
}

// advanceHold checks that a hold releases a record only if every follower that can be elected has it, and at the latest
// when all followers have it.
func (l *leader) advanceHold() {
	if !l.hold.active {
		return
	}
	l.core.AdvanceHold(l.n.end(), partition.ClusterView{Brokers: l.m, LagMax: lagMax, Now: l.m.now})
	l.hold.active = l.m.now < l.hold.until
	l.m.expect("the hold lasts", l.core.Holds(), l.hold.active)
	if !l.hold.active {
		return
	}

	everywhere := l.n.end()
	for _, id := range l.reg.Replicas {
		if id == l.n.id {
			continue
		}
		everywhere = min(everywhere, l.heldEnd(id))
		if l.inMaximalISR(id) && !l.hold.excused[id] {
			l.m.expect("an electable follower has the released records", l.heldEnd(id) >= l.released(), true)
		}
	}
	l.m.expect("records that all followers have are released", l.released() >= everywhere, true)
}
