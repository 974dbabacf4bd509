package tcp

import (
	"io"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

const (
	// maxVec is the maximum number of byte parts in one system call.
	maxVec = 64
	// smallRangeBytes is the size up to which a file range is copied into a buffer, and written together with the
	// neighboring parts, instead of being sent with sendfile.
	smallRangeBytes = 32 << 10
)

// writeRange sends one file range. `more` is true if further data follows in the same write.
func (c *conn) writeRange(t *task.T, r *disk.Range, more bool) error {
	if from, ok := r.File().(disk.Descriptor); ok && useSendfile {
		return c.out.file(t, c.raw, r, from)
	}
	var one [1]net.Part
	if from, ok := r.File().(disk.InMemory); ok {
		if !r.Begin() {
			return shortRangeErr(r.File().Path(), r.Off, r.Len)
		}
		defer r.End()
		one[0].Bytes = from.Contents()[r.Off : r.Off+r.Len]
		return c.out.bytes(c.raw, one[:], more)
	}
	buf := c.n.buffers.get()
	defer c.n.buffers.put(buf)
	for off := int64(0); off < r.Len; {
		n, err := c.readPiece(t, r, buf, off)
		if err != nil {
			return err
		}
		off += int64(n)
		one[0].Bytes = buf[:n]
		if err := c.out.bytes(c.raw, one[:], more || off < r.Len); err != nil {
			return err
		}
	}
	return nil
}

// readPiece reads up to len(p) bytes at offset off of the range.
func (c *conn) readPiece(t *task.T, r *disk.Range, p []byte, off int64) (int, error) {
	if left := r.Len - off; int64(len(p)) > left {
		p = p[:left]
	}
	n, err := r.ReadAt(t, p, off)
	if n < len(p) {
		if err == nil || err == io.EOF || r.Cut() {
			return 0, shortRangeErr(r.File().Path(), r.Off+off, r.Len-off)
		}
		return 0, err
	}
	c.out.tally.counters().CopiedBytes.Add(int64(n))
	return n, nil
}

// copyParts writes everything through one buffer, so that small parts share a system call and a TLS record.
func (c *conn) copyParts(t *task.T, parts []net.Part) error {
	buf := c.n.buffers.get()
	defer c.n.buffers.put(buf)
	fill := 0
	flush := func() error {
		out := [1]net.Part{{Bytes: buf[:fill]}}
		fill = 0
		if c.tls != nil {
			return c.records.encrypt(c.tls, out[0].Bytes)
		}
		return c.out.bytes(c.raw, out[:], false)
	}
	for _, p := range parts {
		for off := int64(0); ; {
			var n int
			var err error
			if p.File != nil {
				if off == p.File.Len {
					break
				}
				n, err = c.readPiece(t, p.File, buf[fill:], off)
			} else {
				if off == int64(len(p.Bytes)) {
					break
				}
				n = copy(buf[fill:], p.Bytes[off:])
			}
			if err != nil {
				return err
			}
			off += int64(n)
			fill += n
			if fill == len(buf) {
				if err := flush(); err != nil {
					return err
				}
			}
		}
	}
	if fill > 0 {
		return flush()
	}
	return nil
}
