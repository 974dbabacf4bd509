// Package ledger records the history of the simulated disks: every batch that any node has written or synced,
// and every version of the metadata that a majority of the voters has made durable.
//
// Nothing is forgotten when a log is truncated, compacted or lost. A broker may send a response long after
// computing it, and the disk may have changed in between. So checks of a response ask whether a batch was ever
// written, not whether the batch still exists.
//
// The ledger only watches: it judges nothing, does not wait, draws no random numbers and adds nothing to the
// trace.
package ledger

import (
	"slices"
	"strconv"
	"strings"

	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/sim"
	"seedlog/sim/simdisk"
)

// Ledger is the history of one run.
type Ledger struct {
	Metadata *Metadata
	Anomalies

	r      *harness.Run
	logs   map[logKey]*Log
	byName map[string][]*Log
	files  map[simdisk.File]*segment
	// syncing holds each node's segments whose data was synced, but whose directory entry may not be durable yet.
	syncing map[*harness.Server][]*segment

	settings map[meta.UUID]config.Topic

	onWrite    []func(s *harness.Server, b, after *Batch)
	onStart    []func(s *harness.Server, log *Log, folder string, offset int64)
	onRename   []func(s *harness.Server, path string)
	onMetadata []func(v *Version)
}

// Anomalies holds the callbacks for writes that do not fit the recorded history. By default they do nothing.
type Anomalies struct {
	// OnUnreadable is called for a batch that cannot be parsed, in the metadata log or a coordinator's log.
	OnUnreadable func(*Batch, error)
	// OnFork is called for a metadata batch that a majority has synced, but that does not continue the committed
	// metadata log.
	OnFork func(*Batch, error)
	// OnRepairedGap is called for each empty batch that a repair writes at the end of a gap in a log. See
	// [Log.EndsRepairedGap].
	OnRepairedGap func()
}

type logKey struct {
	topic meta.UUID
	index int32
}

// segment is the history of the writes and syncs of a segment file. Package disklog has its content.
type segment struct {
	file simdisk.File
	path string
	log  *Log
	// batches lists the batches written to the file, in order. The file was synced after batches[:flushed] were
	// written. Of those, batches[:synced] are durable, which also needs a durable directory entry.
	batches         []placed
	synced, flushed int
}

// placed is a batch with the position at which it ends.
type placed struct {
	*Batch
	end int64
}

// holds reports whether the file still exists and has the batch. A file in the folder of a removed replica
// ("-delete" or "-stray") does not count, because the node does not reuse that file if it gets the replica
// again.
func (seg *segment) holds(b *Batch) bool {
	i := slices.IndexFunc(seg.batches, func(p placed) bool { return p.Batch == b })
	path := seg.file.Path(seg.path)
	if i < 0 || path == "" || strings.HasSuffix(oracle.Parent(path), "-delete") || strings.HasSuffix(oracle.Parent(path), "-stray") {
		return false
	}
	return seg.batches[i].end <= seg.file.Size()
}

// New returns a ledger that records r. It must be called before r creates its nodes.
func New(r *harness.Run) *Ledger {
	l := &Ledger{
		r: r, logs: map[logKey]*Log{}, byName: map[string][]*Log{}, settings: map[meta.UUID]config.Topic{},
		files: map[simdisk.File]*segment{}, syncing: map[*harness.Server][]*segment{},
	}
	l.Anomalies = Anomalies{func(*Batch, error) {}, func(*Batch, error) {}, func() {}}
	l.Metadata = newMetadata(l)
	r.World.OnDiskChange(l.changed)
	r.Observe(l.observe)
	r.OnFact(func(s *harness.Server, fact any) {
		if f, ok := fact.(harness.SegmentPlaced); ok {
			l.adopt(s, f.Path)
		}
	})
	return l
}

// OnWrite calls fn the first time that each node writes a batch b. If s is b.Writer, no node had b before.
// fn's last argument is the batch that precedes b in the same file, or nil.
func (l *Ledger) OnWrite(fn func(s *harness.Server, b, after *Batch)) {
	l.onWrite = append(l.onWrite, fn)
}

