// Package quorum holds the scripted scenarios for the metadata quorum.
package quorum

import "seedlog/scenarios/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "forwarded-once", Doc: "a forwarded request is applied once, however late or often it arrives", Run: forwardedOnce},
	{Name: "fast-failover", Doc: "a killed broker or controller is replaced before its timeout; a silent one is not", Run: fastFailover},
	{Name: "flaky-link", Doc: "a link that keeps resetting and refusing connections causes no election storm", Run: flakyLink},
	{Name: "joining-voter", Doc: "KIP-853: a controller that has not caught up cannot become a voter", Run: joiningVoter},
	{Name: "slow-voter", Doc: "KIP-836: DescribeQuorum reports which voter lags, and since when", Run: slowVoter},
	{Name: "slow-registration", Doc: "brokers register although each commit takes more than half a session timeout", Run: slowRegistration},
	{Name: "moved-voters", Doc: "KIP-853: voters that come back at other addresses find each other without the leader", Run: movedVoters},
	{Name: "voter-changes", Doc: "KIP-853, invariant I35: voters change one at a time, and after a commit in the leader's own epoch", Run: voterChanges},
	{Name: "raised-version", Doc: "KIP-853, invariant I35: kraft.version is raised on a running cluster, whose voters can then change", Run: raisedVersion},
	{
		Name: "refused-level",
		Doc:  "KIP-853, KIP-966: the controller does not wait for leaders to read a feature update that the quorum refused",
		Run:  refusedLevel,
	},
	{Name: "waiting-forward", Doc: "invariant I30: a request that waits for a controller connection goes to the current controller", Run: waitingForward},
	{Name: "another-directory", Doc: "KIP-853, invariant I35: a voter that returns with a different directory id cannot vote", Run: anotherDirectory},
	{Name: "deaf-voter", Doc: "KIP-996: a voter that hears from the leader rejects pre-votes", Run: deafVoter},
	{Name: "installing-voter", Doc: "KIP-630: the quorum leader counts a voter that fetches a snapshot as alive", Run: installingVoter},
}
