package producer

import "testing"

func TestAGapIsFinalOnlyIfNoEarlierBatchCanFollow(t *testing.T) {
	// Each step names what happens to a batch: "gap" (DeferGap returns true), "final" (DeferGap returns false),
	// "refused" or "appended".
	type step struct {
		what     string
		sequence int32
	}
	for _, c := range []struct {
		name       string
		epochStart int64
		steps      []step
	}{
		{"nothing explains it", 0, []step{{"final", 5}}},
		{"new leader", 3, []step{{"gap", 4}, {"gap", 5}, {"appended", 3}, {"appended", 4}, {"appended", 5}, {"final", 9}}},
		{"the earlier batch was given up", 3, []step{{"gap", 4}, {"gap", 5}, {"final", 4}}},
		{"the first with a gap was given up too", 3, []step{{"gap", 4}, {"gap", 5}, {"gap", 6}, {"gap", 5}, {"final", 5}}},
		{"refused twice", 0, []step{{"refused", 3}, {"gap", 4}, {"refused", 3}, {"gap", 4}}},
		{"late copy", 0, []step{{"refused", 3}, {"refused", 4}, {"appended", 3}, {"gap", 5}}},
	} {
		s := wrote(NewState(0), 7, 0, 3)
		for i, x := range c.steps {
			switch a := single(7, x.sequence); x.what {
			case "refused":
				s.NoteRefused(a, 1)
			case "appended":
				s.Apply(a)
			default:
				if got := s.DeferGap(a, 1, c.epochStart); got != (x.what == "gap") {
					t.Errorf("%s: step %d %v: deferred=%t", c.name, i, x, got)
				}
			}
		}
	}
}
