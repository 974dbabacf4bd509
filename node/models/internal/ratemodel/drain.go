package ratemodel

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/internal/handover"
	"seedlog/node/partition"
	"seedlog/sim/model"
)

// checkDrain stops a leader whose followers lack different amounts in different partitions. Each follower copies one
// record a second, unless it has failed. The stop must wait for exactly as long as the others need, and then avoid the
// failed ones. It may wait longer only if all followers have failed.
func checkDrain(t *model.T) {
	const logEnd, partitions, silence = 100, 3, 10 * time.Second
	var missing [2][partitions]int64
	var failed [2]bool
	needed := time.Second
	for id := range missing {
		failed[id] = t.OneIn(3, "failed")
		total := int64(0)
		for p := range partitions {
			missing[id][p] = model.Range[int64](t, "missing", 0, 8)
			total += missing[id][p]
		}
		if !failed[id] {
			needed = max(needed, time.Duration(total)*time.Second)
		}
	}

	survey := func() (s handover.Survey) {
		for p := range partitions {
			var successors []partition.Successor
			for id := range missing {
				n := missing[id][p]
				successors = append(successors, partition.Successor{ID: int32(id), End: logEnd - n, Behind: n > 0, Loses: n > 0})
			}
			s.Add(successors)
		}
		return s
	}
	firstIncomplete := func(id int) int { return slices.IndexFunc(missing[id][:], func(n int64) bool { return n > 0 }) }

	drain := handover.NewDrain(survey(), silence, 0)
	took := time.Duration(0)
	for goesOn := true; goesOn && took < time.Minute; goesOn = drain.GoesOn(survey(), clock.Instant(took)) {
		took += time.Second
		for id := range missing {
			if p := firstIncomplete(id); p >= 0 && !failed[id] {
				missing[id][p]--
			}
		}
	}

	last := survey()
	for id := range missing {
		t.Same("the follower is avoided", slices.Contains(last.Avoided(), int32(id)), failed[id] && firstIncomplete(id) >= 0)
	}
	if len(last.Avoided()) == len(missing) {
		needed = silence
	}
	t.Same("the length of the drain", took, needed)
}
