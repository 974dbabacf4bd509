package checker

// Exemption identifies a reason why a check accepts what it would otherwise report. It excuses one
// key, offset range or time window. The widest is [StoppedMonitor], whose window can be the rest of a cluster's run, for all
// checks of its monitor. Each use calls [Tally.Excuse].
type Exemption uint8

// The exemptions. Each has a row in the table below.
const (
	ExpiredProducer Exemption = iota
	EmptiedByRepair
	DeletedBeforeCopied
	DeposedController
	LoadingCoordinator
	LostRecords
	LossWindow
	LeaderOnlyAck
	DroppedWrites
	MissingIndexes
	CompactedBatch
	NewLeaderLag
	ReplacedLeader
	PendingChange
	CrashedReplica
	OfflineReplica
	UncleanElection
	TooManyCrashes
	LostFolder
	HangingTransaction
	RestartedGroup
	UncertainSession
	ReadOnlyDisk
	ForgottenFence
	RepairedGap
	FencedMarker
	DeletedTopic
	DisturbedTimer
	EmptyFolder
	CutCompactedLog
	PrunedSnapshot
	DeposedShareLeader
	PendingDownload
	LostShareState
	WatermarkInGap
	CompactedProducer
	ForcedElection
	RetainedLocalSegment
	GatheringSync
	RestoredMarker
	ShortLagLimit
	MissedSharePause
	ReplacedCoordinator
	FutureDeletion
	ExpiredDeletion
	UnrecognizedRetry
	StoppedMonitor
	RestoreOutage
	DamagedBackup
	AbandonedRequest
	StandbyGroupAhead
	RestartDuringCordon
	DowngradedCordon
	ExpiredTransactionalID
	EmptiedLog
	MissedTombstone
	StoppedBackup
	ShortenedPause
	CompactedEpochStart
	SecondQuorum
	UncreatedLog

	numExemptions
)

