package workload

import (
	"fmt"
	"time"

	"seedlog/node/config"
	"seedlog/scenarios/internal/harness"
)

// drawTimestamps makes the producers use timestamps far in the past or the future, as a replay or a wrong clock does.
// It applies to half of the runs with retention and compaction, tiered storage or a backup.
func drawTimestamps(r *harness.Run, _ *Clients) {
	rng := r.Rand("timestamps")
	background := r.Tiers != nil || r.Settings["log.cleaner.backoff.ms"] != "" || r.Settings[config.BackupRecords] != ""
	if !background || rng.IntN(2) > 0 {
		return
	}
	for _, topic := range r.Topics {
		shift := harness.LogUniform(rng, time.Hour, 20*365*day)
		if rng.IntN(3) > 0 {
			if topic.Name != keyedTopic && topic.Name != expiringTopic {
				shift = min(shift, 2*day) // the checks expect the other topics to keep their records, within the default retention
			}
			shift = -shift
		}
		topic.TimestampShift = shift
		topic.UnshiftedPercent = oneOf(rng, 0, 0, 10, 50, 90)
		r.TopicText = append(r.TopicText, fmt.Sprintf("%s shifts %d%% of the timestamps by %v", topic.Name, 100-topic.UnshiftedPercent, shift.Round(time.Hour)))
	}
}
