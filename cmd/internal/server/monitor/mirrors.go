package monitor

import "seedlog/node/mirror"

var (
	mirrorLag = describe("mirror_lag_offsets",
		"Offsets of the source that the led partitions of a mirror have not committed, as of the source's last response.", "source", "topic")
	mirrorAge = describe("mirror_age_seconds",
		"Time since the led partitions of a mirror were last known to have all of the source's records.", "source", "topic")
	mirrorPartitions = describe("mirror_partitions", "Led partitions of a read-only mirror.", "source", "topic", "state", "condition")
	mirrorFailing    = describe("mirror_failing_partitions", "Led partitions that are not being copied because of a failure.", "source")
	mirrorProblems   = describe("mirror_sync_problems", "Failures to follow the source's topics, settings or group offsets.", "source")
	mirrorBytes      = describe("mirror_copied_bytes_total", "Bytes copied from the source.", "source")
)

// mirrors reports the metrics of mirroring. Only the first maxSeries topics get series of their own.
func (s scrape) mirrors(stats mirror.Stats, maxSeries int) {
	failing := map[string]float64{}
	problems := map[string]float64{}
	for source, bytes := range stats.CopiedBytes {
		failing[source] = 0
		problems[source] = 0
		s.counter(mirrorBytes, float64(bytes), source)
	}
	for _, p := range stats.Problems {
		problems[p.Source] += oneIf(!p.Notice)
	}
	for source, n := range problems {
		s.gauge(mirrorProblems, n, source)
	}
	for i, topic := range stats.Topics {
		lag := int64(-1)
		counts := map[mirror.Condition]float64{}
		for _, p := range topic.Partitions {
			counts[p.Condition]++
			failing[topic.Source] += oneIf(p.Condition.Failing() || topic.State == mirror.Failed)
			if p.Lag() >= 0 {
				lag = max(lag, 0) + p.Lag()
			}
		}
		if i >= maxSeries {
			continue
		}
		if age := topic.AgeSeconds(stats.NowMs); age >= 0 {
			s.gauge(mirrorAge, float64(age), topic.Source, topic.Name)
		}
		if lag >= 0 {
			s.gauge(mirrorLag, float64(lag), topic.Source, topic.Name)
		}
		for condition, n := range counts {
			s.gauge(mirrorPartitions, n, topic.Source, topic.Name, string(topic.State), string(condition))
		}
	}
	for source, n := range failing {
		s.gauge(mirrorFailing, n, source)
	}
}
