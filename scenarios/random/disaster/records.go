package disaster

import (
	"bytes"
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/world"
)

// expectedLog is what a partition must serve after the quorum has been recovered.
type expectedLog struct {
	topic   *client.Topic
	index   int32
	start   int64
	batches []logfile.Batch
	// written is the offset of the record that writeLogs added after the recovery, or -1.
	written int64
	// readers follows those who have read the old cluster, or is nil.
	readers *reuse.Partition
}

func (l *expectedLog) name() string { return fmt.Sprintf("%s-%d", l.topic.Name, l.index) }

// expectLogs sets what each partition must serve after the recovery: the most up-to-date log among its
// surviving replicas. It skips topics with retention or compaction settings.
func (d *drill) expectLogs() error {
	folders := make(map[int32][]*folder)
	for _, m := range d.survived {
		folders[m.server.ID] = foldersIn(m.before)
		d.expectKept(m, m.before)
	}
	recovered, err := d.recoveredImage()
	if err != nil {
		return err
	}
	for _, topic := range d.r.Topics {
		settings := d.r.Rec.TopicConfigs(topic.Name)
		state := recovered.TopicByID(topic.ID)
		if state == nil || settings["cleanup.policy"]+settings["retention.ms"]+settings["retention.bytes"] != "" {
			continue
		}
		for i, p := range state.Partitions {
			// The metadata may record a DeleteRecords that no surviving replica has applied. The next leader applies it.
			l := &expectedLog{topic: topic, index: int32(i), start: p.Removals.DeletedBelow, written: -1}
			best := new(folder)
			for _, id := range p.Replicas {
				if f := find(folders[id], l.name(), topic.ID); f != nil {
					l.start = max(l.start, f.start)
					best = slices.MaxFunc([]*folder{best, f}, compareFolders)
				}
			}
			l.batches = best.batches
			if len(l.batches) > 0 {
				l.addRemote(d.bucket.logs)
				d.logs = append(d.logs, l)
			}
		}
	}
	return nil
}

// expectDeletions raises the expected log start offsets to those of the given folders, which are on the disk
// of a lost node that is about to rejoin. That node may have applied DeleteRecords requests that the survivors
// missed, and these take effect when it leads. Records written after the recovery must remain.
func (d *drill) expectDeletions(folders []*folder) {
	for _, l := range d.logs {
		if f := find(folders, l.name(), l.topic.ID); f != nil {
			l.start = max(l.start, min(f.start, l.written))
		}
	}
}

// addRemote puts the partition's batches from the object store at the front of l.batches. It keeps the later
// local batches only if they continue the remote ones.
func (l *expectedLog) addRemote(logs []remote.Log) {
	i := slices.IndexFunc(logs, func(r remote.Log) bool { return r.Location.Topic == l.topic.ID && r.Location.Partition == l.index })
	if i < 0 {
		return
	}
	r := &logs[i]
	l.start = max(l.start, r.Start)
	if len(r.Entries) == 0 {
		return
	}
	var batches []logfile.Batch
	for _, s := range r.Listed() {
		batches = append(batches, s.Batches...)
	}
	next := slices.IndexFunc(l.batches, func(b logfile.Batch) bool { return b.Base >= r.End })
	if next == 0 || (next > 0 && bytes.Equal(l.batches[next-1].Raw, batches[len(batches)-1].Raw)) {
		batches = append(batches, l.batches[next:]...)
	}
	l.batches = batches
}

// atLeader calls request with the address of the partition's current leader, and retries until it succeeds or
// a minute has passed.
func (d *drill) atLeader(t *task.T, l *expectedLog, request func(addr string) error) error {
	return world.Retry(t, func() error {
		stats, _ := d.survived[0].Incarnation().Node.Stats()
		p := stats.Metadata.Partition(l.topic.ID, l.index)
		if p.Leader == meta.NoLeader {
			return fmt.Errorf("it has no leader: %+v", *p)
		}
		return request(d.nodes[p.Leader-1].Addr())
	})
}

