package cluster

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"seedlog/checker"
)

// Node 2 is elected uncleanly while it has only 3 of 10 records. It learns of its election only after a second
// unclean election has chosen node 1. The records that node 2 acknowledges from offset 3 on are lost,
// whichever node begins to lead first.
func TestUncleanElectionDiscardsTheLogOfASupersededLeader(t *testing.T) {
	for _, order := range [][]int32{{2, 1}, {1, 2}} {
		var v checker.Verdict
		r := replicated3(&v, 1)
		r.State.apply([][]byte{configRec("t", "unclean.leader.election.enable", "true")}, 60)
		r.See(2, "t-0", topicID(9), 0, entries(3, 0), 3)
		restartOthers(r.State, 2, 61)
		restartOthers(r.State, 1, 62)
		var got []Loss
		for _, node := range order {
			r.Began(node, "t-0", 3-node, r.Ends("t-0")[node], 7)
			got = append(got, r.Losses()...)
		}
		got = slices.DeleteFunc(got, func(l Loss) bool { return !l.Superseded })
		want := []Loss{{Name: "t-0", Offset: 3, Epoch: 2, Unclean: true, Superseded: true}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("order %v (-want +got):\n%s", order, diff)
		}
		if hw := r.HighWatermark("t-0"); hw != 10 {
			t.Errorf("order %v: the committed log ends at %d, want 10", order, hw)
		}
		wantViolation(t, &v, "")
	}
}

func TestCleanElectionExcusesNothingOfASupersededLeader(t *testing.T) {
	var v checker.Verdict
	r := replicated3(&v, 1)
	r.State.apply([][]byte{configRec("t", "unclean.leader.election.enable", "true")}, 60)
	r.State.apply([][]byte{changeRec(topicID(9), nil, nil, nil, nil, nil, 2)}, 61)
	r.State.apply([][]byte{changeRec(topicID(9), nil, nil, nil, nil, nil, 1)}, 62)
	r.Began(2, "t-0", 1, 10, 7)
	r.Began(1, "t-0", 2, 10, 8)
	if got := r.Losses(); len(got) > 0 {
		t.Errorf("losses %+v, want none", got)
	}
	wantViolation(t, &v, "")
}
