package operator

import (
	"slices"
	"time"

	"seedlog/scenarios/harness"
)

// Procedure is one of the operational procedures that the manual in docs/ describes. The operator follows
// it while faults go on. It retries a failed step for a while, and then gives the procedure up.
type Procedure struct {
	Name string
	// Applies reports whether the procedure is possible with the run's nodes.
	Applies func(r *harness.Run) bool
	// Follow performs the procedure, and reports whether it completed.
	Follow func(o *Operator) bool
}

// Work follows the procedure again and again until the faults end.
func (o *Operator) Work(p Procedure) {
	for o.sleep(o.Run.Pace(o.Rand, 100*time.Millisecond, 4*time.Second)) {
		if p.Follow(o) {
			o.Run.CountFault(p.Name, true)
		}
	}
}

// isCluster reports whether the run has several nodes.
func isCluster(r *harness.Run) bool { return len(r.Servers) > 1 }

func hasSeveralDirs(r *harness.Run) bool { return len(r.Servers[0].Recovery.LogDirs) > 1 }

// All lists the general procedures, which any run can use if their Applies function allows it. The others need
// a particular workload, topic or broker, and have their own constructors, such as [RepairOffline] and
// [Decommission].
func All() []Procedure {
	return []Procedure{
		{"broker-replacement", func(r *harness.Run) bool { return len(r.BrokerNodes) > 3 }, (*Operator).replaceBroker},
		{"controller-replacement", func(r *harness.Run) bool {
			return isCluster(r) && r.Cluster.Voting != harness.ReplacedVoters
		}, (*Operator).replaceController},
		{"unclean-election", func(r *harness.Run) bool { return isCluster(r) && slices.ContainsFunc(r.Topics, isUnclean) }, (*Operator).electUncleanly},
		{"data-disk-replacement", func(r *harness.Run) bool { return isCluster(r) && hasSeveralDirs(r) }, (*Operator).replaceDataDisk},
		{"folder-move", hasSeveralDirs, (*Operator).moveFolder},
		{"abandoned-move", hasSeveralDirs, (*Operator).abandonMove},
	}
}
