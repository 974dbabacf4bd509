package effort

import (
	"testing"
	"time"

	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/sim/simstore"
)

func TestPaceAllowsDelayedStepsButNoHigherRate(t *testing.T) {
	keeps := func(times ...int64) bool {
		var p pace
		ok := true
		for _, nowMs := range times {
			ok = p.step(nowMs, 1000) && ok
		}
		return ok
	}
	if !keeps(1999, 2000, 3000, 9000, 9001, 10_001) {
		t.Error("steps that a slow disk has moved together break the pace")
	}
	if keeps(1000, 1500, 2000, 2500, 3000, 3500) {
		t.Error("steps at twice the rate keep the pace")
	}
}

func TestACompactionNeedsAReason(t *testing.T) {
	const nowMs, maxLagMs, half = 10_000, 1000, 500_000
	segment := func(bytes int, timestampMs int64) []logfile.Batch {
		return []logfile.Batch{{MaxTs: timestampMs, Raw: make([]byte, bytes)}}
	}
	tombstone := func(horizonMs int64) []logfile.Batch {
		return []logfile.Batch{{Attributes: 0x40, BaseTs: horizonMs, Raw: make([]byte, 100)}}
	}
	for _, c := range []struct {
		name         string
		clean, dirty []logfile.Batch
		removed      int64
		due          bool
	}{
		{"above the dirty ratio", segment(100, 0), segment(101, nowMs), 0, true},
		{"at the dirty ratio", segment(100, 0), segment(100, nowMs), 1, false},
		{"past the lag", segment(100, 0), segment(1, nowMs-maxLagMs-1), 0, true},
		{"within the lag", segment(100, 0), segment(1, nowMs-maxLagMs), 1, false},
		{"a tombstone expires", tombstone(nowMs), nil, 1, true},
		{"an expired tombstone stays", tombstone(nowMs), nil, 0, false},
		{"before the delete horizon", tombstone(nowMs + 1), segment(1, nowMs), 1, false},
	} {
		var b backlog
		b.add(c.clean, false, nowMs, maxLagMs)
		b.add(c.dirty, true, nowMs, maxLagMs)
		if due := b.justifies(half, c.removed); due != c.due {
			t.Errorf("%s: due is %v", c.name, due)
		}
	}
}

func TestOnlyASetbackRepeatsAnUpload(t *testing.T) {
	for setbacks := range int64(2) {
		x := remoteLog{setbacks: setbacks}
		if !x.put("0-1-7-a-b.log", remote.SegmentKind) || !x.put("0-1-7-a-b.index", remote.IndexKind) || !x.put("manifest", remote.ManifestKind) {
			t.Error("the first upload is refused")
		}
		if ok := x.put("manifest", remote.ManifestKind); ok != (setbacks > 0) {
			t.Errorf("a second manifest after %d setbacks: %v", setbacks, ok)
		}
		if ok := x.put("0-1-8-a-c.log", remote.SegmentKind); ok != (setbacks > 0) {
			t.Errorf("a second upload after %d setbacks: %v", setbacks, ok)
		}
	}
}

func TestARequestIsRepeatedOnlyForAReason(t *testing.T) {
	sent := func(period, apart time.Duration, changes bool) (n int64) {
		var x repeats
		var c circumstances
		for ; n < 1000 && x.add(c, clock.Instant(0).Add(time.Duration(n)*apart), period, 1); n++ {
			if changes {
				c.images++
			}
		}
		return n
	}
	if sent(time.Second, time.Second, false) < 1000 || sent(time.Second, 0, true) < 1000 || sent(0, 0, true) < 1000 {
		t.Error("a request in each period, or after each change, exceeds the bound")
	}
	if sent(time.Second, time.Second/6, false) > 20 || sent(0, time.Hour, false) > 3 {
		t.Error("six requests in each period, or a deletion in each hour, keep the bound")
	}
}

// A broker of a new cluster lists the empty prefix until another one has claimed it.
func TestOnlyAListingWithKeysMustBeAsRareAsASweep(t *testing.T) {
	c, _, err := config.Parse(map[string]string{"log.dirs": "d", "remote.log.sweep.interval.ms": "3600000"})
	if err != nil {
		t.Fatal(err)
	}
	list := request{simstore.OpList, "topics/"}
	if empty, filled := list.period(c, 0), list.period(c, 1); empty >= time.Hour || filled != time.Hour {
		t.Errorf("an empty listing may repeat after %v, and another after %v", empty, filled)
	}
}
