package config

import "strings"

// BackupRecords is the name of the broker setting that enables the continuous backup of records. It is also the
// name of the topic setting with which a topic opts out.
const BackupRecords = "remote.storage.backup.records.enable"

const backupKeep = "remote.storage.backup.deleted.retention.ms"

// Backup holds the settings of the continuous backup of records.
type Backup struct {
	Enabled bool
	// KeepMs is how long the object store keeps deleted topics and records. It is 0 unless Enabled is set.
	KeepMs int64
}

func backupDefs() []*Def {
	return []*Def{
		def(backupKeep, Long, "86400000", "How long the backup of records keeps deleted topics and records, in milliseconds; 0 keeps none.").atLeast(0).dynamic(ClusterWide),
		def(BackupRecords, Boolean, "false", "Whether the committed records of all topics are backed up to the object store.").dynamic(ClusterWide),
	}
}

// Backup returns the settings of the continuous backup of records.
func (c *Config) Backup() Backup {
	if !c.flag(BackupRecords) {
		return Backup{}
	}
	return Backup{Enabled: true, KeepMs: c.millis(backupKeep)}
}

// OptsOutOfBackup reports whether a topic with the given overrides is left out of the backup of records.
func OptsOutOfBackup(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[BackupRecords]), "false")
}
