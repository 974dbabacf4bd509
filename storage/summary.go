package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/index"
)

// summariesFile, in a partition's folder, holds the summaries of its segments. Records are appended,
// and the last one of a base offset counts. Losing any of them costs a rescan and nothing else.
const summariesFile = "segment-summaries"

// summary describes a segment and its indexes once they are durable. Kafka's files cannot tell a lost
// .txnindex from a segment without aborts, or a truncated index from a whole one. With a summary, a
// start can tell them apart without reading the segment.
type summary struct {
	segmentID
	indexSizes
	txnsCRC uint32
	maxTs   int64
}

// segmentID tells the batches of a segment from others that had its name before a truncation or a
// compaction.
type segmentID struct {
	base, end int64
	bytes     int64
	epoch     int32 // of the offset before end
}

// indexSizes are the bytes of the index files.
type indexSizes struct{ offsets, times, txns int64 }

const (
	summarySize = 68
	// spareSummaries is how many records the file may have beyond two for each segment.
	spareSummaries = 32
)

func appendSummary(b []byte, m summary) []byte {
	be, at := binary.BigEndian, len(b)
	for _, v := range [...]int64{m.base, m.end, m.bytes, m.offsets, m.times, m.txns, m.maxTs} {
		b = be.AppendUint64(b, uint64(v))
	}
	b = be.AppendUint32(be.AppendUint32(b, uint32(m.epoch)), m.txnsCRC)
	return be.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
}

// parseSummaries returns the last intact record of each base offset.
func parseSummaries(b []byte) map[int64]summary {
	be, out := binary.BigEndian, map[int64]summary{}
	for ; len(b) >= summarySize; b = b[summarySize:] {
		if be.Uint32(b[summarySize-4:]) != crc32.Checksum(b[:summarySize-4], castagnoli) {
			continue
		}
		at := func(i int) int64 { return int64(be.Uint64(b[8*i:])) }
		out[at(0)] = summary{
			segmentID{at(0), at(1), at(2), int32(be.Uint32(b[56:]))}, indexSizes{at(3), at(4), at(5)}, be.Uint32(b[60:]), at(6),
		}
	}
	return out
}

func encodeTxns(list []index.Txn) (b []byte) {
	for _, e := range list {
		b = index.AppendTxn(b, e)
	}
	return b
}

func txnsCRC(list []index.Txn) uint32 { return crc32.Checksum(encodeTxns(list), castagnoli) }

// summarized is a segment with a summary that may not be stored yet.
type summarized struct {
	seg *segment
	summary
}

// summarize describes a segment that ends at the offset. Its indexes must be in memory.
func (l *Log) summarize(s *segment, end int64) summarized {
	m := summary{segmentID: segmentID{s.base, end, s.size.Load(), l.EpochAt(end - 1)}}
	s.mu.Lock()
	aborted := s.txns.list
	m.indexSizes, m.maxTs = indexSizes{s.offsets.bytes(), s.times.bytes(), int64(len(aborted) * index.TxnEntrySize)}, s.maxTs
	s.mu.Unlock()
	m.txnsCRC = txnsCRC(aborted)
	return summarized{s, m}
}

// summarizeSealed describes some segments of a log that ends at the offset.
func (l *Log) summarizeSealed(segs, sealed []*segment, end int64) (list []summarized) {
	for _, s := range sealed {
		switch i := floorSegment(segs, s.base); {
		case i < 0 || segs[i] != s:
		case i+1 < len(segs):
			list = append(list, l.summarize(s, segs[i+1].base))
		case end > s.base: // a clean stop seals the active segment
			list = append(list, l.summarize(s, end))
		}
	}
	return list
}

