package harness

import (
	"testing"

	"seedlog/checker/cluster"
	"seedlog/scenarios/oracle"
)

// The cases are those of "When an operator must act" in docs/durability.md. Broker 2 is dead.
func TestTheOperatorElectsOnlyWhereTheContractAsksForIt(t *testing.T) {
	for name, c := range map[string]struct {
		replicas                 []int32
		leader                   int32
		crashedEarly, withoutLog bool
		want                     bool
	}{
		"a crash while it was eligible": {replicas: []int32{3, 1, 2}, leader: -1, crashedEarly: true, want: true},
		"a crash before a log existed":  {replicas: []int32{3, 1, 2}, leader: -1, withoutLog: true, want: true},
		"any other crash":               {replicas: []int32{3, 1, 2}, leader: -1},
		"not its partition":             {replicas: []int32{3, 1, 4}, leader: -1, withoutLog: true},
		"has a leader":                  {replicas: []int32{3, 1, 2}, leader: 3, crashedEarly: true},
	} {
		b := &BlackBox{
			dead:         &Server{Node: &oracle.Node{ID: 2}},
			crashedEarly: map[string]bool{"t-0": c.crashedEarly}, withoutLog: map[string]bool{"t-0": c.withoutLog},
		}
		if got := b.mayWaitForDead(&cluster.Partition{Topic: "t", Replicas: c.replicas, Leader: c.leader}); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyTheFirstISROfAPartitionCanLeaveItToTheOperator(t *testing.T) {
	b := &BlackBox{dead: &Server{Node: &oracle.Node{ID: 2}}, bornOnDead: map[string]bool{}}
	partition := func(index int32, isr ...int32) *cluster.Partition {
		return &cluster.Partition{Topic: "t", Index: index, Replicas: []int32{2, 1, 3}, ISR: isr, Leader: -1}
	}
	b.noteNewPartitions([]*cluster.Partition{partition(0, 2, 1)})
	b.noteNewPartitions([]*cluster.Partition{partition(0, 2), partition(1, 2)})

	if shrunk, created := b.mayWaitForDead(partition(0)), b.mayWaitForDead(partition(1)); shrunk || !created {
		t.Errorf("an ISR that has shrunk may wait: %t; one that was created so may wait: %t", shrunk, created)
	}
}
