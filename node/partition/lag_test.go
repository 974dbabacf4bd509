package partition

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"seedlog/clock"
)

// A follower is out of sync if the oldest record that it lacks is older than the limit, whether or not any response
// reaches the log end.
func TestLagIsTheAgeOfTheOldestMissingRecord(t *testing.T) {
	const lagMax, interval = 10 * time.Second, 50 * time.Millisecond
	rapid.Check(t, func(t *rapid.T) {
		l := NewLeader(1, three(1, 2), 0, 0, 0)
		var appendedAt []clock.Instant
		now := clock.Instant(0)
		offset := int64(0)
		for range 8 {
			writes := rapid.IntRange(0, 4).Draw(t, "records written per fetch")
			copies := rapid.Int64Range(0, 4).Draw(t, "records copied per fetch")
			for range rapid.IntRange(1, 400).Draw(t, "fetches") {
				now = now.Add(interval)
				offset = min(offset+copies, int64(len(appendedAt)))
				for range writes {
					appendedAt = append(appendedAt, now)
				}
				end := int64(len(appendedAt))
				l.FollowerFetched(FollowerFetch{Replica: 2, Offset: offset, LeaderEnd: end, Now: now, LagMax: lagMax})
				l.AdvanceHighWatermark(end, 2, alone) // the ISR cannot spare a slow follower

				lag := time.Duration(0)
				if offset < end {
					lag = now.Sub(appendedAt[offset])
				}
				out := len(l.OutOfSync(end, lagMax, now)) > 0
				if (out && lag < lagMax*95/100) || (!out && lag > lagMax) {
					t.Fatalf("out of sync is %v with a lag of %v", out, lag)
				}
			}
		}
	})
}

// Whether a follower has caught up does not depend on min.insync.replicas.
func TestAFollowerJoinsOnlyNearTheLogEnd(t *testing.T) {
	for minInSync := 1; minInSync <= 3; minInSync++ {
		l := NewLeader(1, three(1), 0, 0, 0)
		for i, fetch := range []struct {
			offset, end int64
			joins       bool
		}{{0, 1000, false}, {100, 1010, false}, {1010, 1020, false}, {1020, 1030, true}} {
			w := ClusterView{Brokers: registeredAll{}, LagMax: time.Minute, Now: clock.Instant(i)}
			l.AdvanceHighWatermark(fetch.end, minInSync, w)
			l.FollowerFetched(FollowerFetch{Replica: 2, BrokerEpoch: 7, Offset: fetch.offset, LeaderEnd: fetch.end, Now: w.Now})
			if got := l.CanJoin(2); got != fetch.joins {
				t.Errorf("min.insync.replicas=%d: at %d of %d, CanJoin is %v", minInSync, fetch.offset, fetch.end, got)
			}
		}
	}
}

func BenchmarkFollowerFetched(b *testing.B) {
	for name, behind := range map[string]int64{"near": 1, "behind": 20_000} {
		b.Run(name, func(b *testing.B) {
			l := NewLeader(1, three(1, 2), 0, 0, 0)
			x := FollowerFetch{Replica: 2, LagMax: 30 * time.Second}
			b.ReportAllocs()
			for b.Loop() {
				x.Offset++
				x.LeaderEnd = x.Offset + behind
				x.Now = x.Now.Add(time.Millisecond)
				l.FollowerFetched(x)
				l.AdvanceHighWatermark(x.LeaderEnd, 1, alone)
			}
		})
	}
}
