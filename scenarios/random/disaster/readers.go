package disaster

// This file lets the readers of the old cluster continue in the recovered one. Package reuse judges what they see.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/world"
)

// otherWritesMax bounds the markers and dead letters that the recovered coordinators may write to a partition.
const otherWritesMax = 1000

// addReaders takes each replica of the old cluster for the last one that an application has read.
//
// A partition for which the plan finds no loss gets no reader, and must get no gap. Its lost replicas can be ahead only because
// the run went on after the survivors' disks were copied.
func (d *drill) addReaders() error {
	recovered, err := d.recoveredImage()
	if err != nil {
		return err
	}
	var old []*folder
	for _, m := range d.nodes {
		old = append(old, foldersIn(m.before)...)
	}

	for _, l := range d.logs {
		end := max(l.batches[len(l.batches)-1].Last+1, l.start)
		removals := recovered.Partition(l.topic.ID, l.index).Removals
		l.readers = reuse.New(d.r, l.topic.Name, l.index, removals.Gap.To)
		l.readers.AllowOthers(otherWritesMax)
		if !removals.Loss.Pending() && !slices.Contains(slices.Concat(d.plan.Lossy, d.plan.OutOfSync), l.name()) {
			l.readers.Lose(end, reuse.None)
			continue
		}

		positions := []int64{end + d.rng.Int64N(3)} // the lost replicas are seldom ahead
		start := l.start
		for _, f := range old {
			if find([]*folder{f}, l.name(), l.topic.ID) != nil {
				positions = append(positions, f.last().Last+1)
				start = max(start, f.start)
			}
		}
		for _, offset := range positions {
			if start <= end && offset >= start { // otherwise a lost node may bring a deletion along that overtakes the reader
				l.readers.AddReader(offset)
			}
		}
		l.readers.Lose(end, d.gapSize)
	}
	return nil
}

// leader returns the way to the partition's current leader.
func (d *drill) leader(t *task.T, c world.Conn, l *expectedLog) reuse.Leader {
	return func(req kmsg.Request) kmsg.Response {
		stats, _ := d.survived[0].Incarnation().Node.Stats()
		p := stats.Metadata.Partition(l.topic.ID, l.index)
		if p.Leader == meta.NoLeader {
			return nil
		}
		resp, _ := c.Do(t, d.nodes[p.Leader-1].Addr(), req, t.Now().Add(5*time.Second))
		return resp
	}
}
