package restorecmd

import (
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/store"
	"seedlog/node/config"
	"seedlog/node/restore"
)

// applicationAdvice returns the lines that warn of what running applications do in the steps after a restore.
func (f *flags) applicationAdvice(r *restore.Report) (lines string) {
	undoesDeletion := len(f.choices.Topics) > 0 || f.choices.Deleted || f.at != ""
	if undoesDeletion && r.Groups > 0 {
		lines += "Before you copy records back to the original cluster, stop their consumers there. " +
			"A group that has lost its offsets follows auto.offset.reset, and can skip all of them.\n"
	} else if r.Groups > 0 {
		lines += "Restart the consumers that will use this cluster. A running one can keep its position, and skip the new records below it.\n"
	}
	if undoesDeletion {
		lines += "A declared file sets a topic's limits again, which deletes its old records. Leave recovered topics out of it until they have been read.\n"
	}
	if hasSchemasTopic(r) {
		lines += "Restart the producers that use the schema registry. They cache IDs, and would keep writing with those of lost schemas.\n"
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
