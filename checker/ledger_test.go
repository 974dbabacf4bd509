package checker

import (
	"slices"
	"testing"
)

func TestLedgerListsOnlyLossesOfCommittedRecords(t *testing.T) {
	var g Ledger
	g.Committed("t-0", 1, 5, 10)
	g.Committed("t-0", 1, 8, 20)
	g.Lost("t-0", 8, 25, 0) // a loss from offset 8 on affects no committed record, so it is not listed
	g.Committed("t-0", 2, 12, 30)
	g.Lost("t-0", 9, 40, 0)
	g.Lost("t-0", 9, 45, 0) // a second report of the same loss is not listed again
	g.Lost("t-0", 6, 50, 0)
	want := Losses{{Offset: 9, First: 30, At: 40, Last: 40}, {Offset: 6, First: 20, At: 50, Last: 50}}
	if got := g.Of("t-0"); !slices.Equal(got, want) || g.Of("t-1") != nil {
		t.Errorf("losses %+v, want %+v", got, want)
	}
}

func TestAReplacedLeaderExtendsTheWindow(t *testing.T) {
	var g Ledger
	g.Committed("t-0", 1, 5, 10)
	g.Committed("t-0", 2, 7, 22) // the new leader commits before the loss is recorded
	g.Lost("t-0", 5, 20, 2)
	g.Committed("t-0", 1, 6, 30)
	g.Committed("t-0", 1, 9, 35)
	g.Committed("t-0", 1, 9, 60) // a follower repeats the old leader's high watermark, which must not raise Loss.Last
	g.Committed("t-0", 2, 12, 70)
	got := g.Of("t-0")
	if want := (Losses{{Offset: 5, First: 30, At: 30, Last: 35, Epoch: 2}}); !slices.Equal(got, want) {
		t.Errorf("losses %+v, want %+v", got, want)
	}
	if got.Overlap(1, 29) || !got.Overlap(1, 30) || got.Between(36, 80) || !got.Between(35, 80) {
		t.Error("the window is not [30, 35]")
	}
}
