package config

import (
	"errors"
	"strings"
)

// BackupRecords is the name of the broker setting that enables the continuous backup of records. It is also the
// name of the topic setting with which a topic opts in or out.
const BackupRecords = "remote.storage.backup.records.enable"

// BackupKeep is the name of the broker setting for [Backup].KeepMs.
const BackupKeep = "remote.storage.backup.deleted.retention.ms"

const backupPacksSetting = "remote.storage.backup.max.in.flight"

// Backup holds the settings of the continuous backup of records.
type Backup struct {
	Enabled bool
	// KeepMs is how long the backup keeps deleted topics and records.
	KeepMs int64
}

func backupDefs() []*Def {
	return []*Def{
		def(BackupKeep, Long, "86400000", "How long the backup of records keeps deleted topics and records, in milliseconds; 0 keeps none.").
			atLeast(0).dynamic(ClusterWide),
		def(backupPacksSetting, Int, "4", "How many packs of 8 MiB a broker's backup of records holds in memory and uploads at once. "+
			"If it is not set, a node with more than six cores has three for every four cores.").between(2, 256).dynamic(ClusterWide),
		def(BackupRecords, Boolean, "false", "Whether the committed records of all topics are backed up to the object store.").dynamic(ClusterWide),
	}
}

// Backup returns the settings of the continuous backup of records.
func (c *Config) Backup() Backup {
	return Backup{Enabled: c.flag(BackupRecords), KeepMs: c.millis(BackupKeep)}
}

// CheckBackup returns an error if the given broker or topic settings enable the backup of records, although
// remote.log.storage.system.enable is off on this node.
func (c *Config) CheckBackup(settings map[string]string) error {
	if !c.Tiering.Enabled && strings.EqualFold(strings.TrimSpace(settings[BackupRecords]), "true") {
		return errors.New(BackupRecords + "=true needs remote.log.storage.system.enable=true on every node, and an object store")
	}
	return nil
}

// OptsOutOfBackup reports whether a topic with the given overrides is left out of the backup of records.
func OptsOutOfBackup(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[BackupRecords]), "false")
}
