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
	// A new target may be delayed by the assignment interval. A member that has unsubscribed from a topic must give up
	// its partitions meanwhile, although it counts as reconciled.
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
//
// In the consumer protocol (KIP-848), the coordinator computes a target assignment for the whole group. The target
// cannot take effect at once, because a partition's old owner may still be processing it. Reconciliation moves each
// member towards the target on its own heartbeats, so members go on reading the partitions that they keep.
//
// # Invariant
//
// At most one member of a consumer group holds a partition. A member holds what is assigned to it, and also what it
// was told to revoke, until it confirms the revocation or leaves the group.
//
// Three epochs follow each other, and none is above the one before it:
//
//	group epoch       rises when members, subscriptions or subscribed topics change
//	assignment epoch  the group epoch for which the target assignment was computed
//	member epoch      the assignment epoch that a member has caught up with
//
// # Steps
//
// A heartbeat first stores the member's subscription, raises the group epoch if necessary, and computes a new target
// if one is due. Then the member takes as many of these steps as it can:
//
//  1. It is told to revoke what the target takes from it. It is then Unrevoked, and keeps its epoch.
//  2. It confirms the revocation with a heartbeat that lists its partitions without the revoked ones. A member that
//     has not done so within its rebalance timeout is removed from the group.
//  3. It moves to the assignment epoch, and gets each partition of its target that no other member holds. It is
//     Unreleased while some are missing, and Stable once it has them all.
//
// A member revokes before it receives, and a revocation waits for no other member. Two members that swap partitions
// therefore cannot wait for each other. Each new state is a record, and the response is sent once that record is
// committed, so a new coordinator knows every partition that a member may be reading.
//
// # Example
//
// A holds the partitions 0 and 1 in epoch 5. B joins, which raises the group epoch to 6. The new target gives
// partition 0 to A, and partition 1 to B.
//
//	heartbeat      the sender's next state
//	               epoch  state       assigned  revoking
//	B joins        6      Unreleased
//	A owns 0, 1    5      Unrevoked   0         1
//	B              6      Unreleased                      A still holds 1
//	A owns 0       6      Stable      0
//	B              6      Stable      1
//
// A can commit its last offset for partition 1 while it revokes. Afterwards, a delayed commit of epoch 5 is refused
// for partition 1, but accepted for partition 0, which A has held throughout; see [Progress.HeldSince].
//
// # Other group types
//
// The group types differ in their [Rules]. Members of a share group read partitions together, so nothing is blocked,
// and revocations complete at once. A streams group reconciles tasks, and adds their roles in streams/reconcile.go.
//
// # Files
//
// admit.go checks a heartbeat's epoch, and change.go turns decisions into records. In package consumer, heartbeat.go
// handles the request, reconcile.go orders the work, and target.go raises the group epoch and computes the target.
// node/group/hosted.go proposes the records, and runs the session and revocation timers.
func (c *Change[M, K]) Reconcile(id string, m Progress[K], r Rules[K]) Progress[K] {
	// A heartbeat that omits the assignment confirms nothing, so the member may still own everything.
	mayOwn := func(k K) bool { return r.Owned == nil || r.Owned.Has(k) }

	if m.Revoking.Any(mayOwn) {
		// The member must finish a pending revocation first, even if a newer target assigns the partition to it again.
		// Such a partition stays in Revoking. It is not in Assigned, so it would otherwise count as free, and yet another
		// target could give it to a second member while this one still reads it.
		// As in Kafka, only a new subscription adds to the revocation. A topic that is deleted meanwhile goes in the next step.
		keep, lose := m.Assigned.Split(func(k K) bool { return !r.Resubscribed || r.Wanted(k) })
		return Progress[K]{m.Epoch, m.Epoch, Unrevoked, keep, m.Revoking.With(lose)}
	}

	target, _ := c.g.Targets[id].Split(r.Wanted)
	keep, lose := m.Assigned.Split(target.Has)
	c.Outcome.Revoked = m.State == Unrevoked

	// The member keeps its epoch while it revokes. The next epoch is what fences its commits for the lost partitions.
	if lose.Any(mayOwn) {
		return Progress[K]{m.Epoch, m.Epoch, Unrevoked, keep, lose}
	}

	// Blocked may count this member's own partitions as held, and the member must not wait for itself. The partitions in
	// keep retain the epoch in which they were assigned, so that a commit that is under way stays valid for them.
	epoch := c.g.TargetEpoch.AssignmentEpoch
	blocked, free := target.Split(func(k K) bool { return !m.Holds(k) && r.Blocked(k) })
	next := Progress[K]{epoch, m.Epoch, Stable, free.At(epoch).With(keep), nil}
	if len(blocked) > 0 {
		next.State = Unreleased
	}
	return next
}
