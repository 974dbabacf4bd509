package controller

// This file handles the last member of an ISR while the ELR feature is disabled. [change.elect] has the overview.

import (
	"slices"

	"seedlog/node/meta"
)

// doubtLastMember returns the records that mark each replicated partition whose only ISR member is the given
// broker, unless intact(p) is true.
//
// Without the ELR feature, the last member of an ISR stays in it, even after an unclean stop. Kafka elects it
// again, and the other replicas then truncate whatever it has lost. Seedlog instead marks the partition as
// RECOVERING, and compares the logs. The member takes the place of the last known ELR.
//
// The metadata does not say which replicas were in sync before it, so the election needs the report of every
// replica, unless min.insync.replicas is 1. A controller that ignores the mark elects the member, as Kafka does.
func (s *State) doubtLastMember(broker int32, intact func(*meta.Partition) bool) (records []meta.Record) {
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			isLastMember := len(p.Replicas) > 1 && slices.Equal(p.ISR, []int32{broker})
			if isLastMember && p.LeaderRecoveryState == 0 && !intact(p) {
				r := meta.NewPartitionChange(t.ID, int32(id))
				r.LeaderRecoveryState = 1
				records = append(records, s.partitionRecord(r))
			}
		}
	}
	return records
}

// lastMemberInDoubt reports whether p has no leader, and its only ISR member may lack committed records.
func lastMemberInDoubt(p *meta.Partition) bool {
	return p.Leader < 0 && p.LeaderRecoveryState == 1 && len(p.ISR) == 1 && len(p.Replicas) > 1
}

// lastComplete returns the replicas that are known to have had all committed records until they stopped
// uncleanly, with the last leader first.
func lastComplete(p *meta.Partition) []int32 {
	if lastMemberInDoubt(p) {
		return p.ISR
	}
	return p.LastKnownELR
}
