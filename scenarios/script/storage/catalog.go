// Package storage holds the scripted scenarios for logs, recovery and log directories.
package storage

import "seedlog/scenarios/harness"

// Scenarios lists the suite.
var Scenarios = []harness.Scenario{
	{Name: "reference-experiment", Doc: "file sizes and fetches match those measured on Kafka 4.1.2", Run: referenceExperiment},
	{Name: "retention-by-time", Doc: "time retention keeps what Kafka keeps; exact retention keeps no expired record", Run: retentionByTime},
	{Name: "retention-defaults", Doc: "retention follows the default check interval, retention time and delete delay", Run: retentionDefaults},
	{Name: "cleaner-scheduling", Doc: "the cleaner is throttled, and one failing log does not stop it", Run: cleanerScheduling},
	{Name: "corruption-below-recovery-point", Doc: "damage below the recovery point truncates nothing and takes the only replica offline", Run: corruption},
	{Name: "self-repair", Doc: "replicas with damage at different offsets repair each other within a minute", Run: selfRepair},
	{Name: "diverged-damage", Doc: "a follower whose damage spans its divergence point keeps the committed records", Run: divergedDamage},
	{Name: "write-error", Doc: "KAFKA-10778: a failed write takes the directory offline at once; other directories keep working", Run: writeError},
	{Name: "disk-full", Doc: "a full disk refuses writes and still deletes topics", Run: diskFull},
	{Name: "metadata-directory-lost", Doc: "losing the metadata directory ends the process", Run: metadataLost},
	{Name: "recreated-topic", Doc: "KAFKA-14616: a topic that is created again shares nothing with the deleted one", Run: recreatedTopic},
	{Name: "stray-directories", Doc: "KAFKA-13127: live replicas are never marked as stray", Run: strays},
	{Name: "loading-logs", Doc: "a checkpoint that is written during startup keeps the entries of logs that are not loaded yet", Run: loadingLogs},
	{Name: "first-epoch", Doc: "KAFKA-10432: leader epoch 0 is recovered after an unclean restart, with and without its checkpoint file", Run: firstEpoch},
	{Name: "unfinished-truncation", Doc: "invariant I16: a crash during a full truncation leaves no damage", Run: unfinishedTruncation},
	{Name: "staged-at-the-end", Doc: "invariants I12, I17: batches wait for a shared write while their epoch ends or their node stops", Run: stagedAtTheEnd},
	{Name: "returning-directory", Doc: "KAFKA-14616: a deleted topic's folder returns on a disk that was offline", Run: returningDirectory},
	{Name: "long-index", Doc: "invariant I29: a lagging reader starts at its offset, also when the index is read from disk", Run: longIndex},
	{Name: "synced-tail", Doc: "a leader syncs records that wait for a sync, even without further writes", Run: syncedTail},
	{Name: "recreation", Doc: "invariant I32: topics are created and deleted during restarts, and deleted ones leave nothing behind", Run: recreation},
	{
		Name: "unseen-deletion",
		Doc:  "invariant I32: a topic deletion that a broker has not carried out survives its restart and the trimming of its metadata log",
		Run:  unseenDeletion,
	},
	{Name: "leftover-folder", Doc: "a folder that a move could not remove is not served while the new log directory is offline", Run: leftoverFolder},
	{Name: "full-broker", Doc: "KIP-112: a running broker without a writable log directory loses its leaderships", Run: fullBroker},
	{Name: "unreadable-directory", Doc: "a directory that cannot be read at the start is offline, and its broker serves the others", Run: unreadableDirectory},
	{Name: "failed-creation", Doc: "a partition whose log directory fails during its creation is created in another", Run: failedCreation},
	{Name: "absent-directory", Doc: "invariant I4: a log is not created again while its directory may return", Run: absentDirectory},
	{Name: "added-beside-lost", Doc: "KIP-858: a replica that is added to a broker with a failed log directory is created in another", Run: addedBesideLost},
	{
		Name: "without-directory",
		Doc:  "KIP-858, KIP-966: a broker that returns without a directory is not an eligible leader of its partitions",
		Run:  withoutDirectory,
	},
}
