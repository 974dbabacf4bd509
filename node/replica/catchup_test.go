package replica

import (
	"slices"
	"testing"
)

func TestEveryReplicaThatCatchesUpGetsItsTurn(t *testing.T) {
	for _, c := range []struct{ behind, requests, most int }{{1, 1, 1}, {20, 1, 20}, {21, 2, 11}, {1000, 50, 20}, {64_000, 64, 1000}} {
		turns, fetched := catchUpTurns{asked: c.behind}, make([]bool, c.behind)
		for range c.requests {
			turns.begin(20)
			n := 0
			for i := range fetched {
				if turns.take() {
					n, fetched[i] = n+1, true
				}
			}
			if n > c.most {
				t.Errorf("a request has %d of %d replicas, want at most %d", n, c.behind, c.most)
			}
		}
		if i := slices.Index(fetched, false); i >= 0 {
			t.Errorf("replica %d of %d is not in any of %d requests", i, c.behind, c.requests)
		}
	}
}