// OnStart calls fn when a node has raised a log start offset, before Log.Start is updated.
func (l *Ledger) OnStart(fn func(s *harness.Server, log *Log, folder string, offset int64)) {
	l.onStart = append(l.onStart, fn)
}

// OnRename calls fn when a node has renamed a file to path.
func (l *Ledger) OnRename(fn func(s *harness.Server, path string)) {
	l.onRename = append(l.onRename, fn)
}

// OnMetadata calls fn for each new version of the committed metadata.
func (l *Ledger) OnMetadata(fn func(v *Version)) { l.onMetadata = append(l.onMetadata, fn) }

// Log returns the history of a partition, even a deleted one. It returns nil if the committed metadata never
// had the partition.
func (l *Ledger) Log(topic meta.UUID, index int32) *Log { return l.logs[logKey{topic, index}] }

// Named returns the given partition of every topic that has ever had this name, oldest first.
func (l *Ledger) Named(topic string, index int32) []*Log { return l.byName[logName(topic, index)] }

// In returns the Log of the partition stored in the given folder of s, or nil.
func (l *Ledger) In(s *harness.Server, folder string) *Log {
	name := oracle.Base(folder)
	if name == oracle.MetadataDir {
		return l.Metadata.Log
	}
	if strings.HasSuffix(name, "-future") {
		name = name[:max(0, strings.LastIndexByte(name, '.'))]
	}
	index, err := strconv.ParseInt(name[strings.LastIndexByte(name, '-')+1:], 10, 32)
	if id, ok := s.Recovery.TopicID(folder); ok && err == nil {
		return l.Log(id, int32(index))
	}
	return nil
}

// On returns the Log and folder of the given partition on s, or nil. A failed directory may still hold
// a folder of an earlier topic with that name; the newest topic is preferred.
func (l *Ledger) On(s *harness.Server, topic string, index int32) (log *Log, folder string) {
	named := l.Named(topic, index)
	for _, dir := range s.Recovery.LogDirs {
		path := dir + "/" + logName(topic, index)
		if found := l.In(s, path); found != nil && (log == nil || slices.Index(named, found) > slices.Index(named, log)) {
			log = found
			folder = path
		}
	}
	return log, folder
}

func logName(topic string, index int32) string { return topic + "-" + strconv.Itoa(int(index)) }

func (l *Ledger) observe(s *harness.Server, e event.Event) {
	switch e := e.(type) {
	case event.Storage:
		if e.Kind != "log-start-moved" && e.Kind != "log-recovered" {
			return
		}
		folder := e.Dir + "/" + logName(e.Topic, e.Partition)
		if log := l.In(s, folder); log != nil && e.Kind == "log-recovered" {
			// The previous process may have stored a log start offset and ended before reporting it.
			log.Start = max(log.Start, s.Recovery.ReadCheckpoint(e.Dir + "/log-start-offset-checkpoint")[oracle.Base(folder)])
			log.noteEnd(l.Metadata.Latest().Partition(log.TopicID, log.Index), e.Offset)
		} else if log != nil {
			for _, fn := range l.onStart {
				fn(s, log, folder, e.Offset)
			}
			log.Start = max(log.Start, e.Offset)
		}
	case event.LeaderBegan:
		if log, _ := l.On(s, e.Topic, e.Partition); log != nil {
			log.noteEnd(l.Metadata.Latest().Partition(log.TopicID, log.Index), e.Offset)
			log.replica(s.ID).addTip(l.r.World.Trace.Count(), log.EndOf(s.ID, e.Offset), e.Offset)
		}
	}
}

func (l *Ledger) changed(m *sim.Machine, c simdisk.Change) {
	s := l.r.ServerOn(m)
	switch {
	case s == nil:
	case c.Kind == simdisk.Wrote:
		if seg := l.segment(s, c); seg != nil {
			l.wrote(s, seg, c.From, c.To)
		}
	case c.Kind == simdisk.Renamed:
		for _, fn := range l.onRename {
			fn(s, c.Path)
		}
	case c.Kind == simdisk.Synced, c.Kind == simdisk.SyncedDir:
		if seg := l.files[c.File]; seg != nil && seg.flushed < len(seg.batches) {
			seg.flushed = len(seg.batches)
			l.syncing[s] = append(l.syncing[s], seg)
		}
		if c.Kind == simdisk.SyncedDir && oracle.Base(c.Path) == oracle.MetadataDir {
			l.Metadata.Election(s)
		}
		l.markDurable(s)
	}
}

