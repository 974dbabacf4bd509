package membership

import "maps"

// The values of Progress.State. They have the same numbers as in the stored records of consumer groups and
// share groups.
const (
	Stable     = 0
	Unrevoked  = 1 // the member must confirm a revocation
	Unreleased = 2 // the member waits for other members to release part of its target
)

// Progress is a member's current assignment and epoch, which move step by step towards its target assignment.
// Its sets are never changed in place.
type Progress[K comparable] struct {
	Epoch, Previous    int32
	State              int8
	Assigned, Revoking Set[K]
}

// Held returns the partitions or tasks that are assigned to the member, plus those that it is still revoking.
func (m Progress[K]) Held() Set[K] { return m.Assigned.With(m.Revoking) }

// Holds reports whether k is in m.Held().
func (m Progress[K]) Holds(k K) bool { return m.Assigned.Has(k) || m.Revoking.Has(k) }

// HeldSince reports whether the member got k in the given member epoch or earlier, and has held it ever since
// (KIP-1251).
func (m Progress[K]) HeldSince(k K, epoch int32) bool {
	since, ok := m.Revoking[k]
	if !ok {
		since, ok = m.Assigned[k]
	}
	return ok && since <= epoch
}

// Rules holds the inputs that decide how one member moves towards its target assignment.
type Rules[K comparable] struct {
	// Owned is the assignment that the member reports, or nil if the heartbeat omits the assignment. If Owned is
	// empty but not nil, revocations complete at once.
	Owned Set[K]
	// Wanted reports whether the member's current subscription covers k. The target assignment may predate that
	// subscription.
	Wanted func(k K) bool
	// Blocked reports whether another member must release k first.
	Blocked func(k K) bool
	// Resubscribed is true if the member's subscription, and thus the result of Wanted, has changed.
	Resubscribed bool
}

// Advance moves a member one step towards its target.
func (c *Change[M, K]) Advance(id string, r Rules[K]) {
	if r.Resubscribed || !c.g.Reconciled(id) {
		c.Move(id, c.Reconcile(id, c.g.Currents[id], r))
	}
}

// Reconciled reports whether a member has reached its target.
func (g *Group[M, K]) Reconciled(id string) bool {
	m := g.Currents[id]
	return m.State == Stable && m.Epoch == g.TargetEpoch.AssignmentEpoch
}

// Move writes a member's next state, unless it is unchanged.
func (c *Change[M, K]) Move(id string, next Progress[K]) {
	m := c.g.Currents[id]
	if next.Epoch != m.Epoch || next.State != m.State || !maps.Equal(next.Assigned, m.Assigned) || !maps.Equal(next.Revoking, m.Revoking) {
		c.PutCurrent(id, next)
	}
}

// Reconcile returns a member's next state. The result's Assigned set is newly allocated.
func (c *Change[M, K]) Reconcile(id string, m Progress[K], r Rules[K]) Progress[K] {
	mayOwn := func(k K) bool { return r.Owned == nil || r.Owned.Has(k) }
	if m.Revoking.Any(mayOwn) {
		// The member must finish a pending revocation first, even if a newer target assigns the partition to it again.
		keep, lose := m.Assigned.Split(r.Wanted)
		return Progress[K]{m.Epoch, m.Epoch, Unrevoked, keep, m.Revoking.With(lose)}
	}
	target, _ := c.g.Targets[id].Split(r.Wanted)
	keep, lose := m.Assigned.Split(target.Has)
	c.Outcome.Revoked = m.State == Unrevoked
	if lose.Any(mayOwn) {
		return Progress[K]{m.Epoch, m.Epoch, Unrevoked, keep, lose}
	}
	epoch := c.g.TargetEpoch.AssignmentEpoch
	blocked, free := target.Split(func(k K) bool { return !m.Holds(k) && r.Blocked(k) })
	next := Progress[K]{epoch, m.Epoch, Stable, free.At(epoch).With(keep), nil}
	if len(blocked) > 0 {
		next.State = Unreleased
	}
	return next
}
