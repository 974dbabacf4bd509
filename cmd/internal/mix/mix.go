// Package mix divides the CPU time of a campaign among the random scenarios.
package mix

import "seedlog/scenarios"

// Name selects the mix where a command takes a scenario. It is not a scenario itself.
const Name = "mix"

// Part is one scenario of the mix.
type Part struct {
	Scenario string
	// Share is its part of the CPU time, relative to the others. The shares add up to about 100.
	Share float64
	// CostMs is the mean CPU time of a run, as the summary of a campaign prints it.
	CostMs float64
}

var parts = []Part{
	// The contract.
	{scenarios.Contract, 20, 180},

	// Models of the pure cores.
	{"model-raft", 0.7, 14},
	{"model-partition", 0.25, 9},
	{"model-dir-move", 0.05, 3},
	{"model-controller", 0.9, 21},
	{"model-txn", 0.2, 12},
	{"model-classic-group", 0.35, 5},
	{"model-consumer-group", 0.25, 20},
	{"model-streams-group", 0.2, 16},
	{"model-share-group", 0.1, 14},
	{"model-group-loss", 0.1, 14},
	{"model-offsets", 0.05, 14},
	{"model-share-delivery", 0.15, 8},
	{"model-share-state", 0.1, 7},
	{"model-tiering", 0.05, 10},
	{"model-producer-state", 0.15, 20},
	{"model-log", 0.8, 26},
	{"model-compaction", 0.3, 14},
	{"model-lost-files", 0.3, 14},

	// Dense profiles, weighted by the size of their subsystems.
	{"dense-log", 4, 60},
	{"dense-disks", 3, 130},
	{"dense-cleanup", 2, 120},
	{"dense-requests", 3, 80},
	{"dense-admin", 3, 210},
	{"dense-transactions", 3, 140},
	{"dense-classic-groups", 4, 140},
	{"dense-groups", 3, 150},
	{"dense-shares", 2, 180},
	{"dense-replication", 6, 180},
	{"dense-elections", 5, 230},
	{"dense-quorum", 6, 210},
	{"dense-moves", 3, 190},
	{"dense-tiering", 3, 170},

	// Failures and procedures that need a calm cluster or a separate one.
	{"drills", 2, 120},
	{"restores", 0.5, 160},
	{"quorum-recoveries", 2, 320},
	{"mishaps", 1.5, 190},

	// Broad runs.
	{scenarios.Cluster, 15, 950},
	{scenarios.Swarm, 4, 230},
}

// Expand returns the parts of the mix for [Name]. Any other scenario has all the time to itself.
func Expand(name string) []Part {
	if name == Name {
		return parts
	}
	return []Part{{Scenario: name, Share: 100}}
}

// Resolve returns the scenario that the mix runs under a seed. It returns any other name unchanged.
func Resolve(name string, seed uint64) string {
	if name != Name {
		return name
	}
	total := 0.0
	for _, p := range parts {
		total += p.Share / p.CostMs
	}
	// Multiples of the golden ratio spread evenly, also over a short range of seeds or one shard's.
	at := float64(seed*0x9e3779b97f4a7c15) / (1 << 64) * total
	for _, p := range parts[1:] {
		if at -= p.Share / p.CostMs; at < 0 {
			return p.Scenario
		}
	}
	return parts[0].Scenario
}