// Ledger.segment returns the history of the segment file that the disk change c affects. It returns nil if the
// file is not a segment.
func (l *Ledger) segment(s *harness.Server, c simdisk.Change) *segment {
	seg := l.files[c.File]
	if seg != nil || !strings.Contains(oracle.Base(c.Path), ".log") {
		return seg
	}
	path := c.File.Path(c.Path)
	if !strings.HasSuffix(path, ".log") {
		return nil
	}
	if log := l.In(s, oracle.Parent(path)); log != nil {
		seg = &segment{file: c.File, path: path, log: log}
		l.files[c.File] = seg
	}
	return seg
}

func (l *Ledger) wrote(s *harness.Server, seg *segment, from, to int64) {
	n := len(seg.batches)
	at := int64(0)
	for n > 0 && seg.batches[n-1].end > from {
		n--
	}
	if n > 0 {
		at = seg.batches[n-1].end
	}
	seg.batches = seg.batches[:n]
	seg.synced = min(seg.synced, n)
	seg.flushed = min(seg.flushed, n)
	batches := s.Segments.Between(seg.file, at, to)
	inCopy := strings.Contains(seg.file.Path(seg.path), "-future/")
	for i := range batches {
		if seg.log.EndsRepairedGap(&batches[i]) {
			l.OnRepairedGap()
			continue
		}
		var after *Batch
		if n := len(seg.batches); n > 0 {
			after = seg.batches[n-1].Batch
		}
		b, first := seg.log.wrote(s.ID, &batches[i], inCopy, l.r.World)
		seg.batches = append(seg.batches, placed{b, batches[i].Pos + batches[i].Size()})
		seg.log.replica(s.ID).files[b] = seg
		if !first {
			continue
		}
		if b.Writer == s.ID {
			l.appended(b)
		}
		for _, fn := range l.onWrite {
			fn(s, b, after)
		}
	}
}

// adopt records the batches of a segment that existed before the run, as committed.
func (l *Ledger) adopt(s *harness.Server, path string) {
	log := l.In(s, oracle.Parent(path))
	file, _ := s.Segments.Segment(path)
	batches := file.Batches
	for i := range batches {
		b, _ := log.wrote(s.ID, &batches[i], false, l.r.World)
		if n := slices.Index(log.Batches, b); n > 0 {
			b.Prev = log.Batches[n-1]
			b.Base = b.Prev.Last + 1 // extend the batch over the preceding gap
		}
		b.synced.add(s.ID)
		b.committed = true
	}
}

// appended records a batch that no node has written before.
func (l *Ledger) appended(b *Batch) {
	if b.Log == l.Metadata.Log {
		l.Metadata.appended(b)
	} else if err := b.replay(); err != nil {
		l.OnUnreadable(b, err)
	}
}

// markDurable marks the batches that a sync of a file or directory has made durable.
func (l *Ledger) markDurable(s *harness.Server) {
	waiting := l.syncing[s][:0]
	for _, seg := range l.syncing[s] {
		seg.path = seg.file.Path(seg.path)
		if seg.path == "" {
			continue
		}
		// Stop at seg.flushed even if the file's durable size is larger. A batch that was never synced may still be in
		// the file after a power loss, but torn.
		for end := s.Disk.DurableEnd(seg.path); seg.synced < seg.flushed && seg.batches[seg.synced].end <= end; seg.synced++ {
			b := seg.batches[seg.synced].Batch
			b.synced.add(s.ID)
			if b.Log == l.Metadata.Log {
				l.Metadata.synced(s, b)
			}
		}
		if seg.synced < seg.flushed {
			waiting = append(waiting, seg)
		}
	}
	l.syncing[s] = waiting
}
