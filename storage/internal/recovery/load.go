// Package recovery turns the files in a partition's folder into a log. It finds the end, cuts writes that a
// crash left unfinished, and rebuilds indexes, epochs and producer state. It destroys no durable bytes: damage
// to them is reported as segment.ErrCorrupt.
package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// Stored holds a log's entries in the log directory's checkpoints. The zero value describes a new log.
type Stored struct {
	Clean         bool  // the directory was cleanly stopped
	RecoveryPoint int64 // all offsets below it were durable
	LogStart      int64
	HighWatermark int64
	Cleaned       int64 // the offset up to which the log was compacted, from the cleaner offset checkpoint

	Listed         bool // the recovery point checkpoint has a line for the log
	StoppedCleanly bool // the shutdown was clean, but the recovery point checkpoint is lost
	StartsLost     bool // the directory has no readable log start offset checkpoint
	NoCleaner      bool // the directory has no cleaner offsets
}

// Log describes the log to load.
type Log struct {
	Name     string
	Folder   *folder.Folder
	Settings folder.Settings
	// Snapshotted is set for the metadata log, whose owner checks the log start against the metadata snapshots.
	Snapshotted bool
	Sole        Sole
	// Files is the log's files, if the caller has listed them. Otherwise it is nil.
	Files []disk.Info
	// EpochsFrom returns, for a given log start offset, the lowest offset whose leader epoch the log keeps.
	EpochsFrom func(start int64) int64
	// OnSegment, if not nil, is called after each segment has been loaded. OnCut is called when recovery truncates
	// the log.
	OnSegment func()
	OnCut     func(offset, bytes int64, why error)
	// Syncing, if not nil, must call sync. That step only waits for the disk, so other logs can be read meanwhile.
	Syncing func(t *task.T, sync func(*task.T) error) error
	// SetAside durably copies a segment's batches, starting at pos, into a -stray folder.
	SetAside func(t *task.T, s *segment.Segment, offsets segment.Range, pos int64) error
}

// Loaded is the state of a log after loading. After ErrCorrupt, the offsets [End, Point) are damaged.
type Loaded struct {
	Segments    []*segment.Segment
	Epochs      epoch.Cache
	Producers   *producer.State
	Start, End  int64
	Point       int64 // the recovery point, as stored or inferred
	StorePoint  bool  // the recovery point must be stored before the log is used
	Marked      bool  // the folder has layout.NewLogMarker
	MayHaveGaps bool  // the folder has layout.GapMarker
	Checked     int64 // the number of bytes that recovery read to verify the log
	Uncovered   int64 // bytes of the active segment that the next recovery would read
	Committed   int64 // the high watermark stored in the folder.SegmentPoint, if recovery used one
	Eviction    folder.Eviction
}

// loading is the state of one log's recovery.
type loading struct {
	Log
	Stored
	Loaded

	sizes    map[string]int64 // file sizes by name
	noEpochs bool             // the epochs are to be rebuilt from all segments
	// startConfirmed is set once recovery has verified the leader epoch of offset Start-1, the record just below
	// the log start.
	startConfirmed bool
	epochsStale    bool               // the stored leader epochs disagreed with a batch, and were corrected
	rewriteEpochs  bool               // the leader epoch checkpoint and its backup copy differ
	cut            bool               // recovery has truncated the log or restarted it empty
	fresh          bool               // the folder had no segment, so an empty one was created
	txnsLost       []*segment.Segment // segments whose transaction indexes must be rebuilt

	inferred     bool // the stored recovery point was lost, so Point is inferred from the files
	snapshots    []int64
	summaries    map[int64]segment.Summary // as stored, by base offset
	unsummarized []*segment.Segment        // segments that were scanned and need a new summary
	rescanned    bool
	replayed     *producer.State // the producer state at which findAborted last stopped
	manifest     manifestIndex
	gapEvidence
	resumption
}

func newLoading(log Log, s Stored) *loading {
	return &loading{Log: log, Stored: s, Loaded: Loaded{Start: s.LogStart, Point: s.RecoveryPoint}}
}

// Load recovers a log and calls publish with the result. If Load fails, it closes the log's segments.
func Load(t *task.T, log Log, s Stored, publish func(Loaded)) (Loaded, error) {
	p := newLoading(log, s)
	err := p.load(t)
	if errors.Is(err, segment.ErrCorrupt) {
		found, failed := p.setAsideTruncated(t)
		if found && failed == nil {
			_ = p.close(t) // an error is harmless, because every change is already synced
			log.Files = nil
			return Load(t, log, s, publish)
		} else if failed != nil {
			err = fmt.Errorf("%w; truncated records cannot be set aside: %v", err, failed)
		}
	}
	if err == nil {
		err = p.settleManifest(t)
	}
	p.Folder.EndLoading()
	if err == nil {
		p.Uncovered = p.uncovered()
		publish(p.Loaded)
		err = p.storeSummaries(t)
	}
	if errors.Is(err, segment.ErrBadBatch) && !errors.Is(err, segment.ErrCorrupt) {
		err = p.corrupt(p.Start, err)
	}
	if err != nil {
		p.StorePoint = p.StorePoint || p.raised // keep a raised recovery point: it bounds the damaged range to be repaired
		err = errors.Join(err, p.close(t))
	}
	return p.Loaded, err
}

