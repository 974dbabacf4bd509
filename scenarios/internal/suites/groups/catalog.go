// Package groups holds the scripted scenarios for consumer groups and committed offsets.
package groups

import "seedlog/scenarios/internal/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "silent-member", Doc: "a member that says nothing for longer than its session is put out", Run: silentMember},
	{Name: "stale-member", Doc: "invariant I28: commits of old generations and strangers are refused", Run: staleMember},
	{Name: "living-member", Doc: "heartbeats and commits keep a member; a restarted broker gives it one session", Run: livingMember},
	{Name: "rebalances", Doc: "joining and leaving are told to the others, and nobody who lives holds a rebalance up", Run: rebalances},
	{Name: "static-member", Doc: "KIP-345: who restarts keeps place and share without a rebalance, its older self is fenced", Run: staticMember},
	{Name: "offsets-retention", Doc: "KIP-211: offsets stay while the group lives and a retention longer; with their topic they go", Run: offsetsRetention},
	{Name: "unassigned-member", Doc: "a generation without an assignment is not stable, and who asks for none is put out", Run: unassignedMember},
	{Name: "abandoned-sync", Doc: "invariant I30: who waits for its share hears that the group's leader has left", Run: abandonedSync},
	{Name: "uncommitted-offset", Doc: "invariant I27: a coordinator that took over tells nothing that is not committed", Run: uncommittedOffset},
	{Name: "recreated-offsets", Doc: "invariant I32: a coordinator knows nothing of a topic of offsets that is deleted and made again", Run: recreatedOffsets},
	{Name: "counted-partitions", Doc: "invariant I27: a group stays where it was when offsets.topic.num.partitions changes", Run: countedPartitions},
	{Name: "deleted-while-loading", Doc: "invariant I28: a topic that is deleted while the coordinator loads takes its offsets along", Run: deletedWhileLoading},
	{Name: "overtaken-coordinator", Doc: "invariant I27: a coordinator writes in no later epoch than its own", Run: overtakenCoordinator},
	{Name: "ended-coordinator", Doc: "invariant I30: who waits at a coordinator is answered when its epoch ends", Run: endedCoordinator},
	{Name: "coordinators-disk", Doc: "invariant I30: who is queued at a coordinator is answered when its disk fails", Run: coordinatorsDisk},
	{Name: "late-tombstone", Doc: "KIP-848, invariant I28: an offset that was committed by a topic's id is told to nobody who asks by another", Run: lateTombstone},
	{Name: "long-texts", Doc: "invariants I27, I28, I30: no string of a request is so long that it harms a coordinator", Run: longTexts},
	{Name: "committed-anew", Doc: "invariants I28, I32: a deleted topic takes no offset along that was committed for the next of its name", Run: committedAnew},
	{Name: "rejoining-leader", Doc: "invariant I26: the leader of a group that joins again gets the next generation", Run: rejoiningLeader},
	{Name: "changed-subscription", Doc: "invariant I25: a member that subscribes to something else is heard, and who waits for others stays a member", Run: changedSubscription},
	{Name: "refused-generation", Doc: "invariant I27: a generation that the log does not take leaves its group as it was", Run: refusedGeneration},
	{Name: "coordinator-durability", Doc: "KAFKA-10284: what the coordinator answered survives a power loss where topics are synced", Run: coordinatorDurability},
}
