package replica

import (
	"slices"
	"testing"
)

// Every replica stays behind. Like Kafka, the leader serves its session in order until the response is full, and moves
// the served partitions to the end.
func TestEveryReplicaThatCatchesUpGetsItsShare(t *testing.T) {
	const admitted = 21
	for _, c := range []struct{ behind, fit, requests, mostServed int }{
		{1, 10, 3, 1}, {21, 100, 3, 21}, {63, 10, 30, 10}, {63, 1, 200, 1}, {1000, 10, 300, 10}, {1000, 1000, 150, admitted}, {6400, 6400, 400, 100},
	} {
		var queue catchUpTurns
		var session []int
		turns, served := make([]catchUpTurn, c.behind), make([]int, c.behind)
		for range c.requests {
			queue.begin(admitted)
			for i := range turns {
				if wanted, at := queue.take(&turns[i]), slices.Index(session, i); wanted && at < 0 {
					session = append(session, i)
				} else if !wanted && at >= 0 {
					session = slices.Delete(session, at, at+1)
				}
			}
			n := min(c.fit, len(session))
			for _, i := range session[:n] {
				turns[i], served[i] = 0, served[i]+1
			}
			session = append(session[n:], session[:n]...)
			if n > c.mostServed {
				t.Fatalf("%+v: a response has %d replicas", c, n)
			}
		}
		if least, most := slices.Min(served), slices.Max(served); least < 2 || most > 2*least {
			t.Errorf("%+v: the replicas are served between %d and %d times", c, least, most)
		}
	}
}