// load reads the log's folder, verifies the segments that may be damaged, and rebuilds the derived files. For
// damage below the recovery point it returns ErrCorrupt and truncates nothing.
func (p *loading) load(t *task.T) error {
	if err := p.settle(t); err != nil {
		return err
	}
	if err := p.dropEvicted(t); err != nil {
		return err
	}
	if err := p.readEpochs(t); err != nil {
		return err
	}
	if err := p.readSummaries(t); err != nil {
		return err
	}
	p.checkStart()
	if err := p.dropBelowStart(t); err != nil {
		return err
	}
	if !p.Listed && !p.Marked && len(p.Segments) > 0 {
		if err := p.inferRecoveryPoint(t); err != nil {
			return err
		}
	}
	if err := p.correctEpochs(t); err != nil {
		return err
	}
	if err := p.readSegmentPoint(t); err != nil {
		return err
	}
	if err := p.checkHead(); err != nil {
		return err
	}
	if p.noEpochs && !p.blank() {
		if err := p.rebuildEpochs(t); err != nil {
			return err
		}
	}
	if err := p.verify(t); err != nil {
		return err
	}
	if err := p.removeOrphans(t); err != nil {
		return err
	}
	if p.End < p.Start || len(p.Segments) == 0 {
		if err := p.restart(t, max(p.Start, p.End)); err != nil {
			return err
		}
	}
	if !p.Eviction.Holds(p.Settings) {
		p.Start = max(p.Start, p.Segments[0].Base)
	}
	if err := p.finishEpochs(t); err != nil {
		return err
	}
	if err := p.activate(t); err != nil {
		return err
	}
	return p.restoreProducers(t)
}

// close closes the files of a log that could not be loaded.
func (p *loading) close(t *task.T) error {
	var err error
	for _, s := range p.Segments {
		err = errors.Join(err, s.Close(t))
	}
	return err
}

// list records the sizes, snapshots, markers, segments and orphaned indexes in a folder listing.
func (p *loading) list(infos []disk.Info) {
	p.Files, p.sizes = infos, map[string]int64{}
	for _, in := range infos {
		p.sizes[in.Name] = in.Size
		p.ownFiles = p.ownFiles || in.Name == layout.SegmentPointFile || strings.HasSuffix(in.Name, layout.ProducersSuffix)
		if o, ok := layout.OffsetName(in.Name, layout.SnapshotSuffix); ok {
			p.snapshots = append(p.snapshots, o)
		}
	}
	slices.Sort(p.snapshots)
	_, p.Marked = p.sizes[layout.NewLogMarker]
	_, p.MayHaveGaps = p.sizes[layout.GapMarker]
	p.listSegments(infos)
	for _, in := range infos {
		if base := layout.SegmentFileBase(in.Name, ""); base >= 0 && !slices.Contains(p.orphans, base) {
			if _, has := p.sizeOf(base, layout.LogSuffix); !has {
				p.orphans = append(p.orphans, base)
			}
		}
	}
}

// listSegments fills p.Segments from the .log files, in offset order.
func (p *loading) listSegments(infos []disk.Info) {
	for _, in := range infos {
		if base, ok := layout.OffsetName(in.Name, layout.LogSuffix); ok {
			s := p.Folder.Describe(base, p.Settings.SegmentIndexBytes)
			s.Found(in)
			p.Segments = append(p.Segments, s)
		}
	}
	slices.SortFunc(p.Segments, func(a, b *segment.Segment) int { return int(min(max(a.Base-b.Base, -1), 1)) })
}

// dropBelowStart removes the segments below the log start offset. It does not read them or check them for
// gaps, because a power loss during their deletion can leave any subset of them behind.
func (p *loading) dropBelowStart(t *task.T) error {
	for len(p.Segments) > 1 && destroy.Check(0, p.Segments[1].Base, destroy.RecordedStart{Offset: p.Start}) == nil {
		if err := p.Folder.Discard(t, p.Segments[0], false); err != nil {
			return err
		}
		p.Segments = p.Segments[1:]
	}
	return nil
}

