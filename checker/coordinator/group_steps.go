package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// staticLeaveEpoch is the epoch of a static member that has left for a restart (KIP-848).
const staticLeaveEpoch = -2

// CheckGroupStep checks what one batch did to a group. It returns the violated invariant and the
// reason, or a nil error.
//
// It leaves out how members get and give up their partitions. The shard asserts after each step that none has two owners, and
// package groups checks what the members see.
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
	return "", nil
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
