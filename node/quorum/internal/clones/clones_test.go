package clones

import (
	"testing"

	"seedlog/clock"
	"seedlog/node/raft"
)

// exchange simulates one request and response: the Registry checks p's request, and p stores the ticket from
// the response, to send it with its next request.
func exchange(r *Registry, p *Process, now clock.Instant) (v Verdict) {
	v, p.Ticket = r.Check(raft.ReplicaKey{ID: 3}, *p, now)
	return v
}

func TestLateRequestsOfADeadProcessDoNotMakeARestartAClone(t *testing.T) {
	r := &Registry{Silence: 100}
	dead := &Process{ID: 1}
	restarted := &Process{ID: 2, Started: 5}
	exchange(r, dead, 1)
	for now := clock.Instant(10); now < 20; now++ {
		if v := exchange(r, restarted, now); v != Admit {
			t.Fatalf("verdict %d at %d", v, now)
		}
		exchange(r, new(*dead), now)
	}
}

func TestTheLaterOfTwoRunningProcessesIsTheCloneEvenIfItIsSeenFirst(t *testing.T) {
	r := &Registry{Silence: 100}
	original := &Process{ID: 1}
	clone := &Process{ID: 2, Started: 5}
	for i, want := range []Verdict{Admit, Admit, Clone} {
		if c, o := exchange(r, clone, 10), exchange(r, original, 10); c != want || o != Admit {
			t.Fatalf("round %d: clone %d, original %d", i, c, o)
		}
	}
}

func TestAMovedNodeWaitsUntilItsOldAddressIsSilent(t *testing.T) {
	r, moved := &Registry{Silence: 100}, &Process{ID: 2, Started: 5, Address: "new:9093"}
	exchange(r, &Process{ID: 1, Address: "old:9093"}, 1)
	if early, late := exchange(r, moved, 100), exchange(r, moved, 101); early != Hold || late != Admit {
		t.Fatalf("verdicts %d and %d", early, late)
	}
}