// readEpochs reads the stored leader epochs. If they are lost or damaged, it sets p.noEpochs, so that they are
// rebuilt from the batches. An epoch in which no record was written cannot be rebuilt that way.
func (p *loading) readEpochs(t *task.T) error {
	p.Folder.Epochs.NoCopy = p.Snapshotted
	c, found, rewrite, err := p.Folder.Epochs.Read(t, p.Files)
	p.Epochs, p.noEpochs, p.rewriteEpochs = c, !found, rewrite
	return err
}

// verify finds the end of the log. After a clean shutdown it trusts the segments. Otherwise it reads the
// batches after the [folder.SegmentPoint] or, without one, from the start of the segment that holds the
// recovery point. It truncates the log at the first bad batch at or above the recovery point.
func (p *loading) verify(t *task.T) error {
	if err := p.checkOutdated(t); err != nil {
		return err
	}
	if err := p.checkTruncationPoints(t); err != nil {
		return err
	}
	for i := 0; i < len(p.Segments); i++ {
		last := i == len(p.Segments)-1
		sealed := !last && p.durable(i)
		var err error
		switch {
		case p.Clean || sealed:
			err = p.trust(t, i)
		default:
			err = p.check(t, i)
		}
		if err != nil {
			return err
		}
		if p.OnSegment != nil {
			p.OnSegment()
		}
	}
	if err := p.checkSoleEnd(); err != nil {
		return err
	}
	if !p.Clean && p.End < p.Point && len(p.Segments) > 0 && p.Point > p.Start {
		return p.corrupt(p.End, fmt.Errorf("the log ends at %d", p.End))
	}
	return nil
}

// durable reports whether segment i lies wholly below the recovery point, and so was synced with its indexes
// and producer snapshot. Segment i must not be the last. Recovery must not write to a durable segment, because
// a crash during that write could damage the segment.
func (p *loading) durable(i int) bool { return p.Segments[i+1].Base <= p.Point }

// corrupt returns a segment.ErrCorrupt error for damage to the durable offsets [from, p.Point).
func (p *loading) corrupt(from int64, why error) error {
	if p.inferred {
		why = fmt.Errorf("%w (the log has no recovery point, so nothing is cut)", why)
	}
	return fmt.Errorf("%w: %s: offsets [%d, %d) were durable and are damaged: %w", segment.ErrCorrupt, p.Name, from, p.Point, why)
}

// trust accepts a segment's batches without verifying them. It scans them only if derived files are lost or
// unreliable.
func (p *loading) trust(t *task.T, i int) error {
	s := p.Segments[i]
	last := i == len(p.Segments)-1
	if last && p.empty(s) {
		s.LoadEmpty()
		p.End = s.Base
		return nil
	}
	if err := p.restoreIndexes(t, i); err != nil {
		return err
	}
	if !last {
		p.End = p.Segments[i+1].Base
		return nil
	}
	entry := s.LastIndexed()
	var buf []byte
	pos, err := s.Floor(t, entry, &buf)
	if err != nil {
		return err
	}
	p.End = s.Base
	var final segment.Batch
	err = s.Walk(t, pos, s.Size(), segment.ReplayChunk, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
		p.End, final = b.NextOffset(), *b
		return true, nil
	})
	if err != nil || p.End != p.Point { // a cleanly closed log should end at its recovery point, so verify the tail
		x := p.extent(i)
		p.End = s.Base
		err = x.Walk(t, entry, &buf, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
			p.End = b.NextOffset()
			return true, nil
		})
	}
	if err != nil {
		return p.badTrusted(s, err)
	}
	if err := p.checkTruncated(s, &final); err != nil {
		return err
	}
	return s.Resume(t)
}

// extent returns the bounds against which the batches of segment i are verified, using the stored leader
// epochs and recovery point.
func (p *loading) extent(i int) *segment.Extent {
	x := segment.ExtentOf(p.Segments, i)
	if x.Point = p.Point; !p.noEpochs {
		x.Epochs = p.Epochs.Clone()
	}
	if m, ok := p.summaryOf(i); ok {
		x.End = m.End // even the last segment has a stored summary after a clean shutdown
	}
	return &x
}

// badTrusted converts segment.ErrBadBatch from the durable segment s into segment.ErrCorrupt. It returns any
// other error unchanged.
func (p *loading) badTrusted(s *segment.Segment, err error) error {
	if errors.Is(err, segment.ErrBadBatch) {
		p.Point = max(p.Point, p.End)
		return p.corrupt(max(s.Base, p.End), err)
	}
	return err
}

