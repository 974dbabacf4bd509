package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
)

// ErrInterrupted reports that segments were not replaced because the log was truncated, moved,
// closed or reconfigured meanwhile, or because they were deleted. The caller may try again.
var ErrInterrupted = errors.New("the log changed meanwhile")

// replacement is a new segment that takes the place of consecutive sealed ones. Appends and reads
// go on while it is written. The directory is synced after each step:
//
//	step                                          after a crash, finishSwaps
//	write and sync <base>.*.cleaned               removes them
//	rename them to .swap                          removes them while any .cleaned is left
//	rename the old segments' files to .deleted    completes the swap
//	rename .log.swap to .log                      completes the swap
//	rename the indexes                            completes the swap
//
// The new segment must end at the same offset as the old ones, since finishSwaps finds them by it.
type replacement struct {
	l       *Log
	dir     string
	cuts    int64
	cfg     Config
	old     []*segment
	seg     *segment
	created []*fileHandle // held open, since the directory may be renamed
	buf     []byte        // the end of the segment, not yet written
	aborted []index.Txn   // the transaction index; the caller sets it before commit
	// allowed, if set, is the last check before the swap. Under the Gate.
	allowed   func() bool
	swapping  bool // the files are no longer temporary
	published bool
}

// replacementChunk is how many bytes of a replacement are written at a time.
const replacementChunk = 512 << 10

// beginReplacement starts a replacement of old. cuts is l.cuts from before the caller began to
// read them. A log has one replacement at a time: the caller must close it.
func (l *Log) beginReplacement(t *task.T, old []*segment, cuts int64) (*replacement, error) {
	last := old[len(old)-1]
	if err := l.syncUntil(t, func() bool { return !slices.Contains(l.unsealed, last) }); err != nil {
		return nil, err
	}
	if err := l.admitTemporary(t, 0, 0); err != nil {
		return nil, err
	}
	l.replacing.Enter(t)
	r := &replacement{l: l, dir: l.Path(), cuts: cuts, cfg: l.Config(), old: old}
	r.seg = newSegment(l.env.RT, old[0].files, r.dir, old[0].base, &r.cfg)
	r.seg.maxKnown, r.seg.txns.loaded = true, true
	if err := r.create(t, &r.seg.log, &r.seg.offsetsFile, &r.seg.timesFile); err != nil {
		r.close(t)
		return nil, err
	}
	return r, nil
}

// check returns nil while the old segments are in the log, sealed and unchanged.
func (r *replacement) check() error {
	if err := r.l.uncut(r.cuts); err != nil {
		return err
	}
	segs := *r.l.segs.Load()
	if i := floorSegment(segs, r.old[0].base); i < 0 || i+len(r.old) >= len(segs) || !slices.Equal(segs[i:i+len(r.old)], r.old) {
		return ErrInterrupted
	}
	return nil
}

