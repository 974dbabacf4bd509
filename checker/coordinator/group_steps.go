package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// staticLeaveEpoch is the epoch of a static member that has left for a restart (KIP-848).
const staticLeaveEpoch = -2

// CheckGroupStep checks what one batch did to a group. It returns the violated invariant and the
// reason, or a nil error.
func CheckGroupStep(before, after Group) (invariant string, err error) {
	switch {
	case before.share != nil || after.share != nil:
		return checkShareGroupStep(before, after)
	case after.Classic != nil && after.Consumer:
		return checker.GroupStateMatchesLog, errors.New("it is both a classic and a consumer group")
	case after.Classic == nil && !after.Consumer:
		if n := max(before.Size(), after.Size()); n > 0 {
			return checker.GroupStateMatchesLog, fmt.Errorf("it is deleted with %d members", n)
		}
		return "", nil
	case after.Classic != nil && before.Consumer: // a downgrade: compare with the assignment epoch, the highest epoch that a member can have seen
		if after.Classic.Generation < before.TargetEpoch {
			return checker.GenerationsIncrease, fmt.Errorf("it goes from assignment epoch %d back to generation %d",
				before.TargetEpoch, after.Classic.Generation)
		}
		return checker.GenerationsIncrease, checkClassic(after.Classic)
	case after.generation() < before.generation():
		return checker.GenerationsIncrease, fmt.Errorf("its generation goes from %d back to %d", before.generation(), after.generation())
	case after.Classic != nil && after.Classic == before.Classic:
		return "", nil
	case after.Classic != nil:
		return checker.GenerationsIncrease, cmp.Or(checkClassic(after.Classic), checkClassicStep(before.Classic, after.Classic))
	}
	if err := checkEpochs(before, after); err != nil {
		return checker.GenerationsIncrease, err
	}
	if after.IsStreams() {
		return checker.OneOwnerPerPartition, cmp.Or(checkOwners(before, after), checkThreads(before, after))
	}
	return checker.OneOwnerPerPartition, checkOwners(before, after)
}

func (g Group) generation() int32 {
	if g.Classic != nil {
		return g.Classic.Generation
	}
	return g.Epoch
}

func checkClassic(g *kmsg.GroupMetadataValue) error {
	ids := map[string]bool{}
	instances := map[string]bool{}
	for _, m := range g.Members {
		if ids[m.MemberID] || (m.InstanceID != nil && instances[*m.InstanceID]) {
			return fmt.Errorf("member %s or its instance is listed twice", m.MemberID)
		}
		ids[m.MemberID] = true
		if m.InstanceID != nil {
			instances[*m.InstanceID] = true
		}
	}
	if len(ids) > 0 && (g.Leader == nil || !ids[*g.Leader] || g.Protocol == nil) {
		return fmt.Errorf("generation %d lacks a protocol or a leader among its members", g.Generation)
	}
	return nil
}

// checkClassicStep checks two successive records of a classic group. The generation must rise by one or stay
// the same. If it stays, so must the protocol and the members, although a static member may get a new member
// id.
func checkClassicStep(before, after *kmsg.GroupMetadataValue) error {
	switch {
	case before == nil || after.Generation == before.Generation+1:
		return nil
	case after.Generation != before.Generation:
		return fmt.Errorf("its generation jumps from %d to %d", before.Generation, after.Generation)
	case !slices.Equal(memberKeys(before), memberKeys(after)):
		return fmt.Errorf("the members of generation %d change from %v to %v", after.Generation, memberKeys(before), memberKeys(after))
	case len(after.Members) > 0 && *before.Protocol != *after.Protocol:
		return fmt.Errorf("generation %d changes its protocol from %s to %s", after.Generation, *before.Protocol, *after.Protocol)
	}
	return nil
}

// memberKeys lists static members by instance id and the others by member id.
func memberKeys(g *kmsg.GroupMetadataValue) (list []string) {
	for _, m := range g.Members {
		list = append(list, *cmp.Or(m.InstanceID, &m.MemberID))
	}
	slices.Sort(list)
	return list
}

