package tiering

import (
	"fmt"
	"slices"
	"sort"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/internal/remote/tiering/plan"
	"seedlog/storage/record"
)

// fullTimeoutAfter is the number of failures after which an upload gets the full timeout, which allows for a
// transfer at slowBytesPerSecond. The first attempt gets a sixteenth of that timeout, so that a hung upload
// does not block the partition for an hour.
const fullTimeoutAfter = 4

// upload writes the local segment that contains the offset x.next.End to the store, from that offset on, along
// with its index. It adds the new entry to the manifest x.next.
func (p *Partition) upload(t *task.T, x *change, l plan.Log) error {
	var index remotelog.Index
	next := x.next
	base, chunkBytes := next.End, task.Knob(t.Runtime(), "remote-chunk-bytes", 1, int64(remotelog.ChunkBytes))
	export, err := p.replica.Log().Export(t, base, func(h *record.Header, batch []byte) {
		newest := h.MaxTimestamp
		if h.Count == 0 {
			newest = record.NoTimestamp
		}
		index.AddBatch(batch, h.NextOffset(), newest, chunkBytes)
	})
	if err != nil {
		return err
	}
	defer export.Batches.Release()
	index.Aborted, index.Producers = export.Aborted, export.Producers
	entry, indexObject := index.Finish(next.ID, base, export.End, t.UnixMilli())
	if entry.IndexBytes > remotelog.MaxIndexBytes {
		return fmt.Errorf("the index of the segment at offset %d has %d bytes, and the limit is %d", base, entry.IndexBytes, remotelog.MaxIndexBytes)
	}
	next.Append(entry, export.Epochs)

	mayHaveGarbage := p.copier.mayHaveGarbage
	p.copier.mayHaveGarbage = true
	until := deadline(t, entry.Bytes>>max(fullTimeoutAfter-p.copier.failures, 0))
	body := &checkedBatches{file: export.Batches, chunks: index.Chunks}
	if _, err := p.m.env.Objects.Put(t, next.Location.Key(remotelog.SegmentObject, base, next.ID), body, objstore.Condition{}, until); err != nil {
		return err
	}
	if err := p.m.create(t, next.Location.Key(remotelog.IndexObject, base, next.ID), indexObject); err != nil {
		return err
	}
	if key, page := next.CutPage(task.Knob(t.Runtime(), "remote-page-entries", 1, remotelog.PageEntries)); page != nil {
		if err := p.m.create(t, key, page); err != nil {
			return err
		}
	}
	if base < l.LocalStart {
		p.m.env.Emit(Gap{p.id(), base, l.LocalStart})
	}
	x.next, x.uploaded, p.copier.mayHaveGarbage = next, &entry, mayHaveGarbage
	return nil
}

// checkedBatches is the body of a segment upload. It rereads the segment from disk one chunk at a time, and
// checks each chunk against the CRC that was computed when the index was built.
type checkedBatches struct {
	file   *disk.Range
	chunks []remotelog.Chunk
	buf    []byte // one chunk
	at     int64  // the position of buf in the segment
}

func (b *checkedBatches) Size() int64 { return b.file.Len }

func (b *checkedBatches) ReadAt(t *task.T, p []byte, off int64) (n int, err error) {
	for n < len(p) {
		pos := off + int64(n)
		if pos < b.at || pos >= b.at+int64(len(b.buf)) {
			if err := b.load(t, pos); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], b.buf[pos-b.at:])
	}
	return n, nil
}

func (b *checkedBatches) load(t *task.T, pos int64) error {
	c := b.chunks[sort.Search(len(b.chunks), func(i int) bool { return b.chunks[i].Pos > pos })-1]
	buf := slices.Grow(b.buf[:0], int(c.Bytes))[:c.Bytes]
	b.buf = buf[:0]
	if n, err := b.file.ReadAt(t, buf, c.Pos); n < len(buf) {
		return fmt.Errorf("reading the local segment: %w", err)
	}
	if c.Check(buf) != nil {
		return fmt.Errorf("the local segment has changed at offset %d since it was verified", c.Base)
	}
	b.buf, b.at = buf, c.Pos
	return nil
}
