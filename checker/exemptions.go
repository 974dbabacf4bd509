package checker

// Exemption identifies a cause for which checks accept what they would otherwise report. It excuses one
// key, offset range or time window. The widest is [ChangedFiles], whose window can be the rest of a cluster's run, for all
// checks of its monitor. Each use calls [Tally.Excuse].
type Exemption uint8

// The exemptions. Each has a row in the table below.
const (
	ExpiredProducer Exemption = iota
	DeletedRecords
	LoadingCoordinator
	LostRecords
	LossWindow
	LeaderOnlyAck
	ChangedFiles
	CompactedBatch
	NewLeaderLag
	ReplacedLeader
	PendingChange
	CrashedReplica
	OfflineReplica
	UncleanElection
	RestartedGroup
	UncertainSession
	ReadOnlyDisk
	ForgottenFence
	RepairedGap
	DeletedTopic
	DisturbedTimer
	CutCompactedLog
	PendingDownload
	RetainedLocalSegment
	GatheringSync
	RestoredMarker
	ShortLagLimit
	MissedSharePause
	FutureDeletion
	UnrecognizedRetry
	RestoreOutage
	DamagedBackup
	AbandonedRequest
	StandbyGroupAhead
	RestartDuringCordon
	MissedTombstone
	StoppedBackup
	ShortenedPause
	SecondQuorum
	UncreatedLog

	numExemptions
)

// Extent says how much one use of an exemption excuses at most, such as one key or one time window.
type Extent string

// The possible values of [Extent].
const (
	OneKey     Extent = "key"
	OneRange   Extent = "offset range"
	TimeWindow Extent = "time window"
)

