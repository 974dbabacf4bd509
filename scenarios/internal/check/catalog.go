package check

import "seedlog/scenarios/internal/harness"

// All returns new instances of the checks of every random run.
func All() []harness.Check {
	return []harness.Check{
		storedHistory{},
		directories{},
		commits{},
		restoredState{},
		forgottenProducers{},
		resources{},
		new(groupSessions),
		promises{},
		restores{}, // last: it needs a run that has passed
	}
}
