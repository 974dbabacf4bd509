package checker

// Check identifies one of the checks that are applied to randomized simulation runs. Each check calls
// [Tally.Count] for the operations that it examines. A long campaign (many seeds, run by cmd/campaign) fails
// if any check examined none.
type Check uint8

// The checks. Each has a row in the table below.
const (
	Sends Check = iota
	Swaps
	Directories

	// Checks of acknowledgements and state transitions, applied at the moment when they happen.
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
	Placements

	// Checks of client histories, of files and of replicas.
	Polls
	Watermarks
	Removals
	Rejections
	TopicOrder
	OffsetOrder
	EpochEnds
	Sequences
	Snapshots
	RestoredLogs
	Recoveries
	DurableFiles
	Retention
	Expiries
	Views
	Transactions
	CommittedPolls
	TxnOffsets
	Tables
	TxnStates
	Generations
	Ownership
	GroupOffsets
	Sessions
	Commits
	Electable
	SyncedReplicas
	Leaderships
	MetadataCommits
	ModelWrites
	ModelReads
	OfflineDirs
	ModelGroups
	Authorization
	Authentication
	Quotas
	FetchSessions
	DamagedBytes
	ForeignFiles

	// Checks of the timeouts and intervals that the documentation promises.
	ResponseTimes
	GroupTimes
	TransactionTimes
	LogTimes
	ClusterTimes
	EarlyTimeouts

	// Checks of how the broker handles deliberately provoked edge cases.
	StaleRequests
	HangingTransactions
	OfflineRepairs
	ExtremeRecords
	IdlePeriods

	// Checks of tiered storage.
	Manifests
	Uploads
	Evictions
	RemoteStarts
	RemoteReads
	TierBorders
	StoreOutages
	SettledTiers
	Restores

	// Partial failures.
	Resumptions
	ElectionCounts
	QuorumRecoveries

	ShareState
	ShareLocks
	ShareDeliveries
	ShareRecords

	DelayedOperations

	Contract
	Rollbacks

	// The backup of records.
	RestoredRecords
	RestoredOffsets
	SettledBackups

	// Mirroring.
	MirroredRecords
	MirroredOffsets
	MirrorReads
	Promotions
	SourceRequests

	// Administration.
	AuditedChanges
	TopicPolicies

	// Lost wake-ups.
	SleepingTasks

	// Monitoring.
	Counters

	// Compaction, retention, tiering and the backup.
	BackgroundWork

	// Recoveries that lose records.
	NewOffsets

	// What responses say besides their acknowledgements.
	Refusals
	Answers

	// What a power loss would leave.
	PowerLosses

	numChecks
)

// Runs is a bit set of the kinds of randomized simulation runs.
type Runs uint8

