package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/recovery"
	"seedlog/storage/recovery/decision"
	"seedlog/storage/repair"
	"seedlog/storage/segment"
)

// Integrity knows whether a log is intact: what recovery found when it loaded the log, and whether a read has met damage
// since. It drives package repair, which scrubs segments, surveys the suspect ones, and repairs them from other replicas.
// A method that takes a *writer requires the log's Gate.
type Integrity struct {
	log           *Log
	sole          decision.Sole // as the catalog had it when the log was loaded; constant afterwards
	pointInferred bool          // recovery inferred the recovery point; set before the log is shared, or under its Gate
	everSuspected task.Bool     // true once there was a sign of damage

	mu         *task.Mutex // the log's mutex; guards the fields below
	unloaded   bool        // the log is offline because its recovery met damage; see Unloaded
	unclean    bool        // the log was recovered after an unclean shutdown; see WasUnclean
	lostTail   bool        // loading found durable records missing from the log's end; see LostTail
	lossUntold bool        // Dir.Load has found such a loss, and AcceptLostTail has not been called
}

// Damage is a range of offsets, [From, To), that a replica cannot read.
type Damage struct{ From, To int64 }

// NeedsRepair reports whether the log has or may have damage that Survey and Repair can work on.
func (ig *Integrity) NeedsRepair() bool {
	if !ig.everSuspected.Load() || ig.repairable() != nil {
		return false
	}
	return ig.Unloaded() || slices.ContainsFunc(*ig.log.segs.Load(), func(s *segment.Segment) bool { return s.Damage.Doubtful() })
}

// Damage lists the damage that Survey has found above the log start offset.
func (ig *Integrity) Damage() (list []Damage) {
	if !ig.everSuspected.Load() {
		return nil
	}
	o := ig.log.Offsets()
	for _, s := range *ig.log.segs.Load() {
		for _, h := range s.Damage.Holes() {
			if h.To > o.LogStart {
				list = append(list, Damage{max(h.From, o.LogStart), h.To})
			}
		}
	}
	if len(list) == 0 && ig.Unloaded() {
		return []Damage{{o.LogStart, o.SyncedEnd}}
	}
	return list
}

// Scrub verifies about maxBytes, starting at offset. It returns the offset at which to continue and the number
// of bytes read. It marks damaged segments as suspect, for Survey to examine.
func (ig *Integrity) Scrub(t *task.T, offset, maxBytes int64, buf *[]byte) (next, bytes int64) {
	return repair.Scrub(t, logView{ig.log}, offset, maxBytes, buf)
}

// Survey finds the exact damage in the suspected segments.
func (ig *Integrity) Survey(t *task.T) error {
	if ig.Unloaded() {
		return ig.surveyUnloaded(t)
	}
	return ig.repairer().Survey(t)
}

// WasUnclean reports whether the log was recovered after an unclean shutdown.
func (ig *Integrity) WasUnclean() bool { return ig.unclean }

// LostTail reports whether loading found that durable records were missing from the end of the log. That
// happens if its last segments were removed, shortened or replaced while the node was stopped.
func (ig *Integrity) LostTail() bool {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	return ig.lostTail
}

// AcceptLostTail checkpoints the lower recovery point of a log for which [Integrity.LostTail] is true. Otherwise a
// startup after a crash would consider the log damaged, and try to repair records that may exist on no other
// replica.
func (ig *Integrity) AcceptLostTail(t *task.T) error {
	ig.mu.Lock()
	ig.lossUntold = false
	stored := ig.log.storedPoint.dir != nil
	ig.mu.Unlock()
	if stored {
		return nil
	}
	return ig.log.Dir().checkpoints.WriteRecoveryPoints(t)
}

// hasUntoldLoss reports whether Dir.Load has found a lost tail, and AcceptLostTail has not been called.
func (ig *Integrity) hasUntoldLoss() bool {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	return ig.lossUntold
}

// noteSuspicion records, on both the log and its directory, that the log has shown a sign of damage.
func (ig *Integrity) noteSuspicion() {
	ig.log.Dir().everSuspected.Store(true)
	ig.everSuspected.Store(true)
}

// A log is "unloaded" if its recovery found damage. Its end offset and producer state are then unknown, so it
// is offline, and its synced end holds its recovery point. Survey, the scan for damage, still lists the log's
// segments and epochs. They are needed to repair this log, and to let other replicas repair theirs from it.

