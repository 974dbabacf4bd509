package restore

// This file plans the gaps that Spec.OffsetGap asks for.
//
// A restore loses the newest records. A reader that keeps its own offsets may have read them, and would skip the new
// records that get the same offsets. A gap leaves those offsets unused, so the reader continues with the first new record.
// But a reader that waits for the record before the end offset then waits for a new one, so the operator can choose the topics.

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/bucket"
	"seedlog/node/meta"
)

// MaxOffsetGap is the largest Spec.OffsetGap. A segment spans about two billion offsets, so larger gaps cost many files.
const MaxOffsetGap = 10_000_000_000

// partitionName identifies a line of a report.
type partitionName struct {
	topic string
	index int32
}

// gapEnds has the first offset after each partition's gap.
type gapEnds map[partitionName]int64

func endsOf(gaps []Lost) gapEnds {
	ends := make(gapEnds, len(gaps))
	for _, gap := range gaps {
		ends[partitionName{gap.Topic, gap.Partition}] = gap.End
	}
	return ends
}

// addGaps plans the gaps that the spec asks for. It first reads those of the restore that created the old cluster. That
// cluster's readers are beyond them, even if it was lost before it had backed them up.
func addGaps(t *task.T, spec *Spec, source objstore.Store, c *cluster) error {
	if spec.OffsetGap == 0 && len(spec.OffsetGapTopics) > 0 {
		return errors.New("--offset-gap-topic needs --offset-gap")
	}
	if spec.OffsetGap == 0 {
		return nil
	}
	if spec.OffsetGap < 0 || spec.OffsetGap > MaxOffsetGap {
		return fmt.Errorf("the offset gap is %d, and must be between 0 and %d", spec.OffsetGap, int64(MaxOffsetGap))
	}
	topics, err := c.gapTopics(spec.OffsetGapTopics)
	if err != nil {
		return err
	}

	var earlier plan
	_, err = bucket.Read(t, source, bucket.RestoreKey, &earlier)
	if err != nil && !bucket.IsLost(err) {
		return err
	}
	if errors.Is(err, bucket.ErrDamaged) {
		c.warnf("%s is damaged. If the last restore left a gap that has no backup, readers may be beyond the new gap.", bucket.RestoreKey)
	}
	if earlier.ClusterID == spec.Format.ClusterID { // another node has stored the plan of this very restore
		earlier = plan{}
	}
	c.planGaps(topics, spec.OffsetGap, endsOf(earlier.Report.Gaps))
	return nil
}

// gapTopics returns the topics that get a gap: those with the given names, or all if there are no names. A mirror gets none,
// because its offsets are its source's.
func (c *cluster) gapTopics(names []string) ([]*topic, error) {
	var topics []*topic
	left := slices.Clone(names)
	for _, t := range c.sorted() {
		named := slices.Contains(names, t.name)
		switch {
		case named && mirrors(t.settings):
			return nil, fmt.Errorf("--offset-gap-topic: %q is a mirror, which must keep the offsets of its source", t.name)
		case t.name == meta.OffsetsTopic, mirrors(t.settings):
		case named, len(names) == 0:
			topics = append(topics, t)
			left = slices.DeleteFunc(left, func(name string) bool { return name == t.name })
		}
	}
	if len(left) > 0 {
		return nil, fmt.Errorf("--offset-gap-topic: %q is not among the restored topics; --dry-run without that flag lists them", left[0])
	}
	return topics, nil
}

// planGaps gives each partition of the topics a gap of the given length.
func (c *cluster) planGaps(topics []*topic, length int64, earlier gapEnds) {
	var unknown []string
	for _, t := range topics {
		if t.backup == nil {
			unknown = append(unknown, t.name)
		}

		for _, p := range t.partitions {
			if p.unreadable {
				p.notes = append(p.notes, "It gets no gap, because its end is unknown.")
				continue
			}
			p.gapEnd = max(p.end(), earlier[partitionName{t.name, p.index}]) + length
			c.report.Gaps = append(c.report.Gaps, Lost{t.name, p.index, p.end(), p.gapEnd})
		}
	}
	if len(unknown) > 0 {
		c.warnf("These topics are not in the backup of records, so their readers may be beyond the gap: %s.", someNames(unknown))
	}
}
