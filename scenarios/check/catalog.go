package check

import (
	"seedlog/scenarios/harness"
	"seedlog/scenarios/random/disaster"
)

// All returns new instances of the checks that are applied to every random run.
func All() []harness.Check {
	return []harness.Check{
		storedHistory{},
		directories{},
		commits{},
		truncatedRecords{},
		restoredState{},
		forgottenProducers{},
		resources{},
		readiness{},
		addresses{},
		new(counters),
		new(groupSessions),
		new(promises),
		new(powerLosses),
		restores{}, // this check and those after it come last, because they run only if all others have passed
		new(disaster.Check),
		new(disaster.Rollback),
	}
}
