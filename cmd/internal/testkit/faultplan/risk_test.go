package faultplan

import (
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

func TestOnlyACommitPastAnUnfinishedRecordGetsAFurtherKill(t *testing.T) {
	for name, c := range map[string]struct {
		unfinished func(moment.Event) bool
		kills      int
	}{
		"none":         {func(moment.Event) bool { return false }, 0},
		"one record":   {func(e moment.Event) bool { return e.From <= 150 && 150 < e.To }, 1},
		"every commit": {func(moment.Event) bool { return true }, riskyKillsMax},
	} {
		cfg := pipeline(1)
		cfg.Unfinished = c.unfinished
		faults := model{records: 200, inputPause: 1}.play(t, NewAimed(cfg, []Kind{Kill}))
		if got := strings.Count(strings.Join(faults, "\n"), "passes a record without an output"); got != c.kills || len(faults) != 3+c.kills {
			t.Errorf("%s: the faults are %q", name, faults)
		}
	}
}

// refusedSend plays a service that sends each record of a fetch alone, in one transaction. It returns the number of the
// refused send, from 1, and how many sends its transaction has.
func refusedSend(plan Plan) (refused, sends int64) {
	in, now := testcluster.Partition{Topic: "in"}, time.Unix(1, 0)
	facts := Facts{true, true, func(testcluster.Partition) int64 { return 200 }, func(string) int { return 1 }}
	step := func(e moment.Event) Order {
		e.Owner = 1
		return plan.Step(e, now)
	}

	for from := int64(0); plan.Stage() != Done; now = now.Add(50 * time.Millisecond) {
		step(moment.Event{Step: moment.Positioned, Topic: "in", From: from, To: from})
		plan.Tick(facts, now)
		to := min(plan.Limit(in), 200)
		if to == from {
			continue
		}

		step(moment.Event{Step: moment.Fetched, Topic: "in", From: from, To: to})
		for i := range to - from {
			if step(moment.Event{Step: moment.Sending, Topic: "out", Transactional: true, Records: 1}).Action == Refuse {
				return i + 1, to - from
			}
			step(moment.Event{Step: moment.Stored, Topic: "out", Transactional: true})
		}
		step(moment.Event{Step: moment.Committed, Topic: "in", From: from, To: to})
		from = to
	}
	return 0, 0
}

func TestTheSeedChoosesWhichSendOfATransactionFails(t *testing.T) {
	positions := map[string]int{}
	for seed := 1; seed <= 5; seed++ {
		switch refused, sends := refusedSend(NewAimed(pipeline(seed), []Kind{Abort})); refused {
		case 0:
			t.Errorf("seed %d refuses no send", seed)
		case sends:
			positions["last"]++
		case 1:
			positions["first"]++
		default:
			positions["middle"]++
		}
	}
	if len(positions) != 3 || positions["last"] < 2 {
		t.Errorf("five seeds refuse the sends %v", positions)
	}
}
