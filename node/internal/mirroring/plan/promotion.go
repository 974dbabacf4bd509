package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/mirror"
)

// Behind returns what a planned promotion would lose now, or "" if it would lose no record. sourceEnds are the
// log end offsets of the source's partitions.
func Behind(partitions []mirror.Partition, sourceEnds []int64) string {
	if len(partitions) != len(sourceEnds) {
		return fmt.Sprintf("the source has %d partitions, and the mirror has %d", len(sourceEnds), len(partitions))
	}
	for i, p := range partitions {
		switch end := sourceEnds[i]; {
		case p.Condition != mirror.Copying:
			return describeCondition(p)
		case p.HighWatermark != end || p.LogEnd != end:
			return fmt.Sprintf("partition %d is committed up to offset %d, and the source's log ends at %d", i, p.HighWatermark, end)
		case len(p.Open) > 0:
			return fmt.Sprintf("producer %d has an open transaction in partition %d", p.Open[0].ProducerID, i)
		}
	}
	return ""
}

// Compared returns nil if the source is known to have all of the mirror's records: every partition is copying,
// and the source's log is at least as long. A partition still counts as copying while its Fetch waits for a
// source that has gone away. So the caller must read sourceEnds after it has collected the partitions' status.
func Compared(partitions []mirror.Partition, sourceEnds []int64) *Failure {
	for i, p := range partitions {
		if p.Condition != mirror.Copying {
			return Failf(p.Condition, "%s", describeCondition(p))
		}
		if i >= len(sourceEnds) || sourceEnds[i] < p.LogEnd {
			return Failf(mirror.Truncated, "the source has not confirmed that partition %d reaches offset %d", i, p.LogEnd)
		}
	}
	return nil
}

func describeCondition(p mirror.Partition) string {
	return strings.TrimSuffix(fmt.Sprintf("partition %d is %s: %s", p.Index, p.Condition, p.Detail), ": ")
}

// NextPromotionStep returns the change that advances a mirror in the state Promoting, or what to wait for. The log
// ends and open transactions are recorded before the leaders abort anything, so that no election changes either.
func NextPromotionStep(l *link.Link, partitions []mirror.Partition) (step link.Change, waiting string) {
	var open []mirror.Transaction
	var ends []int64
	for _, p := range partitions {
		switch {
		case p.Condition != mirror.Stopped:
			return step, describeCondition(p)
		// A marker that is being appended closes its transaction before it raises the log end. Only the last stable
		// offset shows that such a marker is not yet committed.
		case p.HighWatermark < p.LogEnd, len(p.Open) == 0 && p.LastStable < p.LogEnd:
			return step, fmt.Sprintf("partition %d is not yet replicated to min.insync.replicas replicas", p.Index)
		}
		open, ends = append(open, p.Open...), append(ends, p.LogEnd)
	}
	step = l.Change(link.Finish)
	switch recorded := l.Get(link.AbortedSetting) != ""; {
	case recorded && len(open) > 0:
		return link.Change{}, fmt.Sprintf("partition %d is aborting its open transactions", open[0].Partition)
	case len(open) > 0:
		step.Kind, step.LogEnds, step.Text = link.RecordAborts, ends, link.EncodeAborted(open)
	case !recorded:
		step.LogEnds = ends
	}
	return step, ""
}

// Quiet measures for how long a topic of the source has been unused.
type Quiet struct {
	ends    []int64
	offsets uint64
	since   clock.Instant
}

// Observe takes the source's end offsets and a digest of its group offsets, which were read between the two given
// times. It returns for how long they have certainly been unchanged, or a negative duration if they have changed.
func (q *Quiet) Observe(ends []int64, offsets uint64, from, to clock.Instant) time.Duration {
	if !slices.Equal(q.ends, ends) || q.offsets != offsets {
		*q = Quiet{ends, offsets, to}
		return -1
	}
	return from.Sub(q.since)
}

// ChangedSettings returns those of the source's settings that the mirror must still adopt.
func ChangedSettings(l *link.Link, source map[string]string) map[string]string {
	changed := map[string]string{}
	for _, name := range link.Followed() {
		own, set := l.Settings.Get(name)
		if value, ok := source[name]; ok && (!set || own != value) && l.Follows(name) {
			changed[name] = value
		}
	}
	return changed
}

// InitialSettings returns the settings of a new mirror. Where the source does not reveal its cleanup settings,
// the mirror keeps everything, because this cluster's defaults could delete records that the source keeps.
func InitialSettings(source map[string]string) map[string]string {
	settings := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	maps.Copy(settings, source)
	return settings
}
