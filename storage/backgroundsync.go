package storage

import (
	"cmp"
	"math"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/segment"
)

// A directory syncs the logs that were written, after DirConfig.SyncMs or DirConfig.SyncBytes. That bounds
// what a power loss can take. It then stores a segment point in each, which bounds what a recovery reads.
// Appends do not wait for any of it, and logs that were not written cost nothing.
//
//	 segment point     synced       written back       log end
//	───────┼─────────────┼───────────────┼────────────────┤
//	       └─────────── uncovered: a recovery reads this ─┘
const (
	// syncSteps is how many steps SyncBytes has. A log reports its growth in steps, so that appends
	// seldom take the directory's lock, and many slow logs cause no storm of small syncs.
	syncSteps = 128
	// A segment point takes four more syncs, so it is stored only to cover 1/pointShare of a step, and
	// that again for every producersPerShare producers that it holds.
	pointShare, producersPerShare = 16, 64
	// syncersMax tasks share a round, if each gets logsPerSyncer.
	syncersMax, logsPerSyncer = 4, 16
)

// growth is what was appended to a log since its background syncs. Under its Gate.
type growth struct {
	uncovered  int64 // bytes behind the segment point
	unreported int64 // bytes that the directory has not counted
	byAge      bool  // it is in syncBacklog.aged, or in that round
	bySize     bool  // the same for syncBacklog.grown
}

// syncBacklog is the logs that wait for a background sync. Guarded by the directory's mu.
type syncBacklog struct {
	aged    []*Log
	agedDue clock.Instant
	aging   bool // a task waits for agedDue

	grown      []*Log
	grownBytes int64
	draining   bool // a task syncs the grown logs

	writeback []writtenRange
	pacing    bool // a task starts the writeback
}

// syncStep is 0 if the directory does not sync by size.
func (d *Dir) syncStep() int64 { return (d.cfg.SyncBytes + syncSteps - 1) / syncSteps }

// grew notes n bytes that a recovery would have to read. The metadata log syncs every append, and is read
// in full at each start.
func (w *writer) grew(t *task.T, n int64) {
	if w.topic == MetadataTopic {
		return
	}
	d, g := w.Dir(), &w.growth
	g.uncovered += n
	g.unreported += n
	w.syncByAge(t)
	if step := d.syncStep(); step > 0 && g.unreported >= step {
		d.noteGrown(w.Log, g.unreported, !g.bySize)
		g.unreported, g.bySize = 0, true
	}
}

// syncByAge lists the log for the next round by age.
func (w *writer) syncByAge(t *task.T) {
	if d := w.Dir(); !w.growth.byAge && d.cfg.SyncMs > 0 {
		w.growth.byAge = true
		d.noteAged(w.Log, t.Now())
	}
}

// uncover notes that only the last n bytes of the log, which are durable, lack a segment point.
func (w *writer) uncover(t *task.T, n int64) {
	if w.growth.uncovered, w.growth.unreported = 0, 0; n >= w.pointBytes() {
		w.grew(t, n)
	} else {
		w.growth.uncovered = n
	}
}

// beginSyncs lists a loaded log for a background sync if it needs a segment point. Loading cannot do that:
// it does not hold the Gate, and it closes the log if another one fails.
func (w *writer) beginSyncs(t *task.T) { w.uncover(t, w.growth.uncovered) }

// pointBytes is the least that a new segment point must cover.
func (w *writer) pointBytes() int64 {
	step := cmp.Or(w.Dir().syncStep(), DefaultSyncBytes/syncSteps)
	return max(step/pointShare, 1) * int64(1+w.ProducerCount()/producersPerShare)
}

func (d *Dir) noteAged(l *Log, now clock.Instant) {
	b := &d.backlog
	d.mu.Lock()
	if len(b.aged) == 0 {
		b.agedDue = now.Add(time.Duration(min(d.cfg.SyncMs, maxDelayMs/2)) * time.Millisecond)
	}
	b.aged = append(b.aged, l)
	start := !b.aging
	b.aging = true
	d.mu.Unlock()
	if start {
		d.group.Go("sync by age "+d.path, d.syncAged)
	}
}

func (d *Dir) noteGrown(l *Log, n int64, list bool) {
	b := &d.backlog
	d.mu.Lock()
	if b.grownBytes += n; list {
		b.grown = append(b.grown, l)
	}
	start := !b.draining && b.grownBytes >= d.cfg.SyncBytes
	b.draining = b.draining || start
	d.mu.Unlock()
	if start {
		d.group.Go("sync by size "+d.path, d.syncGrown)
	}
}

// syncAged runs rounds by age while logs are written.
func (d *Dir) syncAged(t *task.T) {
	for b := &d.backlog; ; {
		d.mu.Lock()
		due, more := b.agedDue, len(b.aged) > 0
		b.aging = more
		d.mu.Unlock()
		if !more || !t.Sleep(due) {
			return
		}
		d.mu.Lock()
		logs := b.aged
		b.aged = nil
		d.mu.Unlock()
		d.syncRound(t, logs, func(g *growth) { g.byAge = false })
	}
}

