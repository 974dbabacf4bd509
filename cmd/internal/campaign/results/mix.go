package results

import "seedlog/scenarios"

// This file divides the CPU time of a campaign (a run of the simulator over many seeds) among the random
// scenarios.

// Mix can be passed to a command in place of a scenario name, to select the whole mix. It is not a scenario
// itself.
const Mix = "mix"

// MixPart is one scenario of the mix.
type MixPart struct {
	Scenario string
	// Share is its part of the CPU time, relative to the others. The shares add up to about 100.
	Share float64
	// CostMs is the mean CPU time of a run, as the summary of a campaign prints it.
	CostMs float64
}

// The shares follow what each scenario has caught for its CPU time. "The mix" in docs/internals/campaigns.md has the method.
var mixParts = []MixPart{
	// The check of the durability contract.
	{scenarios.Contract, 6, 310},
	{scenarios.Mistakes, 5, 310},

	// Planned work without faults.
	{"maintenance", 2.5, 660},

	// Sustained load.
	{"saturation", 4, 340},
	{"degraded", 2.5, 340},

	// Replicas that return to a log that has changed much.
	{"absence", 0.7, 300},

	// Forced elections, replaced disks and offline repairs, under readers that keep their offsets.
	{"losses", 1.5, 150},

	// Throttled and interrupted copies of replicas.
	{"copies", 0.8, 150},

	// The middle tier, in which a script changes leaders and ISRs in bursts.
	{"churn-replication", 6, 600},
	{"churn-transactions", 2, 500},
	{"churn-groups", 2, 600},
	{"churn-shares", 1.5, 600},
	{"churn-tiering", 1.5, 600},
	{"churn-backup", 3, 800},
	{"churn-mirror", 2.5, 1000},

	// Model-based tests of the broker's state machines, which do no I/O.
	{"model-raft", 1.5, 24},
	{"model-partition", 1.2, 14},
	{"model-dir-move", 0.2, 6},
	{"model-controller", 2, 54},
	{"model-leadership", 0.3, 27},
	{"model-admin", 0.3, 40},
	{"model-txn", 0.7, 18},
	{"model-txn-hold", 0.1, 9},
	{"model-classic-group", 0.8, 11},
	{"model-consumer-group", 0.7, 30},
	{"model-streams-group", 0.5, 49},
	{"model-share-group", 0.4, 26},
	{"model-group-loss", 0.4, 37},
	{"model-offsets", 0.3, 26},
	{"model-share-delivery", 0.5, 11},
	{"model-share-state", 0.4, 11},
	{"model-tiering", 0.2, 18},
	{"model-backup", 1.5, 44},
	{"model-mirror", 0.2, 12},
	{"model-rates", 0.1, 11},
	{"model-producer-state", 0.6, 13},
	{"model-log", 4.8, 29},
	{"model-compaction", 1, 26},
	{"model-cleanup-policy", 0.1, 5},
	{"model-lost-files", 1.5, 21},
	{"model-aging", 0.4, 12},
	{"model-repairs", 0.5, 17},
	{"model-records", 0.3, 19},
	{"model-checkpoints", 0.1, 7},

	// Scenarios that each concentrate on one subsystem.
	{"dense-log", 1, 98},
	{"dense-disks", 1.4, 160},
	{"dense-cleanup", 0.8, 290},
	{"dense-requests", 0.9, 140},
	{"dense-admin", 0.8, 270},
	{"dense-policies", 0.2, 270},
	{"dense-transactions", 0.8, 310},
	{"dense-classic-groups", 0.8, 240},
	{"dense-groups", 0.8, 280},
	{"dense-shares", 0.5, 270},
	{"dense-replication", 1.8, 460},
	{"dense-repairs", 0.8, 530},
	{"dense-elections", 1.2, 430},
	{"dense-quorum", 2.2, 440},
	{"dense-moves", 1, 430},
	{"dense-tiering", 0.7, 280},

	// Failures and procedures that need a cluster without other faults, or a second cluster.
	{"drills", 1.5, 300},
	{"restores", 0.7, 300},
	{"backup", 7.5, 990},
	{"mirror", 3, 970},
	{"rollbacks", 0.7, 540},
	{"quorum-recoveries", 1.1, 670},
	{"mishaps", 1, 140},

	// Scenarios that combine many features.
	{scenarios.Cluster, 3.5, 1400},
	{scenarios.Swarm, 2, 380},
}

// ExpandMix returns all parts of the mix if name is [Mix], and otherwise one part that gives the named scenario
// all the time.
func ExpandMix(name string) []MixPart {
	if name == Mix {
		return mixParts
	}
	return []MixPart{{Scenario: name, Share: 100}}
}

// ResolveMix returns the scenario that the mix assigns to seed if name is [Mix]. Otherwise it returns name.
func ResolveMix(name string, seed uint64) string {
	if name != Mix {
		return name
	}
	total := 0.0
	for _, p := range mixParts {
		total += p.Share / p.CostMs
	}
	// Map the seed to [0, total) by Fibonacci hashing. The results spread evenly even over a short range of seeds,
	// or over every nth seed, which is what each machine gets when a campaign is split.
	at := float64(seed*0x9e3779b97f4a7c15) / (1 << 64) * total
	for _, p := range mixParts[1:] {
		at -= p.Share / p.CostMs
		if at < 0 {
			return p.Scenario
		}
	}
	return mixParts[0].Scenario
}
