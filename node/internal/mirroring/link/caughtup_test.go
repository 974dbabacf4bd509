package link

import (
	"testing"

	"seedlog/node/meta"
)

func TestTheCaughtUpTimeIsVoidOnceALogMayBeOlder(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Link)
		want   int64
	}{
		"clean election":   {func(l *Link) { l.Partitions[0].LeaderEpoch = 3 }, 900},
		"unclean election": {func(l *Link) { l.Partitions[0].UncleanEpoch = 3 }, 0},
		"restore":          {func(l *Link) { l.restoreID = "r" }, 0},
	} {
		l := &Link{Topic: &meta.Topic{Partitions: []*meta.Partition{{}}}}
		l.Settings = meta.Config{{Name: CaughtUpSetting, Value: NeverCaughtUp(50, -7)}, {Name: CreatedSetting, Value: "100"}}
		l.Settings[0].Value = CaughtUp{900, 50}.Encode(l)
		if c.change(l); l.CaughtUp() != (CaughtUp{c.want, 50}) {
			t.Errorf("%s: got %+v, want the time %d", name, l.CaughtUp(), c.want)
		}
		if created, leaders := l.Created(); created != (CaughtUp{100, 50}) || leaders != -7 {
			t.Errorf("%s: created at %+v with the leaders %d", name, created, leaders)
		}
	}
}
