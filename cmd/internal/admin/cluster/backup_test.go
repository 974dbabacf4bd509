package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/health"
)

func TestHealthShowsTheOldestRecordWithoutABackup(t *testing.T) {
	for want, agesMs := range map[string][]int64{
		"":                     nil,
		"Backup: up to date\n": {0, 0},
		"Backup: the oldest record without a backup is 3m10s old\n":                                            {5, 190_000},
		"Backup overdue: the oldest record without a backup is 3m11s old, on broker 1; the interval is 1m0s\n": {0, 191_000, 5},
	} {
		var h Health
		h.addBackup(9, new(kmsg.DescribeLogDirsResponse)) // a broker of an earlier release reports no backup age, and must be ignored
		for broker, age := range agesMs {
			var resp kmsg.DescribeLogDirsResponse
			health.OwnBackup.Set(&resp.UnknownTags, health.Backup{AgeMs: age, IntervalMs: 60_000})
			h.addBackup(int32(broker), &resp)
		}
		var out strings.Builder
		h.printBackup(&out)
		if out.String() != want || h.backupOverdue() != strings.Contains(want, "overdue") {
			t.Errorf("printed %q with overdue=%v, want %q", out.String(), h.backupOverdue(), want)
		}
	}
}
