package disaster

// This file tracks the records of a [Rollback].

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/world"
)

// committedLogs returns the batches of the tiered partitions with unlimited retention, from the log start on. The
// state must be that at the end of the run, when the replicas agree.
func committedLogs(state *Check) (logs []*expectedLog) {
	r := state.r
	var folders [][]*folder
	for _, s := range r.Servers {
		folders = append(folders, foldersIn(state.survivors[s.ID].files))
	}
	for _, topic := range r.Topics {
		settings := r.Rec.TopicConfigs(topic.Name)
		if !r.IsTiered(topic.Name) || settings["cleanup.policy"]+settings["retention.ms"]+settings["retention.bytes"] != "" {
			continue
		}
		for i := range topic.Partitions {
			uploaded := r.Bucket.Log(remote.Location{Topic: topic.ID, Partition: i})
			l := &expectedLog{topic: topic, index: i, start: uploaded.Start, written: -1}
			for _, s := range uploaded.Listed() {
				l.batches = append(l.batches, s.Batches...)
			}
			for j, s := range r.Servers {
				if f := find(folders[j], l.name(), topic.ID); f != nil {
					l.start = max(l.start, checkpointedStart(state.survivors[s.ID].files, f.path))
					l.batches = append(l.batches, f.batches...)
				}
			}
			slices.SortStableFunc(l.batches, func(a, b logfile.Batch) int { return cmp.Compare(a.Base, b.Base) })
			l.batches = slices.CompactFunc(l.batches, func(a, b logfile.Batch) bool { return a.Base == b.Base })
			l.batches = slices.DeleteFunc(l.batches, func(b logfile.Batch) bool { return b.Last < l.start || client.CountsAsEmpty(&b) })
			logs = append(logs, l)
		}
	}
	return logs
}

// batchSet is a set of batches of any partitions.
type batchSet map[batchID]bool

type batchID struct {
	topic     [16]byte
	partition int32
	raw       string
}

func (s batchSet) add(topic [16]byte, partition int32, batches []logfile.Batch) {
	for _, b := range batches {
		s[batchID{topic, partition, string(b.Raw)}] = true
	}
}

func (s batchSet) has(l *expectedLog, b logfile.Batch) bool {
	return s[batchID{l.topic.ID, l.index, string(b.Raw)}]
}

// inStore returns the batches of the segment objects whose keys pass the filter.
func (d *rollbackDrill) inStore(filter func(key string) bool) batchSet {
	held := batchSet{}
	for _, key := range d.world.Store.Keys(remote.Root) {
		if at, kind, ok := remote.ParseKey(key); ok && kind == remote.SegmentKind && filter(key) {
			object, _ := d.world.Store.Object(key)
			batches, _, _ := logfile.Scan(object)
			held.add(at.Topic, at.Partition, batches)
		}
	}
	return held
}

// onDisks returns the batches on the nodes' disks.
func (d *rollbackDrill) onDisks() batchSet {
	held := batchSet{}
	for _, m := range d.nodes {
		held.addFolders(foldersIn(copyOf(m.Disk)))
	}
	return held
}

// addFolders adds the batches of a disk's logs, including those that a broker has set aside in "-stray" folders. It leaves
// out the "-delete" folders, such as the old copy of a moved log, because the broker has already decided to remove them.
func (s batchSet) addFolders(folders []*folder) {
	for _, f := range folders {
		name := f.path
		if strings.HasSuffix(name, "-stray") {
			name = name[:strings.LastIndexByte(name, '.')]
		}
		isLog := strings.Contains(oracle.Base(name), "-") // an operator's folder may have segments too
		if isLog && !strings.HasSuffix(name, "-delete") {
			s.add(f.topic, oracle.PartitionOfFolder(name), f.batches)
		}
	}
}

// keepHeld reduces d.partitions to the batches that exist when the drill begins. The disks count only if they are
// current, because a batch on an older disk may not have been committed yet.
func (d *rollbackDrill) keepHeld(disksCurrent bool) {
	held := d.inStore(d.r.Bucket.Needs)
	if disksCurrent {
		maps.Copy(held, d.onDisks())
	}
	d.keepOnly(held)
}

// keepOnly reduces d.partitions to the given batches.
func (d *rollbackDrill) keepOnly(held batchSet) {
	for _, l := range d.partitions {
		l.batches = slices.DeleteFunc(l.batches, func(b logfile.Batch) bool { return !held.has(l, b) })
	}
}

// requireHeld requires that each batch of d.partitions is still on a disk or in the store.
func (d *rollbackDrill) requireHeld() error {
	held := d.inStore(func(string) bool { return true })
	maps.Copy(held, d.onDisks())
	for _, l := range d.partitions {
		for _, b := range l.batches {
			d.r.Count(checker.Rollbacks, 1)
			if !held.has(l, b) {
				return fmt.Errorf("%s: batch %d-%d of epoch %d is erased", l.name(), b.Base, b.Last, b.Epoch)
			}
		}
	}
	return nil
}

