package plan

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"seedlog/clock"
	"seedlog/node/internal/remotelog"
	"seedlog/storage/epoch"
)

// In these tests the record at offset o has one byte and the timestamp o.

func cuts(t *rapid.T, from, to int64) (list []Segment) {
	for from < to {
		end := min(from+rapid.Int64Range(1, 20).Draw(t, "size"), to)
		list, from = append(list, Segment{Base: from, End: end, Size: end - from, NewestMs: end - 1}), end
	}
	return list
}

// drawPartition draws a log and a manifest that was cut at other offsets, as by another leader.
func drawPartition(t *rapid.T) (m remotelog.Manifest, l Log) {
	for _, s := range cuts(t, 0, rapid.Int64Range(1, 80).Draw(t, "uploaded")) {
		m.Append(remotelog.Entry{Base: s.Base, End: s.End, Bytes: s.Size, MaxTimestamp: s.NewestMs}, []epoch.Entry{{Epoch: 1}})
	}
	l.LocalStart, l.End = rapid.Int64Range(0, m.End).Draw(t, "local start"), m.End+rapid.Int64Range(1, 40).Draw(t, "tail")
	l.Start = rapid.Int64Range(0, l.LocalStart).Draw(t, "start")
	l.HighWatermark = rapid.Int64Range(l.LocalStart, l.End).Draw(t, "high watermark")
	l.LastStable = rapid.Int64Range(l.Start, l.HighWatermark).Draw(t, "last stable")
	l.Segments, l.EpochAt = cuts(t, l.LocalStart, l.End), func(int64) int32 { return 1 }
	return m, l
}

func drawLimits(t *rapid.T) Limits {
	return Limits{rapid.Int64Range(-1, 150).Draw(t, "ms"), rapid.Int64Range(-1, 150).Draw(t, "bytes")}
}

const nowMs = 130

// keeps reports whether a retention has to keep the record at an offset.
func keeps(r Limits, offset int64, l Log) bool {
	return (r.Ms < 0 || offset >= nowMs-r.Ms) && (r.Bytes < 0 || l.End-offset-1 < r.Bytes)
}

// Kafka counted offsets that are in both tiers twice (KAFKA-20732).
func TestTotalRetentionDeletesNothingThatItMustKeep(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, l := drawPartition(t)
		r := drawLimits(t)
		start := LogStart(&m, l, r, nowMs)
		if start < l.Start || start > l.HighWatermark || start > l.Start && keeps(r, start-1, l) {
			t.Fatalf("the log starts at %d", start)
		}
		if next := m.From(start); start < l.LocalStart && next[0].End <= l.HighWatermark && !keeps(Limits{r.Ms, -1}, next[0].End-1, l) {
			t.Fatalf("the expired segment at %d stays", start)
		}
	})
}

func TestOnlyCoveredSegmentsBeyondTheLocalRetentionAreEvicted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, l := drawPartition(t)
		r, diverges := drawLimits(t), rapid.Int64Range(0, 200).Draw(t, "diverges")
		l.EpochAt = func(o int64) int32 { return 1 + int32(min(max(o-diverges+1, 0), 1)) }
		want := int64(-1)
		for _, s := range l.Segments {
			if s.End <= min(m.End, l.HighWatermark, diverges) && !keeps(r, s.End-1, l) {
				want = s.End
			}
		}
		if got := Evictable(&m, l, Unwanted(l, r, nowMs)); got != want {
			t.Fatalf("evicts up to %d instead of %d", got, want)
		}
		if Continues(&m, l) != (diverges >= m.End || l.Start >= m.End) {
			t.Fatal("Continues is wrong")
		}
	})
}

// The cases follow KIP-1241.
func TestCopyLag(t *testing.T) {
	l := Log{LastStable: 10, End: 15, Segments: []Segment{{End: 10, Size: 10, NewestMs: 100}, {Base: 10, End: 15, Size: 5}}}
	for lag, want := range map[Limits]bool{
		{0, -1}: true, {-1, 0}: true, {-1, -1}: false, {30, -1}: true, {31, -1}: false, {-1, 5}: true, {-1, 6}: false, {31, 5}: true, {31, 6}: false,
	} {
		if UploadDue(new(remotelog.Manifest), l, lag, nowMs) != want {
			t.Errorf("%+v: want %v", lag, want)
		}
	}
	if l.LastStable--; UploadDue(new(remotelog.Manifest), l, Limits{}, nowMs) {
		t.Error("an unstable segment is due")
	}
}

func TestAFollowerRestartsWhereItsLeaderCanServeIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, l := drawPartition(t)
		e, ok := RestartPoint(&m, l.LocalStart, false)
		last, _ := RestartPoint(&m, l.LocalStart, true)
		if _, beyond := RestartPoint(&m, m.End+1, false); !ok || e.End < l.LocalStart || e.Base >= max(l.LocalStart, 1) || last.End != m.End || beyond {
			t.Fatalf("restarts after %+v", e)
		}
	})
}

func TestAQuotaHoldsItsRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.Int64Range(1, 1<<20).Draw(t, "rate")
		size := rapid.Int64Range(rate/20+1, 5*rate).Draw(t, "size")
		var q Quota
		var sent int64
		for now := clock.Instant(0); now < clock.Instant(100*time.Second); {
			if d := q.Delay(rate, now); d > 0 {
				now = now.Add(d)
			} else {
				q.Add(size)
				sent += size
			}
		}
		if sent < 99*rate || sent > 101*rate+size {
			t.Fatalf("%d bytes in 100 s", sent)
		}
		if q.Delay(math.MaxInt64, math.MaxInt64/2) != 0 {
			t.Fatal("no limit delays")
		}
	})
}

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	for failures, want := range map[int]time.Duration{1: 500, 2: 1000, 6: 16000, 7: 30000, 1000: 30000} {
		if got := Backoff(500, 30000, failures, 0, 7); got != want {
			t.Errorf("after %d failures: %d", failures, got)
		}
	}
	if got := Backoff(1000, 1000, 1, 200_000, 200_000); got != 800 {
		t.Errorf("with the largest jitter of 0.2: %d", got)
	}
}
