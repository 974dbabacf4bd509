package cluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Each partition counts once, by the worst that is wrong with it.
func TestHealthNamesTheWorst(t *testing.T) {
	var h Health
	for i, p := range []kadm.PartitionDetail{
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}},
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}},
		{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}},
		{Leader: -1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}},
		{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}},
	} {
		p.Topic, p.Partition = "t", int32(i)
		h.judge(p, 2, 0)
	}
	for what, lists := range map[string][2][]string{
		"under-replicated": {h.UnderReplicated, {"t-1"}},
		"at min isr":       {h.AtMinISR, {"t-1"}},
		"under min isr":    {h.UnderMinISR, {"t-2"}},
		"offline":          {h.Offline, {"t-3"}},
	} {
		if !slices.Equal(lists[0], lists[1]) {
			t.Errorf("%s: %v, want %v", what, lists[0], lists[1])
		}
	}
}

// Whether a voter is silent is judged by the leader's clock alone.
func TestSilentVotersByTheLeadersClock(t *testing.T) {
	const now = 1_000_000 // decades behind this machine's clock
	q := &quorumState{Leader: 1, at: 1 << 40, Replicas: []quorumReplica{
		{ID: 1, Status: "leader", LogEndOffset: 9, LastFetchMs: now},
		{ID: 2, Status: "follower", LogEndOffset: 9, LastFetchMs: now - voterSilentMaxMs},
		{ID: 3, Status: "follower", LogEndOffset: 7, LastFetchMs: now - voterSilentMaxMs - 1},
		{ID: 4, Status: "observer", LogEndOffset: 0, LastFetchMs: 0},
	}}
	q.measure()
	if got := q.silent(voterSilentMaxMs); !slices.Equal(got, []int32{3}) {
		t.Errorf("silent: %v", got)
	}
	if q.Replicas[2].Lag != 2 {
		t.Errorf("lag %d", q.Replicas[2].Lag)
	}
}
