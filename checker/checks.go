package checker

// Check identifies a check of random runs. Each calls [Tally.Count] for what it examines. A long
// campaign fails if one of them judged nothing.
type Check uint8

// The checks. Each has a row in the table below.
const (
	Sends Check = iota
	Swaps
	Directories

	numChecks
)

// Runs is a set of kinds of random runs.
type Runs uint8

// The kinds of random runs.
const (
	SingleRuns Runs = 1 << iota
	ClusterRuns
	AllRuns = SingleRuns | ClusterRuns
)

var checks = [numChecks]struct {
	name string
	runs Runs
	unit string
}{
	Sends:       {"sends", AllRuns, "acknowledged records"},
	Swaps:       {"compaction", AllRuns, "segment swaps"},
	Directories: {"directories", AllRuns, "partitions"},
}

// Checks lists all checks.
func Checks() (all []Check) {
	for c := range numChecks {
		all = append(all, c)
	}
	return all
}

func (c Check) String() string { return checks[c].name }

// Runs returns the runs in which the check is expected to judge something now and then.
func (c Check) Runs() Runs { return checks[c].runs }

// Unit says what the check counts.
func (c Check) Unit() string { return checks[c].unit }
