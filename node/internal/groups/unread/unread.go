// Package unread keeps cleanup from removing the records that a group has yet to read after a restore or a failover.
//
// The group resumes at an offset from before the disaster, and possibly long after it. If retention passes that offset
// first, a consumer with auto.offset.reset=latest skips even the records that are left. If compaction removes a
// tombstone first, the consumer keeps a deleted key. So every group gets at least half of each of the topic's limits
// to catch up, and a limit that leaves it less is lifted.
package unread

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"seedlog/node/config"
)

// Position is the offset at which a group resumes in a partition.
type Position struct {
	Group     string
	Partition int32
	Offset    int64
}

// Backlog describes the records from a Position to the log end. There is at least one.
type Backlog struct {
	Bytes int64
	// Older reports whether the first of the records is older than a time. It may be costly.
	Older func(unixMs int64) bool
}

// Lifted returns the topic settings that keep the backlog, or none if the present ones leave enough time.
func Lifted(s *config.Topic, b Backlog, nowMs int64) map[string]string {
	lifted, never := map[string]string{}, strconv.FormatInt(math.MaxInt64, 10)
	if s.CleanupDelete && s.RetentionMs >= 0 && s.RetentionMs/2 < nowMs && b.Older(nowMs-s.RetentionMs/2) {
		lifted["retention.ms"] = "-1"
	}
	if s.CleanupDelete && s.RetentionBytes >= 0 && b.Bytes > s.RetentionBytes/2 {
		lifted["retention.bytes"] = strconv.FormatInt(b.Bytes+min(s.RetentionBytes, math.MaxInt64-b.Bytes), 10) // a limit must remain to protect the disk
	}
	if kept := min(s.MinCompactionLagMs, nowMs) + min(s.DeleteRetentionMs/2, nowMs); s.CleanupCompact && kept < nowMs && b.Older(nowMs-kept) {
		lifted["min.compaction.lag.ms"], lifted["max.compaction.lag.ms"] = never, never
	}
	return lifted
}

// Lift combines the settings that the partitions of one topic need. The zero value lifts nothing.
type Lift struct {
	Settings map[string]string
	at       Position // of the first partition that needs a setting
}

// Add takes the settings that [Lifted] has returned for a position. Each setting keeps its highest value.
func (l *Lift) Add(at Position, lifted map[string]string) {
	if len(l.Settings) == 0 {
		l.Settings, l.at = map[string]string{}, at
	}
	for name, value := range lifted { //order: each is changed by itself
		if old := l.Settings[name]; len(value) > len(old) || len(value) == len(old) && value > old { // only retention.bytes varies
			l.Settings[name] = value
		}
	}
}

// Text tells the operator of the settings. old has the topic's overrides before them.
func (l *Lift) Text(old map[string]string) string {
	var now, before []string
	for _, name := range slices.Sorted(maps.Keys(l.Settings)) {
		former := "the default " + name
		if value, overridden := old[name]; overridden {
			former = name + "=" + value
		}
		now, before = append(now, name+"="+l.Settings[name]), append(before, former)
	}
	return fmt.Sprintf("group %.100q resumes at offset %d of partition %d, which cleanup would soon remove. The topic gets %s. Once its groups have caught up, go back to %s",
		l.at.Group, l.at.Offset, l.at.Partition, strings.Join(now, " and "), strings.Join(before, " and "))
}