func checkEpochs(before, after Group) error {
	if after.TargetEpoch > after.Epoch || after.TargetEpoch < before.TargetEpoch {
		return fmt.Errorf("its assignment epoch goes from %d to %d, which is backwards or above the group epoch %d",
			before.TargetEpoch, after.TargetEpoch, after.Epoch)
	}
	bumped := !before.Consumer || after.Epoch > before.Epoch
	if after.Size() < before.Size() && !bumped {
		return fmt.Errorf("a member leaves, but the group epoch stays at %d", after.Epoch)
	}
	for _, id := range slices.Sorted(maps.Keys(after.Members)) {
		m := after.Members[id]
		was, stays := before.Members[id]
		switch {
		case m.Epoch > after.TargetEpoch:
			return fmt.Errorf("member %s has epoch %d, above the assignment epoch %d", id, m.Epoch, after.TargetEpoch)
		case !stays || m.Epoch == staticLeaveEpoch || replaces(before, after, m):
		case m.Epoch < was.Epoch:
			return fmt.Errorf("the epoch of member %s goes from %d back to %d", id, was.Epoch, m.Epoch)
		case m.Epoch > was.Epoch && was.Epoch > 0 && stillRevokes(after, was, m):
			return fmt.Errorf("member %s enters epoch %d before it has revoked its partitions", id, m.Epoch)
		case !slices.Equal(m.Topics, was.Topics) && !bumped:
			return fmt.Errorf("member %s changes its subscription, but the group epoch stays at %d", id, after.Epoch)
		case !slices.Equal(m.Target, was.Target) && after.TargetEpoch == before.TargetEpoch:
			return fmt.Errorf("the target assignment of member %s changes, but the assignment epoch stays at %d", id, after.TargetEpoch)
		}
	}
	return nil
}

// stillRevokes reports whether a member has yet to finish revoking partitions or tasks. The parameter "was" is
// its previous state, and m its new one. In a streams group each revocation has its own epoch, so only the
// tasks that were already in was.Revoking count.
func stillRevokes(g Group, was, m Member) bool {
	if g.IsStreams() && len(was.Revoking)+len(was.Replicas) > 0 {
		return slices.ContainsFunc(was.Revoking, func(task Assigned) bool { return slices.Contains(m.Revoking, task) })
	}
	return len(m.Revoking) > 0
}

// replaces reports whether m has taken over the instance id of a member that is gone.
func replaces(before, after Group, m Member) bool {
	for id, old := range before.Members { //order: any match gives the same result
		if _, stays := after.Members[id]; !stays && m.Instance != nil && old.Instance != nil && *m.Instance == *old.Instance {
			return true
		}
	}
	return false
}

// checkOwners checks that each partition that a member gains is in its target assignment, and is held by no
// other member.
func checkOwners(before, after Group) error {
	if !before.Consumer {
		return nil // The group was classic until now, so its leader computed these assignments, not the coordinator.
	}
	ids := slices.Sorted(maps.Keys(after.Members))
	for _, id := range ids {
		m := after.Members[id]
		was := before.Members[id]
		if replaces(before, after, m) {
			continue
		}
		for _, p := range m.Assigned {
			holds := func(other string) bool { return other != id && after.Members[other].Holds(p) }
			if was.Holds(p) {
				continue
			} else if i := slices.IndexFunc(ids, holds); i >= 0 {
				return fmt.Errorf("member %s gets partition %d of topic %x, which %s still holds", id, p.Index, p.Topic, ids[i])
			} else if !slices.Contains(m.Target, p) {
				return fmt.Errorf("member %s gets partition %d of topic %x, which is not in its target assignment", id, p.Index, p.Topic)
			}
		}
		for _, p := range m.Target {
			shares := func(other string) bool { return other != id && slices.Contains(after.Members[other].Target, p) }
			if !slices.Contains(was.Target, p) && slices.ContainsFunc(ids, shares) {
				return fmt.Errorf("partition %d of topic %x is in the target assignments of %s and of another member", p.Index, p.Topic, id)
			}
		}
	}
	return nil
}