// Unloaded reports whether the log is offline because its recovery met damage.
func (ig *Integrity) Unloaded() bool {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	return ig.unloaded && !ig.log.closed
}

// repairable returns nil if the log is online, or is unloaded in an online directory.
func (ig *Integrity) repairable() error {
	if ig.Unloaded() {
		return ig.log.dirErr()
	}
	return ig.log.Err()
}

// surveyUnloaded scans the segments of an unloaded log until it finds a damaged one. It starts with the
// newest: recovery reads only the newest segments, so that is where it found the damage.
func (ig *Integrity) surveyUnloaded(t *task.T) error {
	w := ig.log.enter(t)
	defer ig.log.gate.Leave(t)
	if err := ig.repairable(); err != nil {
		return err
	}
	if ig.repairer().StillDamaged(t) {
		return nil
	}
	return ig.surveyFiles(t, w, false)
}

// surveyFiles scans the files of an unloaded log for damage, and stores the segments and leader epochs that it
// finds in the log. Unless its last argument is true, the scan may stop at the first damage.
func (ig *Integrity) surveyFiles(t *task.T, w *writer, all bool) error {
	segs, epochs, err := ig.repairer().SurveyFiles(t, all)
	if err != nil {
		return err
	}
	ig.mu.Lock()
	w.epochs.cache = epochs
	ig.mu.Unlock()
	ig.resetSegments(t, w, segs)
	return nil
}

// resetSegments replaces the segments of an unloaded log.
func (ig *Integrity) resetSegments(t *task.T, w *writer, segs []*segment.Segment) {
	ig.mu.Lock()
	old := *w.segs.Load()
	w.segs.Store(&segs)
	w.truncations++
	ig.mu.Unlock()
	for _, s := range old {
		_ = s.Close(t) // An unloaded log has no unsynced data, so a failure loses nothing.
	}
}

// Reload runs recovery again on an unloaded log whose damage has been repaired, and brings the log online.
// SetConfig must not be called meanwhile.
func (ig *Integrity) Reload(t *task.T) error {
	l := ig.log
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := ig.repairable(); err != nil || !ig.Unloaded() {
		return err
	}
	d := l.Dir()
	ig.resetSegments(t, w, nil)
	if err := d.loadLog(t, l, recovery.Log{}); err != nil {
		return d.fault(t, err)
	}
	ig.mu.Lock()
	l.cleanup.resetCleanerOffset() // recovery may have truncated the log below it
	ig.mu.Unlock()
	if err := errors.Join(d.checkpoints.WriteHighWatermarks(t), d.checkpoints.WriteCleanerOffsets(t)); err != nil {
		return err
	}
	w.background.begin(t)
	ig.mu.Lock()
	defer ig.mu.Unlock()
	l.err = nil
	ig.unloaded = false
	return nil
}

// truncateUnloaded lowers the recovery point to the start of the damaged range h, and removes everything from
// there on.
func (ig *Integrity) truncateUnloaded(t *task.T, s *segment.Segment, h segment.Hole) error {
	w := ig.log.enter(t)
	defer ig.log.gate.Leave(t)
	if err := ig.repairable(); err != nil {
		return err
	}
	return w.giveUpTail(t, Divergence{Offset: h.From}, func() error { return ig.truncateUnloadedFiles(t, w, s, h) })
}

func (ig *Integrity) truncateUnloadedFiles(t *task.T, w *writer, s *segment.Segment, h segment.Hole) error {
	l := w.Log
	d := w.Dir()

	// If the truncation's sync fails, the next start must write the new last batch again. It skips those below a segment point.
	if err := w.withdrawPoint(t, anyPoint); err != nil {
		return err
	}
	d.checkpoints.setStoredPoint(l.Name(), h.From)
	l.mu.Lock()
	l.syncer.synced = h.From
	l.mu.Unlock()
	if err := d.checkpoints.WriteRecoveryPoints(t); err != nil {
		return err
	}
	if err := ig.repairer().TruncateUnloaded(t, s, h); err != nil {
		return l.failed(t, err)
	}
	if !slices.Contains(*l.segs.Load(), s) {
		return nil // surveyFiles has run again, so nothing was truncated
	}

	// The new last batch may follow a gap; see gapMarker.beforeTruncation. The indexes are not loaded to find out. The marker
	// comes last, because after a crash it would make a damaged offset that is still in the file pass for a gap. A crash just
	// before it is the lesser harm: the next start then reports the last batch as damaged, and repairs or sets it aside.
	return w.gaps.create(t, w, h.From)
}
