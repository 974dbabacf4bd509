package restorecmd

import (
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/store"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/config"
	"seedlog/node/restore"
)

// applicationAdvice returns the lines that warn of what running applications do in the steps after a restore.
func (f *flags) applicationAdvice(r *restore.Report) (lines string) {
	undoesDeletion := len(f.choices.Topics) > 0 || f.choices.Deleted || f.at != ""
	if undoesDeletion && r.Groups > 0 {
		lines += "Before you copy records back to the original cluster, stop their consumers there. " +
			"A group that has lost its offsets follows auto.offset.reset, and can skip all of them.\n"
	} else if !undoesDeletion {
		lines += "Restart the consumers that will use this cluster. A running one can keep its position, and skip the new records below it.\n" +
			"Where a group has no restored offset, it follows auto.offset.reset. Give it one with seedlog group seek, or start it before the producers.\n" +
			"Delete the local state of Kafka Streams applications, because it can hold the results of lost records.\n" +
			"Let Debezium take a new snapshot, because it does not send lost changes again; see docs/flink-and-debezium.md#debezium-with-postgresql.\n"
	}
	lines += f.checkpointAdvice(r)
	if undoesDeletion {
		lines += "A declared file sets a topic's limits again, which deletes its old records. Leave recovered topics out of it until they have been read.\n"
	}
	if hasSchemasTopic(r) {
		lines += "Restart the producers that use the schema registry. They cache IDs, and would keep writing with those of lost schemas.\n"
	}
	return lines
}

// checkpointAdvice returns the lines for applications that keep offsets or transactions outside the cluster.
func (f *flags) checkpointAdvice(r *restore.Report) (lines string) {
	const (
		reuse = "New records reuse the offsets from END on. Readers that keep their own offsets, such as Flink, skip new records if they had read beyond END. "
		gap   = "--offset-gap 100000000"
	)
	switch {
	case f.choices.OffsetGap > 0:
		lines = "New records get the offsets from NEXT on. Readers that keep their own offsets, such as Flink, can continue from any offset up to NEXT. " +
			"Move a higher one back to END.\n"
	case f.dryRun:
		lines = reuse + "To prevent that, add " + gap + " on every node.\n"
	default:
		lines = reuse + "Move them back to END. Or, if no client has written to this cluster yet, restore again with " + gap +
			"; see docs/backup.md#leave-a-gap-in-the-offsets.\n"
	}

	if r.Transactional {
		lines += "The old cluster had transactional producers, whose state is not restored. " + cli.FlinkSinkAdvice + "\n"
	}
	return lines
}

func hasSchemasTopic(r *restore.Report) bool {
	return slices.ContainsFunc(r.Partitions, func(p restore.Partition) bool { return p.Topic == store.DefaultTopic })
}

// warnOfSchemas adds a warning if the report has records, but not those of the registry's topic.
func warnOfSchemas(r *restore.Report) {
	hasRecords := len(r.BackedUp) > 0 || slices.ContainsFunc(r.Partitions, func(p restore.Partition) bool { return p.Tiered })
	if hasRecords && hasSchemasTopic(r) && !slices.Contains(r.BackedUp, store.DefaultTopic) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("The backup leaves out %s, so restored records lack their schemas. To include that topic, give it %s=true.",
			store.DefaultTopic, config.BackupRecords))
	}
}