// The kinds of random runs.
const (
	SingleRuns Runs = 1 << iota
	ClusterRuns
	AllRuns = SingleRuns | ClusterRuns
	// ContractRuns are checked using only what client applications observe. They are not part of AllRuns.
	ContractRuns Runs = 1 << 2
	// ProfileRuns end with a disaster recovery drill, such as a restore or a quorum recovery. They are not part of
	// AllRuns.
	ProfileRuns Runs = 1 << 3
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
	Placements:           {"placements", ClusterRuns, "new replicas and automatic moves"},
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
	Polls:                {"polls", AllRuns, "polled records"},
	Watermarks:           {"high-watermarks", AllRuns, "polls of a leader"},
	Removals:             {"record-deletions", AllRuns, "acknowledged DeleteRecords"},
	Rejections:           {"out-of-order-errors", AllRuns, "sends of idempotent producers"},
	TopicOrder:           {"topic-linearizability", AllRuns, "responses to topic requests"},
	OffsetOrder:          {"offset-linearizability", AllRuns, "responses to offset commits and fetches"},
	EpochEnds:            {"epoch-ends", SingleRuns, "OffsetForLeaderEpoch responses"},
	Sequences:            {"sequences", AllRuns, "stored batches of producers"},
	Snapshots:            {"producer-snapshots", AllRuns, "producers in snapshots"},
	RestoredLogs:         {"restored-state", AllRuns, "loaded or truncated logs"},
	Recoveries:           {"recoveries", AllRuns, "logs at startup"},
	DurableFiles:         {"durable-files", AllRuns, "checkpoints and sealed logs at startup or shutdown"},
	Retention:            {"retention", AllRuns, "changes of a log start offset"},
	Expiries:             {"tombstone-expiry", ClusterRuns, "expired tombstones and markers"},
	Views:                {"reader-views", ClusterRuns, "keys of compacted partitions"},
	Transactions:         {"transactions", AllRuns, "transactions with an acknowledged write"},
	CommittedPolls:       {"read-committed", AllRuns, "polls"},
	TxnOffsets:           {"transactional-offsets", AllRuns, "offsets read by transactions"},
	Tables:               {"transactional-tables", AllRuns, "keys"},
	TxnStates:            {"transaction-states", AllRuns, "stored transitions and final states"},
	Generations:          {"generations", AllRuns, "joins, assignments and commits of classic members"},
	Ownership:            {"ownership", AllRuns, "commits, epochs and assignments seen by members"},
	GroupOffsets:         {"group-offsets", AllRuns, "operations on one offset"},
	Sessions:             {"sessions", AllRuns, "heartbeats"},
	Commits:              {"commits", ClusterRuns, "advances of a high watermark"},
	Electable:            {"electable-replicas", ClusterRuns, "inspections of an ISR or ELR member"},
	SyncedReplicas:       {"synced-replicas", ClusterRuns, "ISR members at a synced commit"},
	Leaderships:          {"leaderships", ClusterRuns, "new leaders"},
	MetadataCommits:      {"metadata-commits", ClusterRuns, "commits, votes, voter changes and starts"},
	ModelWrites:          {"model-writes", AllRuns, "produce responses"},
	ModelReads:           {"model-reads", AllRuns, "views of a log"},
	OfflineDirs:          {"offline-directories", AllRuns, "directories that went offline"},
	ModelGroups:          {"model-groups", AllRuns, "group responses"},
	Authorization:        {"authorization", AllRuns, "requests of a restricted user"},
	Authentication:       {"authentication", AllRuns, "logins"},
	Quotas:               {"quotas", AllRuns, "metered responses"},
	FetchSessions:        {"fetch-sessions", AllRuns, "sessions at the end"},
	DamagedBytes:         {"damaged-bytes", AllRuns, "damaged ranges"},
	ForeignFiles:         {"foreign-files", AllRuns, "files"},

	ResponseTimes:       {"response-times", AllRuns, "waiting requests and idle connections"},
	GroupTimes:          {"group-times", AllRuns, "timers"},
	TransactionTimes:    {"transaction-times", AllRuns, "timers"},
	LogTimes:            {"log-times", AllRuns, "timers"},
	ClusterTimes:        {"cluster-times", ClusterRuns, "failovers and elections"},
	EarlyTimeouts:       {"early-timeouts", AllRuns, "timeouts"},
	StaleRequests:       {"stale-requests", AllRuns, "responses"},
	HangingTransactions: {"hanging-transactions", AllRuns, "aborts and batches"},
	OfflineRepairs:      {"offline-repair", AllRuns, "runs of the offline repair"},
	ExtremeRecords:      {"extreme-records", AllRuns, "batches read back"},
	IdlePeriods:         {"long-idle", AllRuns, "idle periods"},

	Manifests:    {"manifests", AllRuns, "written manifests"},
	Uploads:      {"uploads", AllRuns, "inspections of a committed remote segment"},
	Evictions:    {"evictions", AllRuns, "evicted segments"},
	RemoteStarts: {"remote-starts", ClusterRuns, "logs that restarted from the object store"},
	RemoteReads:  {"remote-reads", AllRuns, "responses for offsets that the broker has evicted"},
	TierBorders:  {"tier-borders", AllRuns, "lookups of the local log start and the last uploaded offset"},
	StoreOutages: {"store-outages", AllRuns, "writes and reads during an outage"},
	SettledTiers: {"settled-tiers", AllRuns, "inspections of a healed cluster"},
	Restores:     {"restores", ProfileRuns, "batches read from a restored node"},

	Rollbacks:       {"rollbacks", ProfileRuns, "batches kept while the disks and the object store disagree"},
	RestoredRecords: {"restored-records", ProfileRuns, "sent records, for each restore from the backup"},
	RestoredOffsets: {"restored-offsets", ProfileRuns, "group offsets, for each restore from the backup"},
	SettledBackups:  {"settled-backups", AllRuns, "inspections of a healed cluster"},

	MirroredRecords: {"mirrored-records", ProfileRuns, "records that a mirror has committed"},
	MirroredOffsets: {"mirrored-offsets", ProfileRuns, "copied group offsets"},
	MirrorReads:     {"mirror-reads", ProfileRuns, "records read from a mirror"},
	Promotions:      {"promotions", ProfileRuns, "promoted partitions"},
	SourceRequests:  {"source-requests", ProfileRuns, "requests to a mirror's source"},

	QuorumRecoveries: {"quorum-recoveries", ProfileRuns, "batches read and folders kept after a recovery of the quorum"},
	NewOffsets:       {"new-offsets", ProfileRuns, "records written while readers keep their own offsets"},

	ShareState: {"share-state", AllRuns, "responses, stored changes and prunings"},

	ShareLocks:      {"share-locks", AllRuns, "acquired ranges"},
	ShareDeliveries: {"share-deliveries", AllRuns, "acquired ranges and confirmed acknowledgements"},
	ShareRecords:    {"share-records", AllRuns, "records below a share group's start offset"},

	Resumptions:    {"resumptions", ProfileRuns, "partial failures"},
	ElectionCounts: {"election-counts", ProfileRuns, "partial failures"},

	DelayedOperations: {"delayed-operations", AllRuns, "waiting requests on an idle broker, for each partition"},
	SleepingTasks:     {"sleeping-tasks", AllRuns, "needless wake-ups on an idle node"},

	Counters: {"counters", AllRuns, "comparisons of a node's metrics with its traffic"},

	BackgroundWork: {"background-work", AllRuns, "rolls, compaction passes, checkpoints and uploads"},

	AuditedChanges: {"audited-changes", AllRuns, "administrative changes"},
	TopicPolicies:  {"topic-policies", ProfileRuns, "metadata batches under a topic policy"},

	Refusals: {"refusals", AllRuns, "error codes"},
	Answers:  {"answers", AllRuns, "roles, lists and lookups in responses"},

	PowerLosses: {"power-losses", AllRuns, "logs after an imagined power loss"},

	Contract: {"contract", ContractRuns, "operations of applications"},
}

// Checks lists all checks.
func Checks() (all []Check) {
	for c := range numChecks {
		all = append(all, c)
	}
	return all
}

func (c Check) String() string { return checks[c].name }

// Runs returns the kinds of runs in which c is expected to examine an operation at least occasionally.
func (c Check) Runs() Runs { return checks[c].runs }

// Unit describes what the check counts.
func (c Check) Unit() string { return checks[c].unit }
