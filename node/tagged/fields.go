package tagged

// The private fields of requests and responses. The comment after each number lists the structures that carry the
// field, where "A/B" stands for both A and B. A number is unique within each structure, and keeps its meaning there
// once it is released. Tests and docs/internals/protocol-tags.md use these comments.
const (
	// ChecksStart promises that the leader checks for divergence even at its log start. If a follower's log ends
	// exactly there, the leader reports a diverging epoch unless it can confirm the follower's last record, or needs
	// that follower's producer state.
	ChecksStart Flag = 10000 // Fetch response partition
	// HandOver asks for the election of another in-sync replica. The proposal itself changes nothing.
	HandOver Flag = 10000 // AlterPartition request partition
	// Damage lists damaged offsets, as pairs of int64: from and below.
	Damage Bytes = 10000 // DescribeLogDirs response partition
	// DirFull marks a directory that is too full to accept produce requests.
	DirFull Flag = 10000 // DescribeLogDirs response directory
	// ShareStamp orders initializations and deletions of share state. It holds a sharestate.Stamp.
	ShareStamp Bytes = 10000 // InitializeShareGroupState/WriteShareGroupState/DeleteShareGroupState request partition, ReadShareGroupState response partition
	// Remote holds the state of a tiered partition that the broker leads. See partition.Remote.
	Remote Bytes = 10001 // DescribeLogDirs response partition
	// StoreProblem holds the text of a lasting error of the object store.
	StoreProblem Bytes = 10001 // DescribeLogDirs response
	// KeepShareState asks to leave existing state unchanged.
	KeepShareState Flag = 10001 // InitializeShareGroupState request partition
	// Impairment holds the broker's partial failures, if it has any. See partition.Impairment.
	Impairment Bytes = 10002 // BrokerHeartbeat request, DescribeLogDirs response
	// StreamsUsed is sent only by Seedlog 0.10.0 and earlier, and is ignored.
	StreamsUsed Flag = 10003 // BrokerHeartbeat request
	// StoreUsed reports whether the broker has used the object store. It has one byte, which is 1 for true. The
	// broker sends it only if meta.Image.UsedStore says otherwise.
	StoreUsed Bytes = 10004 // BrokerHeartbeat request
	// HandOverReport says which planned leader changes the broker is ready for. See handover.Report.
	HandOverReport Bytes = 10005 // BrokerHeartbeat request
	// AwaitsLastLeaders says that the broker has just restarted cleanly or been out of touch, and so waits for its partitions' last leaders.
	AwaitsLastLeaders Flag = 10006 // BrokerHeartbeat request
	// UnfitReplicas lists the broker's full directories and damaged logs, if it has any. See handover.Unfit.
	UnfitReplicas Bytes = 10007 // BrokerHeartbeat request
	// MetLeaders is sent only by Seedlog 0.9.0, and is ignored.
	MetLeaders Flag = 10008 // BrokerHeartbeat request
	// LastLeaderWait says for how many milliseconds the broker still waits for its partitions' last leaders.
	LastLeaderWait JSON = 10009 // DescribeLogDirs response
	// LogHistories holds the leader epochs of the logs in LogReports. See package logreport.
	LogHistories Bytes = 10010 // BrokerHeartbeat request
	// MetadataEnd holds the int64 end offset of the metadata log that the broker found on its disk. The offset shows
	// the controller how recent the disk's contents are.
	MetadataEnd Bytes = 10010 // BrokerRegistration request
	// ShortenedLogs lists the logs in LogReports that an offline repair has shortened. See package logreport.
	ShortenedLogs Bytes = 10011 // BrokerHeartbeat request
	// MarkerAttempt lets a leader refuse a delayed marker. See txnrpc.attempt.
	MarkerAttempt Bytes = 10020 // WriteTxnMarkers request topic
	// ProducerState copies producer state between replicas. See package producersync, also for the next two fields.
	ProducerState Bytes = 10021 // ListOffsets request/response partition
	// ProducerList lists the producers that have not expired.
	ProducerList Bytes = 10022 // ListOffsets request/response partition
	// ProducerExcerpt copies the last batches of one producer.
	ProducerExcerpt Bytes = 10023 // ListOffsets request/response partition
	// OpenOnly asks for only the producers with an open transaction.
	OpenOnly Flag = 10024 // DescribeProducers request
	// QuorumProcess describes the sender's process and its committed metadata history. See quorum.processInfo. A
	// response has the field only if its request had it.
	QuorumProcess Bytes = 10030 // Vote/BeginQuorumEpoch/EndQuorumEpoch/Fetch/UpdateRaftVoter request/response
	// CatchingUp says that the voter is still catching up. See raft.Fetch.CatchingUp and raft.Reply.Provisional.
	CatchingUp Flag = 10031 // Fetch request, Vote response
	// Pipelining lets a follower keep several requests in flight. See package pipelining.
	Pipelining Bytes = 10032 // Fetch request/response
	// UnsettledOutage says that the controller may not yet have found every broker that stopped during an outage of the quorum.
	UnsettledOutage Flag = 10033 // Fetch response
	// OwnReport holds the sender's health report.
	OwnReport JSON = 10040 // Fetch request, DescribeLogDirs response
	// AllReports holds the health reports of all nodes.
	AllReports JSON = 10041 // DescribeQuorum response
	// SetAside lists or removes set-aside data.
	SetAside JSON = 10042 // DescribeCluster request/response
	// CleanupPauses lists or ends the pauses of cleanup.
	CleanupPauses JSON = 10043 // DescribeCluster request/response
	// Clients asks for a broker's connections, or lists them. See package clients.
	Clients JSON = 10044 // DescribeCluster request/response
	// AuthorizerSettings names a principal, or holds the node's settings of the authorizer for that principal. See acl.Settings.
	AuthorizerSettings JSON = 10047 // DescribeAcls/DescribeQuorum request/response
	// Removals records a DeleteRecords, the expiry of tombstones, a step of a pause of cleanup, an offset gap, or that a deleted
	// topic has left the object store. See package removal.
	Removals Bytes = 10050 // AlterPartition request/response
	// GapStarts holds the int64 first offset of each gap in Removals.
	GapStarts Bytes = 10051 // AlterPartition request
	// Losses holds what a command knows about the records that an unclean election gives up. See package offsetgap, also for the
	// next two fields.
	Losses Bytes = 10052 // ElectLeaders request topic
	// AsksGaps asks for LastGap with each latest offset.
	AsksGaps Flag = 10053 // ListOffsets request
	// LastGap holds the int64 start and end of the partition's last offset gap.
	LastGap Bytes = 10053 // ListOffsets response partition
	// WritableMoves asks whether partitions stay writable during a reassignment. The controller echoes it unless
	// meta.Image.MovesPauseWrites is true.
	WritableMoves Flag = 10050 // ListPartitionReassignments request/response
	// MirrorCommand holds a command of `seedlog mirror`, or its result.
	MirrorCommand JSON = 10070 // DescribeCluster request/response
	// MirrorChanges holds a broker's changes to mirrors, or their outcome.
	MirrorChanges JSON = 10071 // AlterPartition request/response
	// MirrorQuery asks another broker about its mirrors.
	MirrorQuery JSON = 10072 // DescribeCluster request/response
	// BackupMessage holds a message of the backup between brokers. See package node/backup/records.
	BackupMessage Bytes = 10080 // ListOffsets request/response
	// OwnBackup holds the state of the broker's backup.
	OwnBackup JSON = 10081 // DescribeLogDirs response
	// ReadsLayers says that the sender reads backup catalogs with layers. Seedlog 0.9.0 and 0.10.0 write none without it.
	ReadsLayers Flag = 10085 // ListOffsets request/response
	// AwaitBackup waits for a backup, and reports its progress.
	AwaitBackup JSON = 10086 // DescribeCluster request/response
	// SharePause pauses a member for a last delivery attempt. docs/formats/share-state.md has the encoding.
	SharePause Bytes = 10095 // ReadShareGroupStateSummary request/response
	// Identity asks which node and cluster a connection has reached. See package peer.
	Identity Bytes = 10100 // ApiVersions request/response
	// AtLeastDefaults asks to raise the partition count and the replication factor to the controller's defaults.
	AtLeastDefaults Flag = 10110 // CreateTopics request topic
	// BrokerFactor holds the int32 default.replication.factor in the file of the broker that forwards the request.
	BrokerFactor Bytes = 10111 // CreateTopics request topic
	// BrokerMinISR holds the int32 min.insync.replicas in the broker's file.
	BrokerMinISR Bytes = 10112 // BrokerRegistration request
	// Predecessor holds the int64 broker epoch that the registration replaces.
	Predecessor Bytes = 0x5eed // BrokerRegistration request
	// LogReports says where the logs of partitions without a leader end. See package logreport.
	LogReports Bytes = 0x5eed // BrokerHeartbeat request
	// QuorumGeneration holds the int32 generation of a recovered quorum, in a refusal.
	QuorumGeneration Bytes = 0x5eed // Vote/BeginQuorumEpoch/EndQuorumEpoch/Fetch/UpdateRaftVoter response
)

