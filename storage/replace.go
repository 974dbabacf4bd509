package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/logview"
	"seedlog/storage/segment"
)

// ErrInterrupted reports that segments were not replaced, because meanwhile those segments were deleted, or
// the log was truncated, moved, closed or reconfigured. The caller may try again.
var ErrInterrupted = logview.ErrInterrupted

// replacement is a new segment that takes the place of consecutive sealed ones. Appends and reads continue while it is
// written. The overview of compaction in storage/cleanup/doc.go has the steps of the swap.
//
// The new segment must end at the same offset as the old ones, because recovery uses the new segment's offset
// range to tell which segments to delete.
type replacement struct {
	l             *Log
	dir           string
	invalidations int64
	old           []*segment.Segment
	draft         *segment.Draft
	seg           *segment.Segment // the new segment; nil until retire publishes it to readers
	rewrites      bool             // see OffsetSnapshot.Rewrites
	swapping      bool             // set once the swap has begun, after which the new files must not be removed as temporary
}

func (v logView) Replace(t *task.T, old []*segment.Segment, invalidations int64) (logview.Replacement, error) {
	return beginReplacement(t, &replacement{l: v.l, invalidations: invalidations, old: old})
}

func (v repairView) ReplaceForRepair(t *task.T, s *segment.Segment, invalidations int64, rewrites bool) (logview.Replacement, error) {
	return beginReplacement(t, &replacement{l: v.l, invalidations: invalidations, old: []*segment.Segment{s}, rewrites: rewrites})
}

// beginReplacement creates the files of r's new segment, and returns r.
func beginReplacement(t *task.T, r *replacement) (logview.Replacement, error) {
	l, old := r.l, r.old
	last := old[len(old)-1]
	// The old segments must have left sealedDirty. The syncer would otherwise sync files that the swap has discarded.
	if err := l.syncer.awaitSealed(t, last); err != nil {
		return nil, err
	}
	if err := l.folder.AdmitTemporary(t, 0, 0); err != nil {
		return nil, err
	}

	l.cleanup.replacing.Enter(t)
	r.dir = l.Path()
	cfg := l.Config()
	r.draft = segment.NewDraft(l.env.RT, r.dir, old, cfg.SegmentIndexBytes, cfg.IndexIntervalBytes, l.folder.AdmitTemporary)
	if err := r.create(t, r.draft.Create); err != nil {
		r.Close(t)
		return nil, err
	}
	return r, nil
}

func (r *replacement) Add(t *task.T, batch []byte) error { return r.draft.Add(t, batch) }
func (r *replacement) Written() int64                    { return r.draft.Written() }

// check returns nil while the old segments are in the log, sealed and unchanged.
func (r *replacement) check() error {
	// The comparison below is not enough: a truncation can shorten a segment, which is then refilled and sealed again
	// as the same Segment. The swap would bring the truncated records back in place of the new ones.
	if err := logview.CheckValid(logView{r.l}, r.invalidations); err != nil {
		return err
	}

	segs := *r.l.segs.Load()
	if i := segment.Floor(segs, r.old[0].Base); i < 0 || i+len(r.old) >= len(segs) || !slices.Equal(segs[i:i+len(r.old)], r.old) {
		return ErrInterrupted
	}
	return nil
}

// create runs a callback that creates .cleaned files. It holds the log's Gate meanwhile. Otherwise the log
// could be deleted, and the files could end up in the folder of a new log with the same path.
func (r *replacement) create(t *task.T, create func(*task.T) error) error {
	r.l.enter(t)
	defer r.l.gate.Leave(t)
	if err := r.check(); err != nil {
		return err
	}
	return create(t)
}

func (r *replacement) Commit(t *task.T, aborted []index.Txn, allowed func() bool) error {
	if err := r.draft.Seal(t); err != nil {
		return err
	}
	if len(aborted) > 0 {
		if err := r.create(t, r.draft.CreateTxns); err != nil {
			return err
		}
	}
	if err := r.draft.Finish(t, aborted); err != nil {
		return err
	}

	// All .cleaned names must be durable before the first rename. Recovery takes a .swap file without a .cleaned one
	// beside it for a complete replacement.
	if err := r.syncDir(t); err != nil {
		return err
	}

	if err := r.swap(t, allowed); err != nil {
		return err
	}
	if err := r.syncDir(t); err != nil {
		return err
	}

	return r.diskError(t, r.l.folder.Summaries.Store(t, r.l.folder.Summaries.SummarizeSealed(*r.l.segs.Load(), []*segment.Segment{r.seg}, -1)))
}

