package unread

import (
	"fmt"
	"math"
	"testing"

	"seedlog/node/config"
)

func TestALimitIsLiftedOnceHalfOfItIsUsed(t *testing.T) {
	const now, hour = 1_800_000_000_000, 3_600_000
	const noCompaction = "map[max.compaction.lag.ms:9223372036854775807 min.compaction.lag.ms:9223372036854775807]"
	deleting := func(ms, bytes int64) config.Topic {
		return config.Topic{CleanupDelete: true, RetentionMs: ms, RetentionBytes: bytes}
	}
	compacting := func(lagMs int64) config.Topic {
		return config.Topic{CleanupCompact: true, RetentionMs: 1, RetentionBytes: 1, DeleteRetentionMs: 24 * hour, MinCompactionLagMs: lagMs}
	}
	for _, c := range []struct {
		name         string
		topic        config.Topic
		ageMs, bytes int64
		want         string
	}{
		{"recent input", deleting(10*hour, 1000), 4 * hour, 500, "map[]"},
		{"old input", deleting(10*hour, 1000), 6 * hour, 500, "map[retention.ms:-1]"},
		{"much input", deleting(10*hour, 1000), 0, 501, "map[retention.bytes:2000]"},
		{"no limits", deleting(-1, -1), 1000 * hour, 1 << 40, "map[]"},
		{"the largest limits", deleting(math.MaxInt64, math.MaxInt64), 1000 * hour, 1 << 40, "map[]"},
		{"recent tombstones", compacting(0), 11 * hour, 100, "map[]"},
		{"old tombstones", compacting(0), 13 * hour, 100, noCompaction},
		{"old tombstones that compaction leaves alone", compacting(48 * hour), 50 * hour, 100, "map[]"},
		{"compaction is off already", compacting(math.MaxInt64), 1000 * hour, 100, "map[]"},
	} {
		backlog := Backlog{c.bytes, func(unixMs int64) bool { return now-c.ageMs < unixMs }}
		if got := fmt.Sprint(Lifted(&c.topic, backlog, now)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
