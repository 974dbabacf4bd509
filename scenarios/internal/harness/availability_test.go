package harness

import (
	"slices"
	"testing"

	"seedlog/checker/cluster"
)

// The cases are those of "When an operator must act" in docs/durability.md. Broker 2 is dead.
func TestFaultsBeginOnlyWhenNoElectionWouldWaitForTheDeadNode(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, isr, elr, logs []int32
		want                     bool
	}{
		"replaced":                    {replicas: []int32{3, 1, 2}, isr: []int32{3, 1}, logs: []int32{1, 3}},
		"one log is not created":      {replicas: []int32{3, 1, 2}, isr: []int32{3, 1}, logs: []int32{1}, want: true},
		"a fenced one has no log":     {replicas: []int32{3, 1, 2}, isr: []int32{1}, elr: []int32{3}, logs: []int32{1}, want: true},
		"not its partition":           {replicas: []int32{3, 1, 4}, isr: []int32{3, 1, 4}, logs: []int32{1}},
		"still in sync":               {replicas: []int32{3, 1, 2}, isr: []int32{3, 1, 2}, logs: []int32{1, 3}, want: true},
		"still an eligible candidate": {replicas: []int32{3, 1, 2}, isr: []int32{3}, elr: []int32{2}, logs: []int32{1, 3}, want: true},
	} {
		p := &cluster.Partition{Replicas: c.replicas, ISR: c.isr, ELR: c.elr}
		hasLog := func(broker int32, _ *cluster.Partition) bool { return slices.Contains(c.logs, broker) }
		if got := mayWaitFor(2, p, hasLog); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
