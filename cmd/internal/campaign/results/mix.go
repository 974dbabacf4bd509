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
	{scenarios.Contract, 6, 230},
	{scenarios.Mistakes, 5, 190},

	// Planned work without faults.
	{"maintenance", 2.5, 360},

	// Sustained load.
	{"saturation", 4, 300},
	{"degraded", 2.5, 220},

	// Replicas that return to a log that has changed much.
	{"absence", 0.7, 190},

	// Forced elections, replaced disks and offline repairs, under readers that keep their offsets.
	{"losses", 1.5, 93},

	// Throttled and interrupted copies of replicas.
	{"copies", 0.8, 96},

	// The middle tier, in which a script changes leaders and ISRs in bursts.
	{"churn-replication", 6, 660},
	{"churn-transactions", 2, 560},
	{"churn-groups", 2, 750},
	{"churn-shares", 1.5, 830},
	{"churn-tiering", 1.5, 740},
	{"churn-backup", 3, 840},
	{"churn-mirror", 2.5, 980},

	// Model-based tests of the broker's state machines, which do no I/O.
	{"model-raft", 1.5, 13},
	{"model-partition", 1.2, 6},
	{"model-dir-move", 0.2, 3},
	{"model-controller", 2, 30},
	{"model-leadership", 0.3, 18},
	{"model-admin", 0.3, 21},
	{"model-txn", 0.7, 8},
	{"model-txn-hold", 0.1, 4},
	{"model-classic-group", 0.8, 5},
	{"model-consumer-group", 0.7, 18},
	{"model-streams-group", 0.5, 24},
	{"model-share-group", 0.4, 14},
	{"model-group-loss", 0.4, 18},
	{"model-offsets", 0.3, 12},
	{"model-share-delivery", 0.5, 5},
	{"model-share-state", 0.4, 5},
	{"model-tiering", 0.2, 8},
	{"model-backup", 1.5, 33},
	{"model-mirror", 0.2, 9},
	{"model-rates", 0.1, 4},
	{"model-producer-state", 0.6, 7},
	{"model-log", 4.8, 15},
	{"model-compaction", 1, 11},
	{"model-cleanup-policy", 0.1, 2},
	{"model-lost-files", 1.5, 10},
	{"model-aging", 0.4, 6},
	{"model-repairs", 0.5, 20},
	{"model-records", 0.3, 8},
	{"model-checkpoints", 0.1, 4},

	// Scenarios that each concentrate on one subsystem.
	{"dense-log", 1, 67},
	{"dense-disks", 1.4, 120},
	{"dense-cleanup", 0.8, 170},
	{"dense-requests", 0.9, 96},
	{"dense-admin", 0.8, 260},
	{"dense-policies", 0.2, 200},
	{"dense-transactions", 0.8, 200},
	{"dense-classic-groups", 0.8, 160},
	{"dense-groups", 0.8, 180},
	{"dense-shares", 0.5, 150},
	{"dense-replication", 1.8, 340},
	{"dense-repairs", 0.8, 420},
	{"dense-elections", 1.2, 300},
	{"dense-quorum", 2.2, 280},
	{"dense-moves", 1, 290},
	{"dense-tiering", 0.7, 220},

	// Failures and procedures that need a cluster without other faults, or a second cluster.
	{"drills", 1.5, 180},
	{"restores", 0.7, 210},
	{"backup", 7.5, 670},
	{"mirror", 3, 640},
	{"rollbacks", 0.7, 190},
	{"quorum-recoveries", 1.1, 460},
	{"mishaps", 1, 77},

	// Scenarios that combine many features.
	{scenarios.Cluster, 3.5, 1250},
	{scenarios.Swarm, 2, 290},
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
