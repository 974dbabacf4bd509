package mirrormodel

import (
	"strconv"

	"seedlog/node/config"
	"seedlog/node/internal/groups/unread"
	"seedlog/sim/model"
)

// checkUnread lets half of each limit pass after a failover. Cleanup must not have reached the group's backlog by then,
// and a group that has just committed changes no setting.
func checkUnread(t *model.T) {
	const nowMs = 1_000_000
	draw := func(name string, least, most int) int64 { return int64(model.Range(t, name, least, most)) }
	s := config.Topic{
		CleanupDelete: t.OneIn(2, "delete"), CleanupCompact: t.OneIn(2, "compact"),
		RetentionMs: 2 * draw("retention.ms", -1, 50), RetentionBytes: 2 * draw("retention.bytes", -1, 50),
		MinCompactionLagMs: draw("min.compaction.lag.ms", 0, 50), DeleteRetentionMs: 2 * draw("delete.retention.ms", 0, 50),
	}
	ageMs, bytes := draw("age", 0, 100), draw("bytes", 0, 200)
	lifted := unread.Lifted(&s, unread.Backlog{Bytes: bytes, Older: func(ms int64) bool { return nowMs-ageMs < ms }}, nowMs)
	after := func(name string, value int64) int64 {
		if n, err := strconv.ParseInt(lifted[name], 10, 64); err == nil {
			return n
		}
		return value
	}
	retentionMs, retentionBytes := after("retention.ms", s.RetentionMs), after("retention.bytes", s.RetentionBytes)
	switch {
	case s.CleanupDelete && retentionMs >= 0 && ageMs+s.RetentionMs/2 > retentionMs,
		s.CleanupDelete && s.RetentionBytes >= 0 && bytes+s.RetentionBytes/2 > retentionBytes,
		s.CleanupCompact && ageMs-s.DeleteRetentionMs/2 > after("min.compaction.lag.ms", s.MinCompactionLagMs):
		t.Fatalf("cleanup reaches a backlog of %d bytes and %d ms, with %+v and %v", bytes, ageMs, s, lifted)
	case ageMs+bytes == 0 && len(lifted) > 0:
		t.Fatalf("a group without a backlog lifts %v", lifted)
	}
}
