package unread

import (
	"fmt"
	"math"
	"strings"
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
		{"much input", deleting(10*hour, 1000), 0, 501, "map[retention.bytes:1501]"},
		{"a burst beyond the limit", deleting(10*hour, 1000), 0, 9000, "map[retention.bytes:10000]"},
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

func TestATopicGetsWhatItsNeediestPartitionNeeds(t *testing.T) {
	var l Lift
	for i, bytes := range []string{"9000", "10000", "2000"} {
		l.Add(Position{"billing", int32(i), 7}, map[string]string{"retention.bytes": bytes})
	}
	l.Add(Position{}, nil)
	if got := l.Text(map[string]string{"retention.bytes": "1000"}); !strings.Contains(got, "gets retention.bytes=10000.") || !strings.HasSuffix(got, "to retention.bytes=1000") {
		t.Error(got)
	}
}

func TestAGroupIsNamedOnceForEachTopic(t *testing.T) {
	var g Gone
	for partition := range int32(50) {
		g.Add("clicks", Position{"billing", partition, 10}, 120)
		g.Add("clicks", Position{"audit", partition, 0}, 120)
	}
	var texts []string
	for _, text := range g.Texts() {
		texts = append(texts, text)
	}
	if len(texts) != 2 || !strings.HasPrefix(texts[0], `group "billing" cannot read offsets 10 to 119 of partition 0, `) || !strings.Contains(texts[1], "42 more") {
		t.Error(texts)
	}
}