// syncGrown runs rounds by size until the backlog is below SyncBytes.
func (d *Dir) syncGrown(t *task.T) {
	for b := &d.backlog; !t.Stopping(); {
		d.mu.Lock()
		logs, more := b.grown, b.grownBytes >= d.cfg.SyncBytes
		if b.draining = more; more {
			b.grown, b.grownBytes = nil, 0
		}
		d.mu.Unlock()
		if !more {
			return
		}
		d.syncRound(t, logs, func(g *growth) { g.bySize = false })
	}
}

// syncRound syncs the logs. unlist notes that a log must be listed again when it is written.
func (d *Dir) syncRound(t *task.T, logs []*Log, unlist func(*growth)) {
	n := min(1+len(logs)/logsPerSyncer, syncersMax)
	share := func(t *task.T, first int) {
		for i := first; i < len(logs) && !t.Stopping(); i += n {
			logs[i].syncInBackground(t, d, unlist)
		}
	}
	others := d.group.Sub("sync " + d.path)
	for first := 1; first < n; first++ {
		others.Go("sync "+d.path, func(t *task.T) { share(t, first) })
	}
	share(t, 0)
	others.Wait(t)
	others.Stop()
}

// pendingPoint is a segment point that is not durable yet.
type pendingPoint struct {
	folder.SegmentPoint
	seg         *segment.Segment
	covers      int64 // bytes behind the previous one
	indexSync   int64 // the value of indexSyncs.asked that includes it
	withdrawals int64
}

// syncInBackground syncs a log of d, and stores a segment point if that is worth it. A failure takes the
// log offline.
func (l *Log) syncInBackground(t *task.T, d *Dir, unlist func(*growth)) {
	var p *pendingPoint
	w := l.enter(t)
	if l.Dir() == d { // otherwise its new directory has listed it
		unlist(&w.growth)
		p = w.takePoint(t)
	}
	l.gate.Leave(t)
	if p == nil {
		_ = l.Flush(t)
		return
	}
	if l.syncUntil(t, func() bool { return l.indexSyncs.done >= p.indexSync }) != nil || l.storePoint(t, p) {
		return
	}
	l.enter(t)
	defer l.gate.Leave(t)
	w.growth.uncovered += p.covers
	w.syncByAge(t)
}

// takePoint describes the log's end and asks for the sync of the active indexes. It returns nil if no
// segment point is due.
func (w *writer) takePoint(t *task.T) *pendingPoint {
	if w.growth.unreported = 0; w.Err() != nil || w.growth.uncovered < w.pointBytes() || w.active().Size() == 0 {
		return nil
	}
	s := w.active()
	if w.folder.Load(t, s) != nil {
		return nil // a repair will follow
	}
	if err := s.WriteIndexes(t, true); err != nil {
		_ = w.failed(t, err)
		return nil
	}
	p := &pendingPoint{seg: s, covers: w.growth.uncovered, withdrawals: w.folder.Withdrawals()}
	w.growth.uncovered = 0
	w.mu.Lock()
	end := w.leo.offset
	epoch := w.epochs.EpochFor(end - 1)
	p.HighWatermark, p.Producers = w.hw.offset, w.producers.Encode(end)
	w.mu.Unlock()
	p.Prefix = s.Prefix(end, epoch)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.namesDirty = w.namesDirty || p.Txns.Bytes > 0 // that file may be newer than the last sync of the folder
	w.indexSyncs.asked++
	p.indexSync = w.indexSyncs.asked
	return p
}

// storePoint stores a segment point whose batches are durable, and reports whether it did.
func (l *Log) storePoint(t *task.T, p *pendingPoint) bool {
	var err error
	if p.TailCRC, err = p.seg.TailCRC(t, p.Bytes); err != nil {
		return false // the segment was removed, or the scrubber will find its damage
	}
	stored, err := l.folder.StoreSegmentPoint(t, &p.SegmentPoint, p.withdrawals)
	if err != nil {
		_ = l.failed(t, err)
	}
	return stored
}

// anyPoint makes withdrawPoint remove the point of any segment.
const anyPoint = math.MaxInt64

// refusePendingPoints waits for a segment point that is being written, and refuses those that would follow.
func (w *writer) refusePendingPoints(t *task.T) {
	_ = w.folder.WithdrawSegmentPoint(t, -1) // it removes nothing, so it cannot fail
}

// withdrawPoint is Folder.WithdrawSegmentPoint. An error takes the log offline.
func (w *writer) withdrawPoint(t *task.T, upTo int64) error {
	if err := w.folder.WithdrawSegmentPoint(t, upTo); err != nil {
		return w.failed(t, err)
	}
	return nil
}