// readLogs fetches the partitions of d.logs and compares them with the expected batches. It skips a partition
// that has replicas outside its ISR, because that ISR may be below min.insync.replicas, which keeps the high
// watermark from advancing.
func (d *drill) readLogs() error {
	if err := d.await(d.hasLeaders); err != nil {
		return err
	}
	image := d.image()
	return d.do(func(t *task.T, c world.Conn) error {
		for _, l := range d.logs {
			if p := image.Partition(l.topic.ID, l.index); len(p.ISR) < len(p.Replicas) {
				continue
			}
			if err := d.read(t, c, l); err != nil {
				return fmt.Errorf("%s: %w", l.name(), err)
			}
		}
		return nil
	})
}

func (d *drill) hasLeaders() error {
	image := d.image()
	for _, l := range d.logs {
		if p := image.Partition(l.topic.ID, l.index); p.Leader == meta.NoLeader {
			return fmt.Errorf("%s has a surviving replica and no leader: %+v", l.name(), *p)
		}
	}
	return nil
}

func (d *drill) read(t *task.T, c world.Conn, l *expectedLog) error {
	var fetched []logfile.Batch
	next := func(offset int64) error {
		for len(fetched) > 0 && fetched[0].Last < offset {
			fetched = fetched[1:]
		}
		if len(fetched) > 0 {
			return nil
		}
		return d.atLeader(t, l, func(addr string) (err error) {
			fetched, err = c.Fetch(t, addr, l.topic.ID, l.index, offset)
			return err
		})
	}
	for _, want := range l.batches {
		if want.Last < l.start || client.CountsAsEmpty(&want) {
			continue
		}
		d.r.Count(checker.QuorumRecoveries, 1)
		if err := next(max(want.Base, l.start)); err != nil {
			return fmt.Errorf("offset %d: %w", want.Base, err)
		}
		if got := fetched[0]; !bytes.Equal(got.Raw, want.Raw) {
			return fmt.Errorf("batch %d-%d of epoch %d is read back as batch %d-%d of epoch %d",
				want.Base, want.Last, want.Epoch, got.Base, got.Last, got.Epoch)
		}
	}
	if l.written < 0 {
		return nil
	}
	l.readers.CatchUp(t, d.leader(t, c, l))
	if err := next(l.written); err != nil || !bytes.HasSuffix(fetched[0].Raw, []byte(afterRecovery+"\x00")) {
		return fmt.Errorf("offset %d, which was written after the recovery, is not served: %v", l.written, err)
	}
	return nil
}

const afterRecovery = "after the recovery"

// writeLogs adds a record to each partition. A lost node may have a different record at the same offset, which
// it must then truncate when it rejoins.
func (d *drill) writeLogs() error {
	return d.do(func(t *task.T, c world.Conn) error {
		for _, l := range d.logs {
			leader := d.leader(t, c, l)
			l.readers.PollAll(t, leader)
			if err := world.Retry(t, func() error {
				offset, ok := l.readers.Write(t, leader, 1, afterRecovery)
				l.written = offset
				if !ok {
					return fmt.Errorf("%s takes no record", l.name())
				}
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// compareReplicas returns an error if two replicas of a partition have different batches at the same offset.
func (d *drill) compareReplicas() error {
	image := d.image()
	folders := make(map[int32][]*folder)
	for _, m := range d.nodes {
		folders[m.server.ID] = foldersIn(copyOf(m.Disk))
	}
	for _, l := range d.logs {
		seen := make(map[int64][]byte)
		for _, id := range image.Partition(l.topic.ID, l.index).Replicas {
			f := find(folders[id], l.name(), l.topic.ID)
			if f == nil {
				return fmt.Errorf("node %d has no folder for %s", id, l.name())
			}
			for _, b := range f.batches {
				if other, ok := seen[b.Base]; b.Base >= max(f.start, l.start) && ok && !bytes.Equal(other, b.Raw) {
					return fmt.Errorf("the replicas of %s differ at offset %d", l.name(), b.Base)
				} else if b.Base >= f.start {
					seen[b.Base] = b.Raw
				}
			}
		}
	}
	return nil
}