// storeSummaries makes the summaries of durable segments durable, unless they are stored already.
func (l *Log) storeSummaries(t *task.T, list []summarized) error {
	if len(list) == 0 {
		return nil
	}
	l.summarizing.Enter(t)
	defer l.summarizing.Leave(t)
	var b []byte
	for _, m := range list {
		m.seg.mu.Lock()
		if m.seg.summary != m.summary && !m.seg.withdrawn {
			m.seg.summary, b = m.summary, appendSummary(b, m.summary)
		}
		m.seg.mu.Unlock()
	}
	if len(b) == 0 {
		return nil
	}
	if !l.summariesOwed {
		var size int64
		err := l.writeSummaries(t, func(d disk.Disk, path string) (err error) {
			size, err = appendSummaries(t, d, path, b)
			return err
		})
		if err != nil || size/summarySize <= int64(2*len(*l.segs.Load())+task.Knob(l.env.RT, "spare-summaries", 1, spareSummaries)) {
			return err
		}
	}
	return l.replaceSummaries(t)
}

// writeSummaries changes the file without taking from the ballast. A lack of space is not an error: the
// log works without summaries, and the next write replaces the whole file. Under summarizing.
func (l *Log) writeSummaries(t *task.T, write func(d disk.Disk, path string) error) error {
	d, path := l.Dir(), l.Path()+"/"+summariesFile
	err := d.retryOpen(t, func() error { return write(d.rawDisk, path) })
	if l.summariesOwed = errors.Is(err, disk.ErrNoSpace); l.summariesOwed {
		d.outOfSpace(t, 0, err)
		return nil
	}
	return err
}

// replaceSummaries writes the file anew, unless the directory is full. Under summarizing.
func (l *Log) replaceSummaries(t *task.T) error {
	if l.Dir().Full() {
		return nil
	}
	return l.writeSummaries(t, func(d disk.Disk, path string) error { return checkpoint.Replace(t, d, path, l.liveSummaries()) })
}

// withdrawSummaries removes the summaries of segments before a truncation removes them. A power loss may
// undo only some of the removals, and the others must not pass for missing segments. Under the Gate.
func (l *Log) withdrawSummaries(t *task.T, gone []*segment) error {
	if len(gone) < 2 {
		return nil
	}
	l.summarizing.Enter(t)
	defer l.summarizing.Leave(t)
	stored := false
	for _, s := range gone {
		s.mu.Lock()
		stored = stored || s.summary != (summary{})
		s.summary, s.withdrawn = summary{}, true
		s.mu.Unlock()
	}
	if !stored {
		return nil
	}
	return checkpoint.Replace(t, l.env.Disk, l.path+"/"+summariesFile, l.liveSummaries())
}

// liveSummaries encodes the stored summaries of the segments that the log has now.
func (l *Log) liveSummaries() (b []byte) {
	segs := *l.segs.Load()
	for i, s := range segs {
		s.mu.Lock()
		if s.summary != (summary{}) && (i+1 < len(segs) || s.size.Load() > 0) {
			b = appendSummary(b, s.summary)
		}
		s.mu.Unlock()
	}
	return b
}

// pruneSummaries leaves one record for each segment in the file.
func (l *Log) pruneSummaries(t *task.T) error {
	l.summarizing.Enter(t)
	defer l.summarizing.Leave(t)
	stored, err := readFile(t, l.env.Disk, l.Path()+"/"+summariesFile)
	if err != nil && !errors.Is(err, disk.ErrNotExist) || err == nil && !l.summariesOwed && bytes.Equal(stored, l.liveSummaries()) {
		return err
	}
	return l.replaceSummaries(t)
}

// appendSummaries writes records after the last whole one of a file, or over it if the first of them
// supersedes it. It syncs the file and returns its new size.
func appendSummaries(t *task.T, d disk.Disk, path string, b []byte) (size int64, err error) {
	f, err := d.Open(t, path, disk.Create)
	if err != nil {
		return 0, err
	}
	defer f.Close(t)
	if size, err = f.Size(t); err != nil {
		return 0, err
	}
	if size -= size % summarySize; size > 0 {
		var base [8]byte
		if n, _ := f.ReadAt(t, base[:], size-summarySize); n == len(base) && base == [8]byte(b) {
			size -= summarySize
		}
	}
	if _, err := f.WriteAt(t, b, size); err != nil {
		return 0, err
	}
	return size + int64(len(b)), f.Sync(t)
}

