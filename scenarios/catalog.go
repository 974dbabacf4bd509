package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/random"
	"seedlog/scenarios/random/absence"
	"seedlog/scenarios/random/copies"
	"seedlog/scenarios/random/losses"
	"seedlog/scenarios/random/maintenance"
	"seedlog/scenarios/random/mishap"
	"seedlog/scenarios/random/saturation"
	"seedlog/scenarios/script/groups"
	"seedlog/scenarios/script/protocol"
	"seedlog/scenarios/script/quorum"
	"seedlog/scenarios/script/replication"
	"seedlog/scenarios/script/storage"
	"seedlog/sim/models"
)

// The names of the random scenarios.
const (
	// Swarm runs a single broker.
	Swarm = harness.Swarm
	// Cluster runs three to seven nodes.
	Cluster = "cluster"
	// ClusterOfThree runs three nodes.
	ClusterOfThree = "cluster-of-three"
	// ClusterOfOne runs one node that is configured as a cluster.
	ClusterOfOne = "cluster-of-one"
	// Contract runs applications on a cluster, and checks what they see against the guarantees of
	// docs/durability.md. Every violation fails the run, whichever faults were injected.
	Contract = "contract"
	// Mistakes is like Contract, with operators' mistakes. A node must refuse to go on, or lose nothing.
	Mistakes = "mistakes"

	tieredSuffix = "-tiered"
)

var randomScenarios = slices.Concat([]harness.Scenario{
	{Name: Swarm, Doc: "random settings, workloads and faults on a single broker", Run: random.Single},
	{Name: Cluster, Doc: "random settings, workloads and faults on three to seven nodes", Run: random.Cluster},
	{Name: ClusterOfThree, Doc: "random settings, workloads and faults on three nodes", Run: random.ClusterOfThree},
	{Name: ClusterOfOne, Doc: "random settings, workloads and faults on a cluster of one node", Run: random.ClusterOfOne},
	{Name: Contract, Doc: "applications with realistic clients, under the faults that the contract covers", Run: random.Contract},
	{Name: Mistakes, Doc: "the applications of contract, while an operator edits files, clones nodes or forms a second quorum", Run: random.Mistakes},
	{Name: "maintenance", Doc: "applications without faults, while an operator restarts nodes and moves partitions", Run: maintenance.Run},
	{Name: "saturation", Doc: "producers keep links or disks saturated, during restarts, moves and some faults", Run: saturation.Run},
	{Name: "degraded", Doc: "a node is slow, distant or late, which must cost the producers little", Run: saturation.RunDegraded},
	{Name: "absence", Doc: "a replica is away while the others trim, compact, copy and recover their logs", Run: absence.Run},
	{Name: "losses", Doc: "an operator accepts losses of records, while readers keep their own offsets", Run: losses.Run},
	{Name: "copies", Doc: "replicas are copied to other brokers and log directories, under throttles and with interruptions", Run: copies.Run},
	{Name: "backup", Doc: "applications on a cluster whose continuous backup is restored at random times", Run: random.Backup},
	{Name: "mirror", Doc: "applications whose topics a second cluster mirrors and promotes", Run: random.Mirror},
	{Name: Swarm + tieredSuffix, Doc: "a single broker that always has tiered storage", Run: random.Tiered(random.Single)},
	{Name: Cluster + tieredSuffix, Doc: "a cluster that always has tiered storage", Run: random.Tiered(random.Cluster)},
	{Name: "mishaps", Doc: "nodes get empty directories, old copies, or copies of a running node's", Run: mishap.Random},
}, random.Profiles(), random.Churns(), modelScenarios())

// All lists the scenarios, the random ones first.
func All() []harness.Scenario {
	return slices.Concat(
		randomScenarios,
		storage.Scenarios,
		protocol.Scenarios,
		groups.Scenarios,
		replication.Scenarios,
		quorum.Scenarios,
		mishap.Scenarios,
	)
}

// IsRandom reports whether name is a random scenario. The empty name means [Swarm].
func IsRandom(name string) bool {
	return name == "" || slices.ContainsFunc(randomScenarios, func(s harness.Scenario) bool { return s.Name == name })
}

// Find returns the scenario with the given name. The empty name means [Swarm].
func Find(name string) (harness.Scenario, error) {
	var names []string
	for _, s := range All() {
		if s.Name == cmp.Or(name, Swarm) {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return harness.Scenario{}, fmt.Errorf("unknown scenario %q; the scenarios are %v", name, names)
}

// Execute runs one scenario under one seed.
func Execute(o harness.Options) (*harness.Result, error) {
	s, err := Find(o.Scenario)
	if err == nil {
		err = checkSchedule(o)
	}
	if err != nil {
		return nil, err
	}
	return harness.Execute(s, o, IsRandom(s.Name)), nil
}

const modelPrefix = "model-"

// IsModel reports whether the named scenario is a random test of one broker component (see package sim/model).
// Such a scenario has no nodes or faults, so it ignores the run options that control them, and depends only on
// the seed.
func IsModel(name string) bool { return strings.HasPrefix(name, modelPrefix) }

func modelScenarios() (list []harness.Scenario) {
	for _, m := range models.All() {
		list = append(list, harness.Scenario{Name: modelPrefix + m.Name, Doc: m.Doc, Run: func(r *harness.Run) {
			r.Description = "see the steps"
			if result := m.Execute(r.Options.Seed, r.World.Trace, r.Options.Transcript); result.Failure != "" {
				r.Failf(checker.MatchesModel, m.Name, "%s\n%s", result.Failure, result.Stack)
			}
		}})
	}
	return list
}
