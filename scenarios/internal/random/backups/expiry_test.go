package backups

import (
	"testing"
	"time"

	"seedlog/checker/backup"
	"seedlog/checker/remote"
	"seedlog/node/restore"
)

// A tiered topic is deleted after 10 s, and the backup keeps it for 5 s. A restore from 15 s to 60 s lacks its segments.
func TestARestoreMayLackOnlyATopicWhoseDeletionHasExpired(t *testing.T) {
	h := &backup.History{Keep: 5 * time.Second, Topics: map[string]*backup.Topic{"deleted": {DeleteCall: 10 * time.Second}, "live": {}}}
	deletedID, liveID := [16]byte{1}, [16]byte{2}
	segment := func(topic [16]byte) string { return remote.Location{Topic: topic}.Prefix() + "0-1-2-3-4.log" }
	unreadable := func(keys ...string) func(*result) {
		return func(x *result) { x.report.Lost, x.report.Unreadable = nil, keys }
	}
	for _, c := range []struct {
		name    string
		change  func(*result)
		excused bool
	}{
		{"expired", func(*result) {}, true},
		{"expires only during the restore", func(x *result) { x.Read.From-- }, false},
		{"deleted topics were not requested", func(x *result) { x.Deleted = false }, false},
		{"not tiered", func(x *result) { x.report.Partitions[0].Tiered = false }, false},
		{"a live topic has a loss too", func(x *result) { x.report.Lost = append(x.report.Lost, restore.Lost{Topic: "live"}) }, false},
		{"the packs replace the swept segments", unreadable(segment(deletedID)), true},
		{"segments of a live topic are missing", unreadable(segment(liveID)), false},
		{"segments of both topics are missing", unreadable(segment(deletedID), segment(liveID)), false},
		{"an object of the backup is missing", unreadable("backup/pack"), false},
		{"segments are swept too early", func(x *result) { unreadable(segment(deletedID))(x); x.Read.From-- }, false},
	} {
		x := &result{Restore: backup.Restore{Deleted: true, Read: backup.Period{From: 15 * time.Second, To: time.Minute}}, report: new(restore.Report)}
		x.report.Partitions = []restore.Partition{{Topic: "deleted", Tiered: true}, {Topic: "live", Tiered: true}}
		x.report.Lost = []restore.Lost{{Topic: "deleted"}}
		c.change(x)
		if got := x.lacksOnlyExpiredTopics(h, func(name string) string { return name }, map[[16]byte]string{deletedID: "deleted"}); got != c.excused {
			t.Errorf("%s: excused is %t", c.name, got)
		}
	}
}