// readSummaries reads the summaries of the log that is being loaded.
func (p *loading) readSummaries(t *task.T) error {
	if p.sizes[summariesFile] == 0 {
		return nil
	}
	b, err := readFile(t, p.l.env.Disk, p.l.path+"/"+summariesFile)
	p.summaries = parseSummaries(b)
	return err
}

// summaryOf returns the stored summary of segment i, and whether it describes the batches that the
// segment has now.
func (p *loading) summaryOf(i int) (summary, bool) {
	s, end := p.segs[i], p.checkpoint // a clean stop left the recovery point at the end
	if i+1 < len(p.segs) {
		end = p.segs[i+1].base
	}
	m, ok := p.summaries[s.base]
	return m, ok && m.segmentID == segmentID{s.base, end, s.size.Load(), p.epochs.EpochFor(end - 1)}
}

// indexesIntact reports whether the index files of segment i agree with its summary. If so, it has
// loaded the aborted transactions.
func (p *loading) indexesIntact(t *task.T, i int) (bool, error) {
	s := p.segs[i]
	m, ok := p.summaryOf(i)
	if !ok {
		if m = (summary{}); s.size.Load() > 0 {
			return false, nil
		}
	}
	offsets, hasOffsets := p.sizeOf(&s.offsetsFile)
	times, hasTimes := p.sizeOf(&s.timesFile)
	txns, _ := p.sizeOf(&s.txns.h)
	if !hasOffsets || !hasTimes || m.indexSizes != (indexSizes{offsets, times, txns}) {
		return false, nil
	}
	var aborted []index.Txn
	if txns > 0 {
		var err error
		if aborted, err = s.readTxns(t); err != nil && !errors.Is(err, index.ErrDamaged) {
			return false, err
		}
		if len(aborted) == 0 || txnsCRC(aborted) != m.txnsCRC {
			return false, nil
		}
	}
	s.txns.list, s.txns.loaded, s.summary = aborted, true, m
	return true, nil
}

// distrustIndexes replaces a segment's stored summary by one that fits no index files, before they are
// rewritten. If this start ended before it synced them, the next would take their sizes for proof
// that they are durable.
func (p *loading) distrustIndexes(t *task.T, s *segment) error {
	m, stored := p.summaries[s.base]
	if !stored {
		return nil
	}
	m.indexSizes = indexSizes{-1, -1, -1}
	p.l.summarizing.Enter(t)
	defer p.l.summarizing.Leave(t)
	owed := p.l.summariesOwed
	err := p.l.writeSummaries(t, func(d disk.Disk, path string) error {
		_, err := appendSummaries(t, d, path, appendSummary(nil, m))
		return err
	})
	p.l.summariesOwed = p.l.summariesOwed || owed
	return err
}

// sizeOf is the size that a file had when loading began.
func (p *loading) sizeOf(h *fileHandle) (size int64, exists bool) {
	size, exists = p.sizes[h.path[len(p.l.path)+1:]]
	return size, exists
}

// storeSummaries stores the summaries of the sealed segments that loading has read and synced.
func (p *loading) storeSummaries(t *task.T) error {
	l := p.l
	list := l.summarizeSealed(p.segs, p.unsummarized, -1)
	if _, exists := p.sizes[summariesFile]; exists || p.fresh {
		return l.storeSummaries(t, list)
	}
	for _, m := range list {
		m.seg.mu.Lock()
		m.seg.summary = m.summary
		m.seg.mu.Unlock()
	}
	l.summarizing.Enter(t)
	defer l.summarizing.Leave(t)
	l.summariesOwed = true
	return l.replaceSummaries(t) // all at once: see adopted
}