// The private fields of stored records, in the same notation.
const (
	// StoredAdvanced says that a leader has changed the share state since its initialization.
	StoredAdvanced Flag = 10000 // ShareSnapshot/ShareUpdate
	// StoredStamp identifies the request that initialized the share state. It holds a sharestate.Stamp.
	StoredStamp Bytes = 10001 // ShareSnapshot/ShareUpdate
	// StoredRemovals says what was removed from a partition. Software that does not know this field or the next
	// writes snapshots without it.
	StoredRemovals Bytes = 10050 // NoOpRecord/PartitionRecord
	// StoredUncleanEpoch holds the int32 leader epoch of the last unclean election.
	StoredUncleanEpoch Bytes = 10051 // PartitionRecord
	// StoredHandOver announces a planned leader change. See meta.HandOverNotice.
	StoredHandOver Bytes = 10052 // NoOpRecord
	// StoredTakeoverEpoch holds the int32 leader epoch in which an eligible replica last replaced the last leader.
	StoredTakeoverEpoch Bytes = 10053 // PartitionRecord
	// StoredBumpedBy holds the int64 producer ID and the int16 epoch that asked for the last epoch bump.
	StoredBumpedBy Bytes = 10060 // TransactionLogValue
	// StoredMirrored says that the offset was copied from a mirror's source.
	StoredMirrored Flag = 10070 // OffsetCommitValue
)
