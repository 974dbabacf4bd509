package oracle

import (
	"testing"

	"seedlog/checker"
	"seedlog/checker/linear"
	"seedlog/scenarios/client"
)

func TestOnlyAMissingOffsetOfACutGroupIsExcused(t *testing.T) {
	j := &ClusterJudge{Rec: client.NewRecorder()}
	j.Rec.GroupCut = func(group string) bool { return group == "cut" }
	j.Rec.GroupLosses = func(string) checker.Losses { return checker.Losses{{At: 10}} }
	for name, c := range map[string]struct {
		op      linear.OffsetOp
		excused bool
	}{
		"missing after the loss":  {linear.OffsetOp{Group: "cut", Return: 20, Offset: -1}, true},
		"missing before the loss": {linear.OffsetOp{Group: "cut", Return: 5, Offset: -1}, false},
		"any offset that is read": {linear.OffsetOp{Group: "cut", Return: 20, Offset: 3}, false},
		"a deletion":              {linear.OffsetOp{Group: "cut", Return: 20, Offset: -1, Commit: true}, false},
		"another group":           {linear.OffsetOp{Group: "whole", Return: 20, Offset: -1}, false},
	} {
		if got := j.missesLostOffset(c.op); got != c.excused {
			t.Errorf("%s: excused is %v", name, got)
		}
	}
}
