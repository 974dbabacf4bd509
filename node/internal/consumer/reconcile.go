package consumer

import (
	"maps"
	"slices"
)

// update stores what a member says about itself and moves it one step towards its target. owned is
// what the member reports to own, or nil if it does not say.
func (c *Change) update(id string, sub *Subscription, owned partitions) {
	old, assignor := c.subscriptionOf(id), c.preferredAssignor(c.env.Settings)
	c.put(typeMember, id, sub)
	resubscribed := !slices.Equal(old.SubscribedTopicNames, sub.SubscribedTopicNames) || old.regex() != sub.regex()
	c.refresh(resubscribed || assignor != c.preferredAssignor(c.env.Settings))
	if c.assignmentDue() {
		c.assign()
	}
	m := c.currents[id]
	if m.state == stable && m.epoch == c.targetEpoch.AssignmentEpoch && !resubscribed {
		return
	}
	next := c.reconcile(id, m, owned)
	if next.epoch != m.epoch || next.state != m.state || !maps.Equal(next.assigned, m.assigned) || !maps.Equal(next.revoking, m.revoking) {
		c.putCurrent(id, next)
	}
}

// subscriptionOf returns a copy of a member's subscription, or an empty one.
func (g *Group) subscriptionOf(id string) Subscription {
	if m := g.members[id]; m != nil {
		return *m
	}
	return Subscription{SubscribedTopicRegex: new(string)}
}

// reconcile returns the next state of a member.
func (c *Change) reconcile(id string, m current, owned partitions) current {
	mayOwn := func(p partition) bool { return owned == nil || owned.has(p) }
	subscribed := c.subscribedBy(c.members[id])
	if m.revoking.any(mayOwn) {
		// A revocation is finished first, even if the target has given the partition back since.
		keep, lose := m.assigned.split(subscribed)
		return current{m.epoch, m.epoch, unrevoked, keep, m.revoking.with(lose)}
	}
	target, _ := c.targets[id].split(subscribed) // the target may be older than the subscription
	keep, lose := m.assigned.split(target.has)
	c.Revoked = m.state == unrevoked
	if lose.any(mayOwn) {
		return current{m.epoch, m.epoch, unrevoked, keep, lose}
	}
	epoch := c.targetEpoch.AssignmentEpoch
	blocked, free := target.split(c.heldByOthers(m))
	next := current{epoch, m.epoch, stable, free.at(epoch).with(keep), nil}
	if len(blocked) > 0 {
		next.state = unreleased
	}
	return next
}

func (g *Group) heldByOthers(m current) func(partition) bool {
	return func(p partition) bool { return g.holders[p] > 0 && !m.assigned.has(p) && !m.revoking.has(p) }
}

func (c *Change) subscribedBy(m *Subscription) func(partition) bool {
	return func(p partition) bool {
		topic := c.env.Image.TopicByID(p.topic)
		if topic == nil {
			return false
		}
		_, named := slices.BinarySearch(m.SubscribedTopicNames, topic.Name)
		_, matched := slices.BinarySearch(c.resolved[m.regex()], topic.Name)
		return named || matched
	}
}
