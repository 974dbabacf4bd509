package disaster

// This file checks what a [Rollback] does to the records and offsets of disks that are old or have lost files.

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/world"
)

// keepRestored adds to d.partitions the batches that were uploaded and on every replica when the disks and the bucket
// were copied. The store may have dropped them since, but only a deletion that the copy records may erase them.
func (d *rollbackDrill) keepRestored(copied bucket) error {
	for _, l := range d.partitions {
		p := d.image().Partition(l.topic.ID, l.index)
		i := slices.IndexFunc(copied.logs, func(r remote.Log) bool { return r.Location == remote.Location{Topic: l.topic.ID, Partition: l.index} })
		if p == nil || i < 0 {
			continue
		}
		var restored []logfile.Batch
		for _, s := range copied.logs[i].Listed() {
			restored = append(restored, s.Batches...)
		}
		for _, m := range d.nodes {
			if f := find(foldersIn(m.before), l.name(), l.topic.ID); f != nil {
				local := batchSet{}
				start := max(f.start, copied.logs[i].Start, p.Removals.DeletedBelow)
				local.add(l.topic.ID, l.index, f.batches)
				restored = slices.DeleteFunc(restored, func(b logfile.Batch) bool { return b.Base < start || b.Last >= l.start || !local.has(l, b) })
			}
		}
		l.batches = append(restored, l.batches...)
	}
	return nil
}

// loseSoleFiles removes all segments or the topic ID of each sole replica that has a recovery point.
func (d *rollbackDrill) loseSoleFiles(state *Check) {
	d.usedOffsets = map[*expectedLog]int64{}
	for _, s := range state.r.Servers {
		fs := state.survivors[s.ID].files
		for _, l := range d.partitions {
			f := find(foldersIn(fs), l.name(), l.topic.ID)
			if f == nil || len(state.r.Servers) > 1 || s.Recovery.ReadCheckpoint(path.Dir(f.path) + "/recovery-point-offset-checkpoint")[l.name()] == 0 {
				continue
			}
			d.usedOffsets[l] = f.last().Last + 1
			if id := f.path + "/partition.metadata"; state.rng.IntN(2) == 0 {
				l.batches = slices.DeleteFunc(l.batches, func(b logfile.Batch) bool { return b.Last >= f.start })
				maps.DeleteFunc(fs, func(name string, _ []byte) bool { return path.Dir(name) == f.path && path.Ext(name) == ".log" })
			} else {
				fs[id] = oracle.WithoutTopicID(state.rng, fs[id])
				if fs[id] == nil {
					delete(fs, id)
				}
			}
		}
	}
}

// requireNoReuse requires that no partition in d.usedOffsets acknowledges a record at an offset that it has used.
func (d *rollbackDrill) requireNoReuse() error {
	d.world.Run(nil, 5*time.Second)
	return d.do(func(t *task.T, c world.Conn) error {
		batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: t.UnixMilli()}})
		for _, l := range d.partitions {
			if offset, err := c.Produce(t, d.nodes[0].Addr(), l.topic.Name, l.index, batch); err == nil && offset < d.usedOffsets[l] {
				return fmt.Errorf("%s: offset %d is assigned again", l.name(), offset)
			}
		}
		return nil
	})
}
