package linear

import (
	"testing"

	"seedlog/checker"
)

func TestOffsetsAreJudgedAroundALoss(t *testing.T) {
	commit := func(at, offset int64) OffsetOp {
		return OffsetOp{Group: "g", Invoke: at, Return: at + 1, Commit: true, Offset: offset}
	}
	read := func(at, offset int64) OffsetOp {
		return OffsetOp{Group: "g", Invoke: at, Return: at + 1, Offset: offset}
	}
	// Every case begins by committing offsets 1, 2 and 3 at times 10, 20 and 30. A loss may remove the commits
	// made between First and Last. The first loss may therefore remove only offset 3, and the second only commits
	// made from time 200 on.
	losses := checker.Losses{{First: 25, At: 100, Last: 100}, {First: 200, At: 300, Last: 300}}
	for name, c := range map[string]struct {
		then []OffsetOp
		ok   bool
	}{
		"kept":                        {[]OffsetOp{read(110, 3)}, true},
		"lost":                        {[]OffsetOp{read(110, 2)}, true},
		"too much lost":               {[]OffsetOp{read(110, 1)}, false},
		"all lost":                    {[]OffsetOp{read(110, -1)}, false},
		"lost before the loss":        {[]OffsetOp{read(50, 2)}, false},
		"lost and back":               {[]OffsetOp{read(110, 2), read(120, 3)}, false},
		"later commit lost":           {[]OffsetOp{commit(110, 4), read(120, 3)}, false},
		"lost twice":                  {[]OffsetOp{commit(210, 4), read(310, 2)}, true},
		"outside the second window":   {[]OffsetOp{commit(110, 4), read(310, 3)}, false},
		"back to before a safe value": {[]OffsetOp{commit(110, 4), commit(210, 5), read(310, 2)}, false},
	} {
		ops := append([]OffsetOp{commit(10, 1), commit(20, 2), commit(30, 3)}, c.then...)
		if v := CheckOffsets(WithLosses(ops, func(string) checker.Losses { return losses })); v.OK() != c.ok {
			t.Errorf("%s: violations %v", name, v.Violations)
		}
	}
}

func TestAReplacedCoordinatorMayReturnOnlyItsLastOffsetOrALaterOne(t *testing.T) {
	for offset, valid := range map[int64]bool{-1: false, 5: false, 7: true, 9: true, 999: false} {
		ops := []OffsetOp{
			{Invoke: 11, Return: 12, Commit: true, Offset: 5},
			{Invoke: 30, Return: 31, Commit: true, Offset: 7},
			{Invoke: 50, Return: 51, Commit: true, Offset: 9},
			{Invoke: 60, Return: 61, Offset: offset, ReplacedAt: 40},
		}
		earlier := func(string) checker.Losses { return checker.Losses{{First: 10, At: 15, Last: 20}} }
		if v := CheckOffsets(WithLosses(ops, earlier)); v.OK() != valid {
			t.Errorf("offset %d: accepted is %t", offset, v.OK())
		}
	}
}