// syncDir syncs the log's directory without holding up appends.
func (r *replacement) syncDir(t *task.T) error {
	return r.diskError(t, r.l.folder.Disk().SyncDir(t, r.dir))
}

// diskError takes the log offline if err is not nil. It returns ErrInterrupted instead if the log's folder was
// renamed or removed meanwhile.
func (r *replacement) diskError(t *task.T, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, disk.ErrNotExist), r.l.Path() != r.dir:
		return ErrInterrupted
	default:
		return r.l.failed(t, err)
	}
}

func (r *replacement) swap(t *task.T, allowed func() bool) (err error) {
	l := r.l
	w := l.enter(t)
	defer l.gate.Leave(t)
	post := postconditions{l}
	defer post.segmentsReplaced("a swap", post.prior(), &err)

	// Check again under the Gate, because the log could change while the new segment was written.
	if err := r.check(); err != nil {
		return err
	}

	// Remove the stored recovery point inside these segments (a folder.SegmentPoint), if there is one. Recovery
	// from that point must replay every later transaction marker, and the swap may remove some markers.
	if err := w.withdrawPoint(t, r.old[len(r.old)-1].Base); err != nil {
		return err
	}
	if allowed != nil && !allowed() {
		return ErrInterrupted
	}

	// From here on, a failure takes the log offline and leaves the files for recovery, because the new segment may be
	// the only copy. Each step is durable before the next, or a power loss could keep the removal of the old segments
	// and lose the renames to .swap.
	r.swapping = true
	for _, step := range []func(*task.T) error{r.draft.MarkSwap, r.retire, r.draft.PlaceLog} {
		if err := step(t); err != nil {
			return l.failed(t, err)
		}
		if err := l.folder.Disk().SyncDir(t, r.dir); err != nil {
			return l.failed(t, err)
		}
	}
	if err := r.draft.PlaceIndexes(t); err != nil {
		return l.failed(t, err)
	}
	return nil
}

// retire publishes the new segment to readers and deletes the old ones. A fetch response that is being sent
// from an old file keeps that file open. The caller holds the log's Gate.
func (r *replacement) retire(t *task.T) error {
	l := r.l
	first, last := r.old[0].Base, r.old[len(r.old)-1].Base
	r.seg = r.draft.Succeed(r.old[len(r.old)-1])

	l.mu.Lock()
	segs := *l.segs.Load()
	i := segment.Floor(segs, first)
	list := slices.Concat(segs[:i], []*segment.Segment{r.seg}, segs[i+len(r.old):])
	l.segs.Store(&list)
	// The batches have moved within the files, so reads in progress must start over, and cached positions are void.
	l.truncations++
	if r.rewrites {
		l.rewrites++
	}
	l.recent.reset()
	l.lso = unresolved(-1)
	if l.hw.base <= last {
		l.hw = unresolved(l.hw.offset)
	}
	l.mu.Unlock()

	for _, s := range r.old {
		if err := l.folder.Discard(t, s, false); err != nil {
			return err
		}
	}
	return l.folder.Snapshots.RemoveIn(t, first+1, last+1)
}

func (r *replacement) Close(t *task.T) {
	l := r.l
	defer l.cleanup.replacing.Leave(t)
	paths := r.draft.Release(t, r.seg != nil)
	if r.swapping {
		return
	}

	l.enter(t)
	defer l.gate.Leave(t)
	if l.Path() != r.dir {
		return // the log's folder has been renamed, so the files are no longer at these paths
	}
	for _, path := range paths {
		// If the removal fails, take the log offline. Recovery would treat a leftover .cleaned file as a reason to
		// undo a later swap.
		if err := l.folder.Disk().Remove(t, path); err != nil && !errors.Is(err, disk.ErrNotExist) {
			_ = l.failed(t, err)
		}
	}
}
