package audit

import (
	"slices"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/audit/diagnose"
)

// ShortCommits explains, for each group and each topic of the input, why the commits have not reached its end. The
// caller must not pause or kill a node during the call.
func (a *Audit) ShortCommits() (lines []string) {
	a.mu.Lock()
	r := a.newReport()
	uses := a.partitionUses()
	positions := map[consumerKey]int64{}
	for key, offset := range a.positions {
		positions[key] = *offset
	}
	a.mu.Unlock()

	lags := map[subscription][]diagnose.Lag{}
	live.Main(live.New(live.Options{}), func(t *task.T) {
		read := tails{}
		for key, offset := range positions {
			topic := r.image.TopicByID(key.partition.Topic)
			if topic == nil || !r.isRealInput(key.partition) {
				continue
			}
			tl := read.read(t, r, key.partition, nil)
			if tl == nil || len(tl.records) == 0 {
				continue
			}

			left := tl.records.without(spans{{0, max(offset, 0)}})
			s := subscription{key.name, topic.Name}
			lags[s] = append(lags[s], diagnose.Lag{
				Partition: key.partition.Partition, Records: tl.records.size(),
				Uncommitted: left.size(), Unfetched: left.without(uses[key.partition].fetched).size(),
			})
		}
	})

	for s := range lags {
		slices.SortFunc(lags[s], func(x, y diagnose.Lag) int { return int(x.Partition - y.Partition) })
		if line := diagnose.ShortCommits(s.group, s.topic, lags[s]); line != "" {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return lines
}
