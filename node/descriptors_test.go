package node

import "testing"

func TestBrokerListenersShareTheirDescriptors(t *testing.T) {
	b := descriptorBudget{perBrokerListener: 1000}
	for _, x := range []struct {
		others []int
		want   int
	}{
		{nil, 1000},
		{[]int{0, 250}, 2500},
		{[]int{1000, 1000}, 1000},
		{[]int{2500, 0}, 250},
		{[]int{2501, 0}, 250}, // two listeners accepted at once
	} {
		if got := b.brokerListenerLimit(x.others); got != x.want {
			t.Errorf("beside %v connections the limit is %d, want %d", x.others, got, x.want)
		}
	}
	if got := (descriptorBudget{}).brokerListenerLimit([]int{5}); got != 0 {
		t.Errorf("without a limit of open files the limit is %d", got)
	}
}
