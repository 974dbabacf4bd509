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
		"unclean election": {func(l *Link) { l.Partitions[0].UncleanEpoch = 3 }, 100},
		"restore":          {func(l *Link) { l.restoreID = "r" }, 100},
	} {
		l := &Link{Topic: &meta.Topic{Partitions: []*meta.Partition{{}}}}
		l.Settings = meta.Config{{Name: CaughtUpSetting, Value: CaughtUp{900, 50}.Encode(l)}, {Name: CreatedSetting, Value: "100"}}
		if c.change(l); l.CaughtUp() != (CaughtUp{c.want, 50}) {
			t.Errorf("%s: got %+v, want the time %d", name, l.CaughtUp(), c.want)
		}
	}
}
