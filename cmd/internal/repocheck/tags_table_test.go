package repocheck

// releasedTags pins the number of each field in package tagged. Other releases and stored records depend on these
// numbers, so a line may be added here but never changed.
var releasedTags = map[string]uint32{
	"ChecksStart": 10000, "HandOver": 10000, "Damage": 10000, "DirFull": 10000, "ShareStamp": 10000,
	"Remote": 10001, "StoreProblem": 10001, "KeepShareState": 10001,
	"Impairment": 10002, "StreamsUsed": 10003, "StoreUsed": 10004, "HandOverReport": 10005, "LogHistories": 10010, "MetadataEnd": 10010,
	"JustRestarted": 10006, "UnfitReplicas": 10007,
	"MarkerAttempt": 10020, "ProducerState": 10021, "ProducerCensus": 10022, "ProducerExcerpt": 10023, "OpenOnly": 10024,
	"QuorumProcess": 10030, "CatchingUp": 10031, "Pipelining": 10032,
	"OwnReport": 10040, "AllReports": 10041, "SetAside": 10042, "CleanupPauses": 10043,
	"Removals": 10050, "WritableMoves": 10050, "MirrorCommand": 10070, "MirrorChanges": 10071, "MirrorQuery": 10072,
	"BackupMessage": 10080, "OwnBackup": 10081, "ReadsLayers": 10085, "AwaitBackup": 10086, "SharePause": 10095, "Identity": 10100,
	"AtLeastDefaults": 10110, "Predecessor": 0x5eed, "LogReports": 0x5eed, "QuorumGeneration": 0x5eed,

	"StoredAdvanced": 10000, "StoredStamp": 10001, "StoredRemovals": 10050, "StoredUncleanEpoch": 10051,
	"StoredHandOver": 10052, "StoredBumpedBy": 10060, "StoredMirrored": 10070,
}

// publicTags lists the only private tags that are also declared outside package tagged, each with its field. They
// are released API, and the command line cannot import package tagged.
var publicTags = map[string]string{
	"meta.StoreUsedTag": "StoreUsed", "meta.StreamsUsedTag": "StreamsUsed", "meta.WritableMovesTag": "WritableMoves",
	"partition.ChecksStartTag": "ChecksStart", "partition.DamageTag": "Damage", "partition.FullTag": "DirFull",
	"partition.HandOverTag": "HandOver", "partition.ImpairmentTag": "Impairment", "partition.RemoteTag": "Remote",
	"partition.StoreTag": "StoreProblem",
}
