// Package groups holds the scripted scenarios for consumer groups and committed offsets.
package groups

import "seedlog/scenarios/harness"

// Scenarios lists this package's scenarios.
var Scenarios = []harness.Scenario{
	{Name: "living-member", Doc: "heartbeats and commits keep a member alive; a broker restart gives it one more session", Run: livingMember},
	{Name: "rebalances", Doc: "joins and leaves start a rebalance, and no live member blocks it", Run: rebalances},
	{
		Name: "static-member",
		Doc:  "KIP-345: a restarted static member keeps its assignment without a rebalance, and its old instance is fenced",
		Run:  staticMember,
	},
	{
		Name: "offsets-retention",
		Doc:  "KIP-211: offsets expire one retention period after their group ends, and are deleted with their topic",
		Run:  offsetsRetention,
	},
	{Name: "abandoned-sync", Doc: "invariant I30: a pending SyncGroup is answered when the group's leader leaves", Run: abandonedSync},
	{Name: "uncommitted-offset", Doc: "invariant I27: a new coordinator returns no offset that is not yet committed in its log", Run: uncommittedOffset},
	{
		Name: "recreated-offsets",
		Doc:  "invariant I32: a coordinator drops its state when __consumer_offsets is deleted and created again",
		Run:  recreatedOffsets,
	},
	{Name: "counted-partitions", Doc: "invariant I27: a group keeps its partition when offsets.topic.num.partitions changes", Run: countedPartitions},
	{Name: "deleted-while-loading", Doc: "invariant I28: deleting a topic while the coordinator loads also deletes its offsets", Run: deletedWhileLoading},
	{Name: "overtaken-coordinator", Doc: "invariant I27: a coordinator does not write in a later leader epoch than its own", Run: overtakenCoordinator},
	{Name: "coordinators-disk", Doc: "invariant I30: queued requests are answered when the coordinator's disk fails", Run: coordinatorsDisk},
	{Name: "late-tombstone", Doc: "KIP-848, invariant I28: an offset that was committed for one topic id is not returned for another", Run: lateTombstone},
	{Name: "long-texts", Doc: "invariants I27, I28, I30: very long strings in requests do not harm a coordinator", Run: longTexts},
	{Name: "committed-anew", Doc: "invariants I28, I32: deleting a topic keeps the offsets of a newer topic with the same name", Run: committedAnew},
	{Name: "rejoining-leader", Doc: "invariant I26: a group leader that rejoins starts a new generation", Run: rejoiningLeader},
	{
		Name: "changed-subscription",
		Doc:  "invariant I25: a changed subscription takes effect, and members that wait for the rebalance are not removed",
		Run:  changedSubscription,
	},
	{Name: "refused-generation", Doc: "invariant I27: a generation that cannot be written leaves its group unchanged", Run: refusedGeneration},
}