// uncut returns ErrInterrupted if the log is out of service, or l.cuts is no longer cuts.
func (l *Log) uncut(cuts int64) error {
	if err := l.Err(); err != nil {
		return errors.Join(ErrInterrupted, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts != cuts {
		return ErrInterrupted
	}
	return nil
}

// create makes .cleaned files. It takes the Gate, because the path of a deleted log may come to
// belong to a new one.
func (r *replacement) create(t *task.T, handles ...*fileHandle) error {
	r.l.enter(t)
	defer r.l.gate.Leave(t)
	if err := r.check(); err != nil {
		return err
	}
	for _, h := range handles {
		mode := h.mode
		h.path, h.mode = h.path+cleanedSuffix, disk.CreateNew
		if _, err := r.seg.files.acquire(t, h); err != nil {
			return err
		}
		h.mode = mode
		r.created = append(r.created, h)
	}
	return nil
}

// extend indexes the next batch of a segment that is not yet part of a log.
func (s *segment) extend(one []byte, intervalBytes int32) error {
	b, err := parseBatch(one)
	if err != nil {
		return err
	}
	b.pos = s.size.Load()
	if b.end() > math.MaxInt32 || !s.fits(b.LastOffset()) {
		return fmt.Errorf("offset %d at position %d does not fit into segment %d", b.LastOffset(), b.pos, s.base)
	}
	s.note(&b, intervalBytes)
	s.size.Store(b.end())
	return nil
}

// add appends one whole batch.
func (r *replacement) add(t *task.T, one []byte) error {
	if err := r.seg.extend(one, r.cfg.IndexIntervalBytes); err != nil {
		return err
	}
	if r.buf = append(r.buf, one...); len(r.buf) < replacementChunk {
		return nil
	}
	return r.flush(t)
}

// written is the size of the new segment's file.
func (r *replacement) written() int64 { return r.seg.size.Load() - int64(len(r.buf)) }

func (r *replacement) flush(t *task.T) error {
	if err := r.l.admitTemporary(t, r.written(), int64(len(r.buf))); err != nil {
		return err
	}
	err := r.writeAt(t, &r.seg.log, r.buf, r.written())
	r.buf = r.buf[:0]
	return err
}

func (r *replacement) writeAt(t *task.T, h *fileHandle, b []byte, at int64) error {
	return r.seg.files.with(t, h, func(f disk.File) error {
		_, err := writeOnce(t, f, b, at)
		return err
	})
}

// commit makes the new segment durable and swaps it in. A failure during the swap takes the log
// offline; an earlier one leaves it as it was.
func (r *replacement) commit(t *task.T) error {
	if err := r.finish(t); err != nil {
		return err
	}
	if err := r.syncDir(t); err != nil {
		return err
	}
	if err := r.swap(t); err != nil {
		return err
	}
	if err := r.syncDir(t); err != nil {
		return err
	}
	return r.diskError(t, r.l.storeSummaries(t, r.l.summarizeSealed(*r.l.segs.Load(), []*segment{r.seg}, -1)))
}

// finish writes and syncs all files.
func (r *replacement) finish(t *task.T) error {
	s := r.seg
	if err := r.flush(t); err != nil {
		return err
	}
	s.noteTime(true)
	s.offsets.loaded, s.times.loaded = true, true
	if err := s.writeIndexes(t, true); err != nil {
		return err
	}
	if s.txns.list = r.aborted; len(r.aborted) > 0 {
		if err := r.create(t, &s.txns.h); err != nil {
			return err
		}
		if err := r.writeAt(t, &s.txns.h, encodeTxns(r.aborted), 0); err != nil {
			return err
		}
	}
	for _, h := range r.created {
		if err := s.files.with(t, h, func(f disk.File) error { return f.Sync(t) }); err != nil {
			return err
		}
	}
	return nil
}

// syncDir syncs the log's directory without holding up appends.
func (r *replacement) syncDir(t *task.T) error {
	return r.diskError(t, r.l.env.Disk.SyncDir(t, r.dir))
}

// diskError takes the log offline for an error in its directory, unless that was renamed meanwhile.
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

func (r *replacement) swap(t *task.T) error {
	l := r.l
	l.enter(t)
	defer l.gate.Leave(t)
	if err := r.check(); err != nil {
		return err
	}
	if r.allowed != nil && !r.allowed() {
		return ErrInterrupted
	}
	r.swapping = true
	for _, step := range []func() error{
		func() error { return r.rename(t, r.created, cleanedSuffix, swapSuffix) },
		func() error { return r.retire(t) },
		func() error { return r.rename(t, r.created[:1], swapSuffix, "") },
	} {
		if err := step(); err != nil {
			return l.failed(t, err)
		}
		if err := l.env.Disk.SyncDir(t, r.dir); err != nil {
			return l.failed(t, err)
		}
	}
	if err := r.rename(t, r.created[1:], swapSuffix, ""); err != nil {
		return l.failed(t, err)
	}
	return nil
}

// rename changes the suffix of files. Under the Gate.
func (r *replacement) rename(t *task.T, handles []*fileHandle, from, to string) error {
	for _, h := range handles {
		if err := r.seg.files.rename(t, h, h.path[:len(h.path)-len(from)]+to); err != nil {
			return err
		}
	}
	return nil
}

// retire shows readers the new segment and deletes the old ones. Ranges that are being sent keep
// their files. Under the Gate.
func (r *replacement) retire(t *task.T) error {
	l := r.l
	first, last := r.old[0].base, r.old[len(r.old)-1].base
	r.seg.createdMs = r.old[len(r.old)-1].createdMs
	l.mu.Lock()
	segs := *l.segs.Load()
	i := floorSegment(segs, first)
	list := slices.Concat(segs[:i], []*segment{r.seg}, segs[i+len(r.old):])
	l.segs.Store(&list)
	l.truncations++
	l.recent.reset()
	l.lso = unresolved(-1)
	if l.hw.base <= last {
		l.hw = unresolved(l.hw.offset)
	}
	l.mu.Unlock()
	r.published = true
	for _, s := range r.old {
		if err := l.discard(t, s, false); err != nil {
			return err
		}
	}
	return l.removeSnapshotsIn(t, first+1, last+1)
}

// close ends the replacement, and removes its files unless it was committed.
func (r *replacement) close(t *task.T) {
	l := r.l
	defer l.replacing.Leave(t)
	for _, h := range r.created {
		r.seg.files.release(t, h)
	}
	if !r.published {
		_ = r.seg.close(t) // a failed close loses nothing that is still needed
	}
	if r.swapping {
		return
	}
	l.enter(t)
	defer l.gate.Leave(t)
	if l.Path() != r.dir {
		return // they went with the directory
	}
	for _, h := range r.created {
		// Recovery would take a leftover file as a reason to undo a later swap.
		if err := l.env.Disk.Remove(t, h.path); err != nil && !errors.Is(err, disk.ErrNotExist) {
			_ = l.failed(t, err)
		}
	}
}