// Extent says how much one use of an exemption excuses, such as one key or one time window.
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
	EmptiedByRepair: {"emptied-by-repair", OneRange, Swaps, "B39-markers-compacted-by-key",
		"A repair writes an empty batch for an aborted one that compaction had dropped and the other replica still has."},
	DeletedBeforeCopied: {"deleted-before-copied", OneRange, ProduceAcks, "timeout-acknowledges",
		"A replica that joins the ISR need not have records below the log start, whose acknowledgement may still be on its way."},
	DeposedController: {"deposed-controller", TimeWindow, ControllerResponses, "needless-change-not-awaited",
		"Until it learns of its successor, a controller answers requests that change nothing from its last committed metadata."},
	LoadingCoordinator: {"loading-coordinator", TimeWindow, GroupResponses, "heartbeat-generation-unchecked",
		"As in Kafka, a group coordinator accepts every Heartbeat while it loads."},
	LostRecords: {"lost-records", OneRange, Sends, "timeout-acknowledges",
		"A permitted loss ended the log at an offset. Records from there on that were written before it may be gone."},
	LossWindow: {"loss-window", TimeWindow, Transactions, "B54-timeout-keeps-the-epoch",
		"A coordinator or a transaction acted on records that a permitted loss then removed from one partition."},
	LeaderOnlyAck: {"leader-only-ack", OneRange, Sends, "B1-truncate-to-own-high-watermark",
		"A record acknowledged with acks=1 may be lost when the leader changes."},
	DroppedWrites: {"dropped-writes", OneKey, DurableFiles, "sealed-indexes-unsynced",
		"A failed fsync dropped writes to this file or folder, or a fault changed its bytes."},
	MissingIndexes: {"missing-indexes", TimeWindow, DurableFiles, "sealed-indexes-unsynced",
		"A fault or an offline repair removed or replaced an index of this segment, and the log has not been loaded since."},
	GatheringSync: {"gathering-sync", TimeWindow, DelayedOperations, "sync-wakes-nobody",
		"While a partition's sync task waits up to 5 ms for more appends, a sync by another task completes none of its requests."},
	CompactedBatch: {"compacted-batch", OneKey, Snapshots, "snapshot-lacks-epoch",
		"A follower may have copied the log after compaction changed this producer's last batch."},
	NewLeaderLag: {"new-leader-lag", TimeWindow, ModelReads, "offsets-before-epoch-start",
		"A new leader's high watermark and log start may trail those of the previous one, which may also still answer."},
	ReplacedLeader: {"replaced-leader", TimeWindow, Watermarks, "offsets-before-epoch-start",
		"A replica that has not learned of a permitted loss continues with the old log."},
	PendingChange: {"pending-change", TimeWindow, Electable, "accepted-isr-alone",
		"The metadata of this partition is changing. Its replicas are compared afterwards."},
	CrashedReplica: {"crashed-replica", TimeWindow, Electable, "accepted-isr-alone",
		"A crash may have taken records from this replica, and it has not rejoined the ISR."},
	OfflineReplica: {"offline-replica", TimeWindow, Electable, "accepted-isr-alone",
		"The replica's directory has failed, and its broker has not been restarted."},
	UncleanElection: {"unclean-election", OneRange, Leaderships, "B1-truncate-to-own-high-watermark",
		"The topic allows a leader from outside the ISR, which lacks the end of the committed log."},
	TooManyCrashes: {"too-many-crashes", OneRange, Leaderships, "B18-every-restart-is-clean",
		"As many replicas as min.insync.replicas lost the end of the committed log in crashes."},
	LostFolder: {"lost-folder", OneKey, Leaderships, "replaced-disk-elected",
		"A broker cannot tell that an out-of-sync replica without an assigned directory lost its folder or its disk, so an unclean election may choose it."},
	HangingTransaction: {"hanging-transaction", OneKey, CommittedPolls, "B56-delayed-fetch-without-aborted-list",
		"A permitted loss took the marker or the state of an open transaction, which then blocks this partition or offset."},
	RestartedGroup: {"restarted-group", TimeWindow, Generations, "generation-not-bumped",
		"A group that became empty or lost records may use a generation again."},
	UncertainSession: {"uncertain-session", TimeWindow, ModelGroups, "heartbeat-generation-unchecked",
		"A member's session may have expired, or the coordinator was reloaded, so the model cannot predict this response."},
	ReadOnlyDisk: {"read-only-disk", TimeWindow, OfflineDirs, "inode-ballast-kept",
		"A process that has found its disk read-only may have been unable to release ballast."},
	ForgottenFence: {"forgotten-fence", OneKey, StaleRequests, "other-producer-id-accepted",
		"A node accepts an old epoch if it reloads, truncates or expires the newer one while the request is on its way."},
	RepairedGap: {"repaired-gap", OneRange, DurableFiles, "epoch-starts-one-early",
		"A repair restores no records that were deleted or compacted away. It ends their gap with an empty batch that no leader appended."},
	FencedMarker: {"fenced-marker", OneKey, Markers, "marker-not-retried",
		"The coordinator lacks a producer epoch, after a permitted loss or because an operator's marker brought it in. A partition that has this epoch refuses the marker, and the transaction completes without it."},
	DeletedTopic: {"deleted-topic", OneKey, Markers, "marker-not-retried",
		"A topic of this name was deleted, which removes its offsets and its objects, and leaves no partition for a marker."},
	DisturbedTimer: {"disturbed-timer", TimeWindow, TransactionTimes, "B60-prepared-not-finished-on-load",
		"The timer ended while a fault delayed the nodes, or while a partition that it writes to could not commit."},
	PendingDownload: {"pending-download", OneRange, RemoteReads, "download-wakes-no-fetch",
		"A response has no records for an offset that the broker has evicted while it downloads them, or while the object store is down."},
	WatermarkInGap: {"watermark-in-gap", OneRange, Polls, "fetch-session-omits-data",
		"A restarted broker's high watermark may lie in a range that compaction has emptied. It returns no records there until that advances."},
	EmptyFolder: {"empty-folder", OneKey, Directories, "deleted-topic-keeps-directory",
		"A fault ended the creation of this log before its first file. The broker cannot tell that the empty folder is its own, and leaves it."},
	CutCompactedLog: {"cut-compacted-log", OneKey, GroupResponses, "B63-coordinator-answers-before-commit",
		"A permitted loss took the newer records of this group or transactional id, after compaction had removed the older ones."},
	DeposedShareLeader: {"deposed-share-leader", OneRange, ShareDeliveries, "share-reload-forgets-acceptances",
		"A leader delivered these offsets after a later leader had begun to deliver. Acquisitions are not stored, so no fence stops them."},
	MissedSharePause: {"missed-share-pause", TimeWindow, ShareLocks, "share-pause-only-local",
		"Two brokers delivered to one member while a broker was fenced, unreachable or restarting. A last attempt does not wait for such a broker."},
	LostShareState: {"lost-share-state", TimeWindow, ShareDeliveries, "share-failed-write-confirms",
		"A permitted loss took a write of this share-partition's log, or of its group's, from the time in which the request needed it."},
	CompactedProducer: {"compacted-producer", OneKey, Sequences, "producers-not-replayed",
		"A permitted loss took this producer's newer batches, after compaction had removed the last one that it left. If its timestamps can expire, any later removed record counts too."},
	ForcedElection: {"forced-election", OneKey, Leaderships, "replaced-disk-elected",
		"An operator asked for an unclean election of this partition. As in Kafka, it takes a replica with a new disk if no other is active."},
	RetainedLocalSegment: {"retained-local-segment", OneRange, SettledTiers, "remote-retention-ignores-size",
		"This remote segment is a part of a longer local segment of the leader, which retention keeps whole."},
	PrunedSnapshot: {"pruned-snapshot", OneKey, ShareState, "share-log-pruned-too-far",
		"A permitted loss took the newer snapshot of this share-partition, after pruning had removed the older one."},
	RestoredMarker: {"restored-marker", OneKey, Markers, "marker-has-previous-epoch",
		"Before it leads, a replica restores a marker from the remote log. That has the outcome, but not whether the coordinator bumped the producer epoch."},
	ReplacedCoordinator: {"replaced-coordinator", TimeWindow, Generations, "generation-not-persisted",
		"Until it learns of its successor, a group coordinator repeats its last generation and offsets. It can commit nothing."},
	UnrecognizedRetry: {"unrecognized-retry", OneKey, Contract, "gap-reported-at-once",
		"This batch may have left both the leader's producer state and its local log. As in Kafka, its retry is out of order, and the producer stops."},
	SecondQuorum: {"second-quorum", OneKey, Contract, "old-folder-stays-eligible",
		"Two empty voters have formed another quorum. The operator discards its producer IDs and offsets, so the client sends this request again."},
	FutureDeletion: {"future-deletion", OneRange, SettledTiers, "failed-uploads-stay",
		"A node whose clock was ahead recorded the deletion of these remote segments or of their topic. They stay until every clock has reached that time."},
	ExpiredDeletion: {"expired-deletion", OneRange, RestoredRecords, "restore-drops-batch-after-gap",
		"The cluster may have removed the objects of deleted records before this restore read them. The report may list them."},
	StoppedMonitor: {"stopped-monitor", TimeWindow, Electable, "accepted-isr-alone",
		"The monitor would blame a node for a disk that the scenario replaces or damages, so it ends then."},
	RestoreOutage: {"restore-outage", TimeWindow, RestoredRecords, "restore-outage-drops-records",
		"The object store denied this restore's first request, or failed for longer than a restore waits. The next attempt must succeed."},
	DamagedBackup: {"damaged-backup", OneRange, RestoredRecords, "restore-drops-batch-after-gap",
		"A fault damaged the bucket, or the cluster removed objects or markers that a rehearsal needs. The restore may lack the offsets that it lists."},
	AbandonedRequest: {"abandoned-request", OneKey, MirroredOffsets, "undeleted-topic-takes-old-commits",
		"A request whose outcome its client does not know may take effect after a promotion, or in a new topic of the same name."},
	StandbyGroupAhead: {"standby-group-ahead", OneKey, MirroredOffsets, "mirror-offsets-pass-outputs",
		"This group has also run on the standby, or the source has moved its offset back. The standby may keep the higher offset if a promotion says so."},
	RestartDuringCordon: {"restart-during-cordon", OneKey, Placements, "cordoned-directory-chosen",
		"The broker has restarted since this replica was requested. Its other directories may have been offline then, or an operator may have moved the folder."},
	DowngradedCordon: {"downgraded-cordon", OneKey, MetadataCommits, "B26-snapshot-lacks-registrations",
		"After an unsafe downgrade of metadata.version, a snapshot may lack the cordoned directories. The rest of the snapshot is compared."},
	ExpiredTransactionalID: {"expired-transactional-id", OneKey, TxnStates, "repeated-commit-ignores-the-outcome",
		"This idle ID may have expired after DescribeTransactions returned it. Its state and a tombstone must be in the log, unless that is compacted."},
	EmptiedLog: {"emptied-log", OneRange, Electable, "accepted-isr-alone",
		"All committed records are deleted, and this replica is about to restart its log after them. Until then, its files end too early."},
	MissedTombstone: {"missed-tombstone", OneKey, RestoredLogs, "confirmed-log-forgets-producers",
		"This follower may have missed a tombstone that has expired. It must copy the whole log again, even if its own log matches the leader's."},
	StoppedBackup: {"stopped-backup", OneRange, Restores, "restore-returns-deleted-segments",
		"A backup that was turned off keeps the records that the cluster has deleted since, and a restore returns them."},
	ShortenedPause: {"shortened-pause", TimeWindow, MirroredOffsets, "promotion-lets-unread-input-expire",
		"A disk was short of space, which ends the pause of cleanup after a promotion. Retention may then remove unread records."},
	CompactedEpochStart: {"compacted-epoch-start", OneRange, EpochEnds, "epoch-end-exclusive",
		"Compaction has dropped the first batches after a deletion. Rebuilt leader epochs begin after those batches, so an older epoch ends there."},
	UncreatedLog: {"uncreated-log", OneKey, NewOffsets, "crash-leaves-gap",
		"The last in-sync replica has crashed before it created its log. The controller cannot tell that from a deleted folder, and leaves a gap."},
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
