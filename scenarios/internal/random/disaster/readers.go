package disaster

// This file checks what package readers says about the groups that have read the old cluster.

import (
	"bytes"
	"fmt"
	"slices"

	"seedlog/checker/logfile"
	"seedlog/clock/task"
	"seedlog/node/readers"
)

// checkReaders follows writeLogs. It takes each replica of the old cluster for the last one that a group has read, and judges
// that group as `cluster health` does. The group must go back if it would skip the new record, by that advice or by its own
// check of the leader epoch. It must be left alone if the recovered log has all that it has read.
func (d *drill) checkReaders() error {
	return d.do(func(t *task.T, c *conn) error {
		for _, m := range d.nodes {
			folders := m.before.folders()
			for _, l := range d.logs {
				if f := find(folders, l.name(), l.topic.ID); f != nil && len(f.batches) > 0 {
					if err := d.checkReader(t, c, l, f.last()); err != nil {
						return fmt.Errorf("a group that has read %s on %s: %w", l.name(), m.Name, err)
					}
				}
			}
		}

		// The lost replicas are seldom ahead, so also try a group that has read a few more records of the last leader.
		for _, l := range d.logs {
			ahead := logfile.Batch{Epoch: l.batches[len(l.batches)-1].Epoch, Last: l.written + d.rng.Int64N(3)}
			if err := d.checkReader(t, c, l, ahead); err != nil {
				return fmt.Errorf("a group that was ahead of the recovered %s: %w", l.name(), err)
			}
		}
		return nil
	})
}

func (d *drill) checkReader(t *task.T, c *conn, l *expectedLog, last logfile.Batch) error {
	log := readers.Log{Partition: readers.Partition{Topic: l.topic.Name, Index: l.index}, EpochEnds: map[int32]int64{}}
	var current int32
	if err := d.atLeader(t, l, func(addr string) error {
		stats, _ := d.survived[0].Incarnation().Node.Stats()
		current = stats.Metadata.Partition(l.topic.ID, l.index).LeaderEpoch
		for _, epoch := range []int32{0, last.Epoch, current} {
			end, err := c.epochEnd(t, addr, l.topic.Name, l.index, current, epoch)
			if err != nil {
				return err
			} else if end >= 0 {
				log.EpochEnds[epoch] = end
			}
		}
		return nil
	}); err != nil {
		return err
	}
	log.End = log.EpochEnds[current]
	if last.Epoch < 0 || last.Epoch >= current { // a fault has damaged the epoch, which is outside the CRC
		return nil
	}

	offset := last.Last + 1
	survives := slices.ContainsFunc(l.batches, func(b logfile.Batch) bool { return bytes.Equal(b.Raw, last.Raw) })
	for _, epoch := range []int32{last.Epoch, readers.Unknown} {
		r := readers.Recovery{Logs: []readers.Log{log}, Seek: func(string, ...string) string { return "" }}
		r.Groups = []readers.Group{{Commits: []readers.Commit{{Partition: log.Partition, Offset: offset, Epoch: epoch}}}}
		resumes := offset
		if end, known := log.EpochEnds[epoch]; known && offset <= log.End {
			resumes = min(offset, end) // health cannot see this group, but a client that tracks epochs finds the truncation (KIP-320)
		}
		for _, risk := range r.Risks() {
			resumes = risk.Moves[0].To
			d.r.World.Probe("recovery-reader-moved")
		}

		// Without an epoch, nothing shows that new records have passed a commit. The manual keeps the producers stopped for that reason.
		detectable := epoch != readers.Unknown || offset > log.End
		switch {
		case resumes > l.written && detectable:
			return fmt.Errorf("from offset %d in epoch %d it resumes at %d, and skips the new record at %d", offset, epoch, resumes, l.written)
		case resumes != offset && survives:
			return fmt.Errorf("it goes back from offset %d in epoch %d to %d, although none of its records is lost", offset, epoch, resumes)
		}
	}
	return nil
}