// writeSome produces a few batches to each partition that accepts writes. Each batch that it can fetch back is
// added to d.partitions, and so must not be erased.
func (d *rollbackDrill) writeSome() error {
	image := d.image()
	return d.do(func(t *task.T, c world.Conn) error {
		for _, l := range d.partitions {
			p := image.Partition(l.topic.ID, l.index)
			for _, records := range d.nextBatches(l, t.UnixMilli()) {
				if p == nil || p.Leader < 0 {
					break
				}
				addr := d.nodes[p.Leader-1].Addr()
				batch := client.Encode(client.NoProducer, records)
				offset, err := c.Produce(t, addr, image.TopicByID(l.topic.ID).Name, l.index, batch)
				if err != nil {
					break
				}
				if got, err := c.Fetch(t, addr, l.topic.ID, l.index, offset); err == nil {
					l.batches = append(l.batches, got[0])
				}
			}
		}
		return nil
	})
}

// nextBatches returns the records for one call of writeSome. They often differ from those of the previous call only in
// their values, as when an application processes its input again after a rollback.
func (d *rollbackDrill) nextBatches(l *expectedLog, nowMs int64) [][]client.Record {
	if d.lastBatches[l] == nil || d.rng.IntN(2) == 0 {
		d.lastBatches[l] = nil
		for range d.rng.IntN(8) {
			d.lastBatches[l] = append(d.lastBatches[l], slices.Repeat([]client.Record{{Timestamp: nowMs}}, 1+d.rng.IntN(20)))
		}
	}

	for _, records := range d.lastBatches[l] {
		records[0].Value = fmt.Appendf(nil, "%08x", d.rng.Uint32())
	}
	return d.lastBatches[l]
}

// requireReports requires that each partition is readable, or that its leader reports a problem with the store.
func (d *rollbackDrill) requireReports() error {
	return d.consume(func(l *expectedLog, leader *machine) bool {
		n := leader.Incarnation().Node
		for _, p := range n.Replicas() {
			if p.Log().TopicID() == l.topic.ID && p.Log().Partition() == l.index && p.Tier.Stats().Err != nil {
				return true
			}
		}
		return false
	})
}

// readAll requires that each partition is readable.
func (d *rollbackDrill) readAll() error {
	return d.consume(func(*expectedLog, *machine) bool { return false })
}

// consume reads each partition in order, as a consumer does, until a fetch fails and mayStop returns true. It
// requires every batch of d.partitions, except those that exist only on a follower.
func (d *rollbackDrill) consume(mayStop func(l *expectedLog, leader *machine) bool) error {
	stored := d.inStore(d.r.Bucket.Needs)
	for _, l := range d.partitions {
		if len(l.batches) == 0 {
			continue
		}
		p := d.image().Partition(l.topic.ID, l.index)
		if p == nil {
			return fmt.Errorf("%s does not exist", l.name())
		}
		// A DeleteRecords that timed out may be recorded and not applied. The next leader then applies it.
		deleted := p.Removals.DeletedBelow
		seen := batchSet{}
		offset := max(l.batches[0].Last, deleted)
		stopped := false
		if offset > l.batches[len(l.batches)-1].Last {
			continue
		}
		var leader *machine
		if err := d.do(func(t *task.T, c world.Conn) (err error) {
			for err == nil && !stopped && offset <= l.batches[len(l.batches)-1].Last {
				err = d.atLeader(t, l, func(addr string) error {
					leader = d.nodes[slices.IndexFunc(d.nodes, func(m *machine) bool { return m.Addr() == addr })]
					got, err := c.Fetch(t, addr, l.topic.ID, l.index, offset)
					if err == nil {
						seen.add(l.topic.ID, l.index, got)
						offset = got[len(got)-1].Last + 1
					} else {
						stopped = mayStop(l, leader)
						if stopped {
							return nil
						}
					}
					return err
				})
			}
			return err
		}); err != nil {
			return fmt.Errorf("%s: a consumer stops at offset %d: %w", l.name(), offset, err)
		}
		local := cmp.Or(find(foldersIn(copyOf(leader.Disk)), l.name(), l.topic.ID), new(folder))
		for _, b := range l.batches {
			same := func(x logfile.Batch) bool { return bytes.Equal(x.Raw, b.Raw) }
			if b.Last >= deleted && b.Last < offset && !seen.has(l, b) && (stored.has(l, b) || slices.ContainsFunc(local.batches, same)) {
				return fmt.Errorf("%s: a consumer skips batch %d-%d", l.name(), b.Base, b.Last)
			}
		}
	}
	return nil
}
