package cluster

import (
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/health"
)

// BackupAge is the age of the cluster's oldest record without a backup, and the broker that leads that
// record's partition.
type BackupAge struct {
	Broker int32 `json:"broker"`
	health.Backup
	// Overdue means that the age makes the cluster unhealthy.
	Overdue bool `json:"overdue"`
}

// A record normally has its backup within two intervals. The backup is overdue after overdueIntervals plus
// overdueGraceMs, which leaves time for a change of leaders even if the interval is short.
const (
	overdueIntervals = 3
	overdueGraceMs   = 10_000
)

// addBackup keeps the broker's backup age in h if it is the highest so far.
func (h *Health) addBackup(broker int32, resp *kmsg.DescribeLogDirsResponse) {
	b, ok := health.OwnBackup.Get(&resp.UnknownTags, health.ResponseMaxBytes)
	if ok && (h.Backup == nil || b.AgeMs > h.Backup.AgeMs) {
		h.Backup = &BackupAge{broker, b, b.AgeMs > overdueIntervals*b.IntervalMs+overdueGraceMs}
	}
}

func (h *Health) backupOverdue() bool { return h.Backup != nil && h.Backup.Overdue }

func (h *Health) printBackup(w io.Writer) {
	b := h.Backup
	if b == nil {
		return
	}
	age := time.Duration(b.AgeMs) * time.Millisecond
	interval := time.Duration(b.IntervalMs) * time.Millisecond
	if age > time.Second {
		age = age.Round(time.Second)
	}
	switch {
	case b.Overdue:
		fmt.Fprintf(w, "Backup overdue: the oldest record without a backup is %v old, on broker %d; the interval is %v\n", age, b.Broker, interval)
	case age > 0:
		fmt.Fprintf(w, "Backup: the oldest record without a backup is %v old\n", age)
	case len(h.Offline)+len(h.UncheckedBrokers) > 0:
		fmt.Fprintln(w, "Backup: up to date on the leaders that responded")
	default:
		fmt.Fprintln(w, "Backup: up to date")
	}
}
