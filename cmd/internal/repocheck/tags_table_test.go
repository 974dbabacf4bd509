package repocheck

// privateTag is a tagged field that Seedlog adds to Kafka's messages or records.
type privateTag struct {
	number   uint32
	constant string   // the package's folder below node, and the name of the constant
	places   []string // the structures that carry it; each has its own range of numbers
	meaning  string
}

func at(places ...string) []string { return places }

func requests(apis ...string) []string  { return suffixed(apis, " request") }
func responses(apis ...string) []string { return suffixed(apis, " response") }
func both(apis ...string) []string      { return append(requests(apis...), responses(apis...)...) }

func suffixed(names []string, suffix string) (out []string) {
	for _, name := range names {
		out = append(out, name+suffix)
	}
	return out
}

var quorumAPIs = []string{"Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "Fetch", "UpdateRaftVoter"}

// privateTags lists every private tag, by number. A released number keeps its meaning in its places.
var privateTags = []privateTag{
	{10000, "partition.ChecksStartTag", at("Fetch response partition"), "The leader checks for divergence even at its log start"},
	{10000, "partition.HandOverTag", at("AlterPartition request partition"), "Asks for another leader"},
	{10000, "partition.DamageTag", at("DescribeLogDirs response partition"), "Damaged offsets, as pairs of `int64`: from and below"},
	{10000, "partition.FullTag", at("DescribeLogDirs response directory"), "The directory is full"},
	{10000, "internal/share/sharerpc.stampTag", at("InitializeShareGroupState request partition", "WriteShareGroupState request partition",
		"DeleteShareGroupState request partition", "ReadShareGroupState response partition"), "Orders initializations and deletions of share state"},
	{10000, "internal/share/sharestate.advancedTag", at("share state record"), "A leader has changed the state since its initialization"},
	{10001, "partition.RemoteTag", at("DescribeLogDirs response partition"), "The state of a tiered partition"},
	{10001, "partition.StoreTag", responses("DescribeLogDirs"), "A lasting error of the object store"},
	{10001, "internal/share/sharerpc.keepTag", at("InitializeShareGroupState request partition"), "Keeps state that exists"},
	{10001, "internal/share/sharestate.stampTag", at("share state record"), "The request that initialized the state"},
	{10002, "partition.ImpairmentTag", at("BrokerHeartbeat request", "DescribeLogDirs response"), "The broker's partial failures"},
	{10003, "meta.StreamsUsedTag", requests("BrokerHeartbeat"), "The broker has served a streams group"},
	{10004, "meta.StoreUsedTag", requests("BrokerHeartbeat"), "Whether the broker has used the object store"},
	{10010, "internal/rpc/logreport.historyTag", requests("BrokerHeartbeat"), "The leader epochs of the reported logs"},
	{10010, "internal/rpc/logreport.metadataEndTag", requests("BrokerRegistration"), "The end of the metadata log on the broker's disk"},
	{10020, "internal/rpc/txnrpc.attemptTag", at("WriteTxnMarkers request topic"), "Lets a leader refuse a delayed marker"},
	{10021, "internal/rpc/producersync.stateTag", at("ListOffsets request partition", "ListOffsets response partition"), "Copies producer state"},
	{10022, "internal/rpc/producersync.censusTag", at("ListOffsets request partition", "ListOffsets response partition"), "The producers that have not expired"},
	{10023, "internal/rpc/producersync.excerptTag", at("ListOffsets request partition", "ListOffsets response partition"), "The last batches of one producer"},
	{10024, "internal/rpc/txnrpc.openOnlyTag", requests("DescribeProducers"), "Lists only the producers with an open transaction"},
	{10030, "quorum.processTag", both(quorumAPIs...), "The sender's process and its committed metadata history"},
	{10031, "quorum.catchingUpTag", at("Fetch request", "Vote response"), "The voter is still catching up"},
	{10040, "health.OwnReport", at("Fetch request", "DescribeLogDirs response"), "The sender's health report"},
	{10041, "health.AllReports", responses("DescribeQuorum"), "The health reports of all nodes"},
	{10042, "health.SetAsideCommand", requests("DescribeCluster"), "Lists or removes set-aside data"},
	{10042, "health.SetAsideResult", responses("DescribeCluster"), "The set-aside data"},
	{10050, "internal/rpc/removal.tag", both("AlterPartition"), "Records a DeleteRecords or the expiry of tombstones"},
	{10050, "meta.removalsTag", at("NoOpRecord", "PartitionRecord"), "What was removed from a partition"},
	{10050, "meta.WritableMovesTag", both("ListPartitionReassignments"), "Whether partitions stay writable during a move"},
	{10051, "meta.uncleanEpochTag", at("PartitionRecord"), "The leader epoch of the last unclean election"},
	{10060, "txn.bumpedByTag", at("TransactionLogValue"), "The producer ID and epoch that asked for the last epoch bump"},
	{10070, "group.mirroredTag", at("OffsetCommitValue"), "The offset was copied from a mirror's source"},
	{10070, "mirror.RequestField", requests("DescribeCluster"), "A command of `seedlog mirror`"},
	{10070, "mirror.ResponseField", responses("DescribeCluster"), "The result of a mirror command"},
	{10071, "internal/mirroring/link.changesField", requests("AlterPartition"), "A broker's changes to mirrors"},
	{10071, "internal/mirroring/link.outcomeField", responses("AlterPartition"), "The outcome of changes to mirrors"},
	{10072, "internal/mirroring/manager.QueryField", requests("DescribeCluster"), "Asks another broker about its mirrors"},
	{10072, "internal/mirroring/manager.ReportField", responses("DescribeCluster"), "The state of a broker's mirrors"},
	{10080, "internal/rpc/backuprpc.tag", both("ListOffsets"), "The backup's messages between brokers"},
	{10081, "health.OwnBackup", responses("DescribeLogDirs"), "The state of the broker's backup"},
	{10085, "internal/rpc/backuprpc.layersTag", both("ListOffsets"), "The sender reads catalogs with layers"},
	{10086, "health.BackupCommand", requests("DescribeCluster"), "Waits for a backup"},
	{10086, "health.BackupResult", responses("DescribeCluster"), "The progress of that backup"},
	{10095, "internal/share/pause.tag", both("ReadShareGroupStateSummary"), "Pauses a member for a last delivery attempt"},
	{10100, "internal/rpc/identity.tag", both("ApiVersions"), "Which node and cluster a connection has reached"},
	{0x5eed, "controller.predecessorTag", requests("BrokerRegistration"), "The broker epoch that the registration replaces"},
	{0x5eed, "internal/rpc/logreport.tag", requests("BrokerHeartbeat"), "Where the logs of partitions without a leader end"},
	{0x5eed, "quorum.generationTag", responses(quorumAPIs...), "The generation of a recovered quorum, in a refusal"},
}
