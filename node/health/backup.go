package health

// OwnBackup carries a broker's [Backup] in DescribeLogDirs responses, while the backup of records is enabled.
const OwnBackup Field[Backup] = 10081

// Backup says how far the backup of records is behind the partitions that one broker leads.
type Backup struct {
	// AgeMs is the age of the oldest committed record without a backup, or 0 if there is no such record.
	AgeMs int64 `json:"ageMs"`
	// IntervalMs is remote.storage.backup.interval.ms.
	IntervalMs int64 `json:"intervalMs"`
}
