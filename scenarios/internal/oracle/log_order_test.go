package oracle

import (
	"testing"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
)

func TestTheOrderOfLostAppendsIsSearched(t *testing.T) {
	// A power loss at event 10 takes offsets 1 and 2. The last send is retried, and gets offset 1.
	for ok, lost := range map[bool][2]int64{true: {1, 2}, false: {2, 1}} {
		h := &history.History{
			Partitions: []history.Partition{{Topic: "t"}}, Deleted: []bool{false},
			Logs: []history.Log{{End: 2, Records: []history.Seen{{Offset: 0, Digest: 0xa}, {Offset: 1, Digest: 0xd}}}},
			Cuts: []history.Cut{{At: 10, Offset: 1}},
			Sends: []history.Send{
				{Digest: 0xa, Invoke: 1, Return: 2, Outcome: history.OK},
				{Digest: 0xb, Invoke: 3, Return: 4, Outcome: history.OK, Offset: lost[0]},
				{Digest: 0xc, Invoke: 5, Return: 6, Outcome: history.OK, Offset: lost[1]},
				{Digest: 0xd, Invoke: 7, Return: 12, Outcome: history.OK, Offset: 1},
			},
		}
		var v checker.Verdict
		v.Merge(linear.CheckLogs(secondOpinion(h, &v)))
		if share := v.Counts().Checks["log-linearizability"]; v.OK() != ok || share != (checker.Share{Judged: 4}) {
			t.Errorf("the lost sends got the offsets %v: %+v, violations %v", lost, share, v.Violations)
		}
	}
}
