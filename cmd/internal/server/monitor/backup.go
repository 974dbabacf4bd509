package monitor

import "seedlog/node"

var backupBytes = describe("remote_backup_upload_bytes_total", "Bytes of records uploaded for the backup.")

// backup reports the metrics of the backup of records, if that backup is enabled.
func (s scrape) backup(stats node.BackupStats, enabled bool) {
	if !enabled {
		return
	}
	s.single("remote_backup_age_seconds", "Age of the oldest committed record without a backup, in the led partitions.", stats.Age.Seconds())
	s.single("remote_backup_interval_seconds", "The value of remote.storage.backup.interval.ms.", stats.Interval.Seconds())
	s.counter(backupBytes, float64(stats.UploadedBytes))
}