var exemptions = [numExemptions]struct {
	name   string
	extent Extent
	// The mutant field names a deliberate bug that must be caught despite the exemption. The check field is the
	// check whose invariant that bug violates. See [Exemption.Mutant].
	check  Check
	mutant string
	reason string
}{
	ExpiredProducer: {"expired-producer", OneKey, RestoredLogs, "producers-expire-early",
		"A log forgets a producer that was idle for producer.id.expiration.ms by the broker's clock, and then accepts any epoch and sequence from it."},
	DeletedRecords: {"deleted-records", OneRange, ProduceAcks, "timeout-acknowledges",
		"A replica in the ISR need not have the records below the log start. It may not have copied them, or be about to restart its log after them."},
	LoadingCoordinator: {"loading-coordinator", TimeWindow, GroupResponses, "heartbeat-generation-unchecked",
		"As in Kafka, a group coordinator accepts every Heartbeat while it loads."},
	LostRecords: {"lost-records", OneRange, Sends, "timeout-acknowledges",
		"A permitted loss ended the log at an offset. Records from there on that were written before it may be gone."},
	LossWindow: {"loss-window", TimeWindow, Transactions, "B54-timeout-keeps-the-epoch",
		"A coordinator, a transaction or a share-partition acted on records that a permitted loss then removed. A transaction can hang after that."},
	LeaderOnlyAck: {"leader-only-ack", OneRange, Sends, "B1-truncate-to-own-high-watermark",
		"A record acknowledged with acks=1 may be lost when the leader changes."},
	ChangedFiles: {"changed-files", TimeWindow, DurableFiles, "sealed-indexes-unsynced",
		"A fault or an operator has dropped, changed or removed what the node had written to these files. A monitor beside applications ends if that is a whole disk."},
	GatheringSync: {"gathering-sync", TimeWindow, DelayedOperations, "sync-wakes-nobody",
		"While a partition's sync task waits up to 5 ms for more appends, a sync by another task completes none of its requests."},
	CompactedBatch: {"compacted-batch", OneKey, Snapshots, "snapshot-lacks-epoch",
		"Compaction has dropped the batch that showed this producer's sequence, this leader epoch's start or this transactional ID's last state."},
	NewLeaderLag: {"new-leader-lag", TimeWindow, ModelReads, "offsets-before-epoch-start",
		"The high watermark and log start of a new or restarted leader may trail those of the previous one, which may also still answer."},
	ReplacedLeader: {"replaced-leader", TimeWindow, Watermarks, "offsets-before-epoch-start",
		"Until it learns of its successor, a leader, a coordinator or a controller answers from its last state. It can commit nothing."},
	PendingChange: {"pending-change", TimeWindow, Electable, "accepted-isr-alone",
		"The metadata of this partition is changing. Its replicas are compared afterwards."},
	CrashedReplica: {"crashed-replica", TimeWindow, Electable, "accepted-isr-alone",
		"A crash may have taken records from this replica, which has not rejoined the ISR. They are lost if min.insync.replicas replicas are in that state."},
	OfflineReplica: {"offline-replica", TimeWindow, Electable, "accepted-isr-alone",
		"The replica's directory has failed, and its broker has not been restarted."},
	UncleanElection: {"unclean-election", OneRange, Leaderships, "B1-truncate-to-own-high-watermark",
		"The topic or an operator allows a leader from outside the ISR. It may lack committed records, or even be empty if its broker cannot tell or no other is active."},
	RestartedGroup: {"restarted-group", TimeWindow, Generations, "generation-not-bumped",
		"A group that became empty or lost records may use a generation again."},
	UncertainSession: {"uncertain-session", TimeWindow, ModelGroups, "heartbeat-generation-unchecked",
		"A member's session may have expired, or the coordinator was reloaded, so the model cannot predict this response."},
	ReadOnlyDisk: {"read-only-disk", TimeWindow, OfflineDirs, "inode-ballast-kept",
		"A process that has found its disk read-only may have been unable to release ballast."},
	ForgottenFence: {"forgotten-fence", OneKey, StaleRequests, "other-producer-id-accepted",
		"A node accepts an old epoch if it reloads, truncates or expires the newer one while the request is on its way."},
	RepairedGap: {"repaired-gap", OneRange, DurableFiles, "epoch-starts-one-early",
		"A repair restores no records that were deleted or compacted away. In their place, it writes an empty batch that no leader appended."},
	DeletedTopic: {"deleted-topic", OneKey, Markers, "marker-not-retried",
		"A topic of this name was deleted, which removes its offsets and its objects, and leaves no partition for a marker."},
	DisturbedTimer: {"disturbed-timer", TimeWindow, TransactionTimes, "B60-prepared-not-finished-on-load",
		"The timer ended while a fault delayed the nodes, or while a partition that it writes to could not commit."},
	PendingDownload: {"pending-download", OneRange, RemoteReads, "download-wakes-no-fetch",
		"A response has no records for an offset that the broker has evicted while it downloads them, or while the object store is down."},
	CutCompactedLog: {"cut-compacted-log", OneKey, GroupResponses, "B63-coordinator-answers-before-commit",
		"A permitted loss took the newer records of this group, producer or share-partition, after compaction or pruning had removed the older ones."},
	MissedSharePause: {"missed-share-pause", TimeWindow, ShareLocks, "share-pause-only-local",
		"Two brokers delivered to one member while a broker was fenced, unreachable or restarting. A last attempt does not wait for such a broker."},
	RetainedLocalSegment: {"retained-local-segment", OneRange, SettledTiers, "remote-retention-ignores-size",
		"This remote segment is a part of a longer local segment of the leader, which retention keeps whole."},
	RestoredMarker: {"restored-marker", OneKey, Markers, "marker-has-previous-epoch",
		"Before it leads, a replica restores a marker from the remote log. That has the outcome, but not whether the coordinator bumped the producer epoch."},
	UnrecognizedRetry: {"unrecognized-retry", OneKey, Contract, "gap-reported-at-once",
		"This batch may have left both the leader's producer state and its local log. As in Kafka, its retry is out of order, and the producer stops."},
	SecondQuorum: {"second-quorum", OneKey, Contract, "old-folder-stays-eligible",
		"Two empty voters have formed another quorum. The operator discards its producer IDs and offsets, so the client sends this request again."},
	FutureDeletion: {"future-deletion", OneRange, SettledTiers, "failed-uploads-stay",
		"A node whose clock was ahead recorded the deletion of these remote segments or of their topic. They stay until every clock has reached that time."},
	RestoreOutage: {"restore-outage", TimeWindow, RestoredRecords, "restore-outage-drops-records",
		"The object store denied this restore's first request, or failed for longer than a restore waits. The next attempt must succeed."},
	DamagedBackup: {"damaged-backup", OneRange, RestoredRecords, "restore-drops-batch-after-gap",
		"A fault or the cluster's cleanup has removed or damaged objects that this restore needs. The restore may lack the offsets that it lists."},
	AbandonedRequest: {"abandoned-request", OneKey, MirroredOffsets, "undeleted-topic-takes-old-commits",
		"A request whose outcome its client does not know may take effect after a promotion, or in a new topic of the same name."},
	StandbyGroupAhead: {"standby-group-ahead", OneKey, MirroredOffsets, "mirror-offsets-pass-outputs",
		"This group has also run on the standby, or the source has moved its offset back. The standby may keep the higher offset if a promotion says so."},
	RestartDuringCordon: {"restart-during-cordon", OneKey, Placements, "cordoned-directory-chosen",
		"The broker has restarted since this replica was requested. Its other directories may have been offline then, or an operator may have moved the folder."},
	MissedTombstone: {"missed-tombstone", OneKey, RestoredLogs, "confirmed-log-forgets-producers",
		"This follower may have missed a tombstone that has expired. It must copy the whole log again, even if its own log matches the leader's."},
	StoppedBackup: {"stopped-backup", OneRange, Restores, "restore-returns-deleted-segments",
		"A backup that was turned off keeps the records that the cluster has deleted since, and a restore returns them."},
	ShortenedPause: {"shortened-pause", TimeWindow, MirroredOffsets, "promotion-lets-unread-input-expire",
		"A disk was short of space, which ends the pause of cleanup after a promotion. Retention may then remove unread records."},
	UncreatedLog: {"uncreated-log", OneKey, NewOffsets, "crash-leaves-gap",
		"A crash came before this log's first file. Nothing shows that the log never existed, so the broker keeps its empty folder, and the controller may leave a gap."},
	ShortLagLimit: {"short-lag-limit", TimeWindow, Resumptions, "stalled-disk-ignored",
		"replica.lag.time.max.ms ends before this broken link is detected, so the leader may leave no follower in the ISR to take over."},
}

// Exemptions lists all exemptions.
func Exemptions() (all []Exemption) {
	for e := range numExemptions {
		all = append(all, e)
	}
	return all
}

func (e Exemption) String() string { return exemptions[e].name }

// Extent returns how much a single use of e excuses.
func (e Exemption) Extent() Extent { return exemptions[e].extent }

// Reason describes why the excused behavior is correct.
func (e Exemption) Reason() string { return exemptions[e].reason }

// Mutant names a patch in testdata/mutants that injects a bug. The bug must be caught despite e, which shows
// that e is not too broad. The bug violates an invariant of check c, but another check of the same invariant
// may report it first.
func (e Exemption) Mutant() (name string, c Check) { return exemptions[e].mutant, exemptions[e].check }
