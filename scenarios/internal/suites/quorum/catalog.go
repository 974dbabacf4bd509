// Package quorum holds the scripted scenarios for the metadata quorum.
package quorum

import "seedlog/scenarios/internal/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "forwarded-once", Doc: "decision 0015: what a broker passes on is done once, whenever its bytes arrive", Run: forwardedOnce},
	{Name: "isolated-controller", Doc: "KAFKA-15489: a leader of the quorum without a majority resigns, and brokers find the new one", Run: isolatedController},
	{Name: "restarted-controller", Doc: "KAFKA-10527, invariant I9: a leader of the quorum that restarts leads nothing by what it was", Run: restartedController},
	{Name: "fast-failover", Doc: "a killed broker or controller is replaced before its timeout; a silent one is not", Run: fastFailover},
	{Name: "flaky-link", Doc: "a link that keeps resetting and refusing connections causes no election storm", Run: flakyLink},
	{Name: "joining-voter", Doc: "KIP-853: who has not caught up with the log becomes no voter", Run: joiningVoter},
	{Name: "slow-voter", Doc: "KIP-836: DescribeQuorum tells who of the quorum is behind, and since when", Run: slowVoter},
	{Name: "snapshot-voters", Doc: "KIP-853, KIP-630: a snapshot says who votes", Run: snapshotVoters},
	{Name: "moved-voters", Doc: "KIP-853: voters that come back at other addresses find each other without the leader", Run: movedVoters},
	{Name: "needed-by-its-removal", Doc: "KIP-853: a voter whose removal it alone has in its log leads until that is committed", Run: neededByItsRemoval},
	{Name: "voter-changes", Doc: "KIP-853, invariant I35: voters change one at a time, and after a commit in the leader's own epoch", Run: voterChanges},
	{Name: "raised-version", Doc: "KIP-853, invariant I35: kraft.version is raised while the cluster works, and configured voters can be changed then", Run: raisedVersion},
	{Name: "refused-level", Doc: "KIP-853, KIP-966: no leader is waited for to read an update of levels that the quorum refused", Run: refusedLevel},
	{Name: "mixed-levels", Doc: "KIP-584, KIP-778: a cluster of several builds finalizes what all of them serve", Run: mixedLevels},
	{Name: "minority-controller", Doc: "KAFKA-15489: a leader of the quorum that hears of one voter in five resigns", Run: minorityController},
	{Name: "waiting-forward", Doc: "invariant I30: who waits for a connection to the controller goes to the one of then", Run: waitingForward},
	{Name: "another-directory", Doc: "KIP-853, invariant I35: a voter that comes back with another directory has no vote", Run: anotherDirectory},
	{Name: "deaf-voter", Doc: "KIP-996: who hears the leader is not for another", Run: deafVoter},
	{Name: "installing-voter", Doc: "KIP-630: a leader of the quorum hears of a voter that fetches a snapshot", Run: installingVoter},
}
