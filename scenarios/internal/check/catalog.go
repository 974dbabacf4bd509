package check

import (
	"seedlog/scenarios/internal/disaster"
	"seedlog/scenarios/internal/harness"
)

// All returns new instances of the checks of every random run.
func All() []harness.Check {
	return []harness.Check{
		storedHistory{},
		directories{},
		commits{},
		cutRecords{},
		restoredState{},
		forgottenProducers{},
		resources{},
		new(groupSessions),
		promises{},
		restores{}, // last: these need a run that has passed
		new(disaster.Check),
	}
}
