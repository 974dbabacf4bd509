package checker

// Check identifies a check of random runs. Each calls [Tally.Count] for what it examines. A long
// campaign fails if one of them judged nothing.
type Check uint8

// The checks. Each has a row in the table below.
const (
	Sends Check = iota
	Swaps
	Directories

	// Promises and transitions, checked when they are made.
	ProduceAcks
	Reads
	LogStarts
	Checkpoints
	ReplicaPositions
	Appends
	Roles
	ISRJoins
	Truncations
	Elections
	QuorumPositions
	ControllerResponses
	AdminResponses
	GroupResponses
	OffsetResponses
	GroupSteps
	TransactionResponses
	TransactionSteps
	Markers
	ProducerIDs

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

	ProduceAcks:          {"produce-acks", AllRuns, "acknowledged batches"},
	Reads:                {"reads", AllRuns, "partitions in responses"},
	LogStarts:            {"log-starts", AllRuns, "log start offsets"},
	Checkpoints:          {"checkpoints", AllRuns, "checkpoint entries"},
	ReplicaPositions:     {"replica-positions", ClusterRuns, "fetch offsets"},
	Appends:              {"appends", AllRuns, "written batches"},
	Roles:                {"roles", AllRuns, "role changes and ISR proposals"},
	ISRJoins:             {"isr-joins", ClusterRuns, "replicas that joined"},
	Truncations:          {"truncations", ClusterRuns, "truncations by followers"},
	Elections:            {"elections", AllRuns, "quorum messages and batches"},
	QuorumPositions:      {"quorum-positions", ClusterRuns, "metadata offsets"},
	ControllerResponses:  {"controller-responses", ClusterRuns, "responses to nodes"},
	AdminResponses:       {"admin-responses", AllRuns, "acknowledged changes"},
	GroupResponses:       {"group-responses", AllRuns, "responses"},
	OffsetResponses:      {"offset-responses", AllRuns, "responses"},
	GroupSteps:           {"group-steps", AllRuns, "stored changes"},
	TransactionResponses: {"transaction-responses", AllRuns, "responses"},
	TransactionSteps:     {"transaction-steps", AllRuns, "stored changes and batches"},
	Markers:              {"markers", AllRuns, "transaction markers"},
	ProducerIDs:          {"producer-ids", AllRuns, "issued ids"},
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