// restoreIndexes makes sure that the index files of segment i are complete. It loads the offset and time
// indexes of the last segment. Other segments load theirs at the first lookup.
func (p *loading) restoreIndexes(t *task.T, i int) error {
	s := p.Segments[i]
	switch intact, err := p.indexesIntact(t, i); {
	case err != nil:
		return err
	case !intact:
		return p.rescan(t, i)
	case i+1 < len(p.Segments) && s.Size() == 0:
		p.End = s.Base
		return p.checkGap(t, i)
	case i+1 < len(p.Segments):
		return nil
	}
	rebuilt, err := s.Load(t, p.Settings.IndexIntervalBytes)
	if err != nil {
		return p.badTrusted(s, err)
	}
	if !rebuilt {
		return nil
	}
	p.Folder.ReportRebuilt(s)
	return s.StoreRebuilt(t)
}

// finishEpochs trims the leader epochs to the log's offsets and writes them if they changed. It trims at the
// log start first and at the log end second, so that a log emptied by a crash keeps no epoch that begins at or
// above the log start.
func (p *loading) finishEpochs(t *task.T) error {
	before := p.Epochs.Entries()
	if p.startConfirmed {
		p.Epochs.TruncateFromStart(p.EpochsFrom(p.Start))
	} else if first, _ := p.Epochs.Earliest(); first.Start != p.EpochsFrom(p.Start) {
		p.Epochs.TruncateFromStart(p.Start) // drop the unverified epoch below the log start; it may predate a truncation
	}
	p.Epochs.TruncateFromEnd(p.End)
	if p.noEpochs && p.Epochs.Len() == 0 {
		return nil // a log without epochs needs no file
	}
	// A checkpoint gets its name only after it was synced, so an unchanged one needs only the sync of the folder.
	if !p.noEpochs && !p.rewriteEpochs && !p.cut && slices.Equal(before, p.Epochs.Entries()) && (p.Clean || p.undamaged()) {
		return nil
	}
	if err := p.Folder.Epochs.Write(t, &p.Epochs); err != nil {
		return err
	}
	return nil
}

// restart discards all segments and begins an empty log at the given offset. It fails unless all existing
// records are below the log start offset.
func (p *loading) restart(t *task.T, at int64) error {
	p.fresh = len(p.Segments) == 0
	if err := destroy.Check(0, p.End, destroy.RecordedStart{Offset: p.Start}); err != nil {
		return err
	}
	if err := p.withdrawEviction(t); err != nil {
		return err
	}
	create := p.Folder.NewActive
	if p.fresh {
		create = p.Folder.NewFirst
	}
	s, err := create(t, at)
	if err != nil {
		return err
	}
	old := p.Segments
	p.Segments, p.End, p.cut = append(old, s), at, true
	p.Epochs.Clear()
	if p.fresh {
		return p.markNew(t)
	}
	// Make the new segment durable first, because a folder without segments counts as damaged.
	if err := p.Folder.Disk().SyncDir(t, p.Folder.HeldPath()); err != nil {
		return err
	}
	if err := p.Folder.DiscardAll(t, old, false); err != nil {
		return err
	}
	p.Segments = []*segment.Segment{s}
	return nil
}

// activate opens the last segment for appending, and syncs the segments that may not be durable.
func (p *loading) activate(t *task.T) error {
	s := p.Segments[len(p.Segments)-1]
	if p.Clean && !p.cut && !p.rescanned {
		s.ActivateUntouched()
		return nil
	}
	if s.Appender() == nil {
		if err := s.Activate(t, false); err != nil {
			return err
		}
	}
	if err := s.WriteIndexes(t, true); err != nil {
		return err
	}
	if err := p.settleSnapshots(t); err != nil {
		return err
	}
	if p.Syncing != nil {
		return p.Syncing(t, p.syncVerified)
	}
	return p.syncVerified(t)
}

// syncVerified syncs the segments that may not be durable, and the folder.
func (p *loading) syncVerified(t *task.T) error {
	for i, s := range p.Segments {
		if p.fresh || i+1 < len(p.Segments) && p.durable(i) {
			continue // the segment is empty or already durable
		}
		if err := s.SyncLog(t); err != nil {
			return err
		}
		if p.undamaged() {
			continue // the indexes are synced when the segment is sealed or gets a segment point
		}
		if err := s.SyncIndexes(t); err != nil {
			return err
		}
	}
	return p.Folder.Disk().SyncDir(t, p.Folder.HeldPath())
}

// restoreProducers rebuilds the transaction indexes and the producer state.
func (p *loading) restoreProducers(t *task.T) error {
	for _, s := range p.txnsLost {
		if err := p.rebuildTxns(t, s); err != nil {
			return err
		}
	}
	state, err := p.loadProducers(t)
	if err != nil {
		return err
	}
	if err := p.restoreSnapshots(t); err != nil {
		return err
	}
	p.Producers = state
	return nil
}
