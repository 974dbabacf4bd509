package quorum

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/storage/checkpoint"
	"seedlog/storage/record"
)

// Publishing is reported to the simulator (task.Report) before the listeners get an image, and again
// when all of them have it.
type Publishing struct {
	Image *meta.Image
	Done  bool
}

func (h *Host) report(t *task.T, d *meta.Delta, done bool) {
	if task.Checked(t.Runtime()) {
		task.Report(t.Runtime(), Publishing{d.To, done})
	}
}

// publish hands the deltas to the listeners, in order, until t's group stops.
func (h *Host) publish(t *task.T) {
	for !t.Stopping() {
		seen := h.changed.Generation()
		h.mu.Lock()
		var d *meta.Delta
		if len(h.deltas) > 0 {
			d = h.deltas[0]
		}
		h.mu.Unlock()
		if d == nil {
			h.changed.Wait(t, seen, clock.Never)
			continue
		}
		if task.Buggify(t.Runtime(), "slow-metadata-listener") {
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		}
		h.history.files.awaitTopics(t, d)
		h.report(t, d, false)
		for _, l := range h.listeners {
			if t.Stopping() {
				return
			}
			l.MetadataChanged(t, d)
		}
		h.report(t, d, true)
		h.published.Store(d.To.Offset)
		h.mu.Lock()
		h.deltas[0], h.deltas = nil, h.deltas[1:]
		h.mu.Unlock()
		h.shown.Raise()
	}
}

// dueSnapshot is a snapshot to be written.
type dueSnapshot struct {
	image        *meta.Image
	lastTime     int64
	kraftVersion int16
	voters       []record.Voter
}

// snapshotDue returns when the replayed image is to be written to a snapshot.
func (h *Host) snapshotDue() clock.Instant {
	switch r := &h.replayed; {
	case !r.complete || r.sinceBytes == 0:
		return clock.Never
	case h.cfg.SnapshotBytes > 0 && r.sinceBytes >= h.snapshotBytes():
		return r.changedAt
	case h.cfg.SnapshotInterval > 0:
		return r.changedAt.Add(h.cfg.SnapshotInterval)
	}
	return clock.Never
}

// offerSnapshot asks for a snapshot if one is due.
func (h *Host) offerSnapshot() {
	if h.snapshotDue() > h.now {
		return
	}
	r := &h.replayed
	r.sinceBytes = 0
	h.mu.Lock()
	h.snapshot = &dueSnapshot{r.image, r.lastTime, r.kraft, r.voters}
	h.mu.Unlock()
	h.due.Raise()
}

// snapshotBytes is how much of the log is replayed between snapshots. On a full disk it is about
// the size of a snapshot, so that restarts and elections do not use up the reserve.
func (h *Host) snapshotBytes() int64 {
	if h.env.DiskFull != nil && h.env.DiskFull() {
		return min(h.cfg.SnapshotBytes, 16<<10+256*int64(h.replayed.image.NumPartitions()))
	}
	return h.cfg.SnapshotBytes
}

// takeSnapshots writes the snapshots that are due, until t's group stops. One that cannot be
// written costs nothing but the space of a longer log; the next is tried when it is due.
//
// A snapshot is not taken before every listener has seen what it contains: it does not say what
// was deleted, and a broker that is killed before it has deleted a topic's directories must find
// the deletion in the log when it comes back.
func (h *Host) takeSnapshots(t *task.T) {
	for !t.Stopping() {
		seen := h.due.Generation()
		h.mu.Lock()
		s := h.snapshot
		h.snapshot = nil
		h.mu.Unlock()
		if s == nil {
			h.due.Wait(t, seen, clock.Never)
			continue
		}
		if h.WaitPublished(t, s.image.Offset, clock.Never) != task.Woken {
			return
		}
		id := snapshotID{s.image.Offset + 1, s.image.Epoch}
		n, err := h.writeSnapshot(t, id, s)
		if err == nil {
			err = h.clean(t, id)
		}
		h.emit(SnapshotWritten{Offset: id.end, Epoch: id.epoch, Bytes: n, Err: err})
	}
}

// spaceAdmitter is a Log that keeps background work from using up the producers' disk space.
type spaceAdmitter interface {
	AdmitTemporary(t *task.T, bytes int64) error
}

func (h *Host) writeSnapshot(t *task.T, id snapshotID, s *dueSnapshot) (bytes int, err error) {
	b, err := encodeSnapshot(snapshotSpec{
		epoch: id.epoch, unixMilli: t.UnixMilli(), lastTimestamp: s.lastTime,
		kraftVersion: s.kraftVersion, voters: s.voters, records: s.image.Records(),
	})
	if err != nil {
		return 0, err
	}
	if log, ok := h.log.(spaceAdmitter); ok {
		if err := log.AdmitTemporary(t, int64(len(b))); err != nil {
			return 0, err
		}
	}
	return len(b), checkpoint.Replace(t, h.env.Disk, h.path+"/"+id.name(), b)
}
