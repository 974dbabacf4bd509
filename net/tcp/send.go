package tcp

import (
	"io"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

const (
	// maxVec is the maximum number of byte parts in one system call.
	maxVec = 64
	// pieceBytes limits the size of one sendfile call, because the call holds one of the disk's limited call
	// slots, and a truncation of the file must wait for it.
	pieceBytes = 1 << 20
	// smallRangeBytes is the size up to which a file range is copied into a buffer, and written together with the
	// neighboring parts, instead of being sent with sendfile.
	smallRangeBytes = 32 << 10
)

// sender makes the system calls for one write at a time. Its callbacks are created once, so that a write does
// not allocate.
type sender struct {
	tally tally

	// The byte parts being sent. iov[first:n] is still unsent.
	iov      [maxVec]unix.Iovec
	first, n int
	flags    uintptr
	msg      unix.Msghdr
	sendIov  func(fd uintptr) bool

	// The file range being sent.
	t        *task.T
	r        *disk.Range
	from     disk.Descriptor
	off, end int64
	sendFile func(fd uintptr) bool

	err error
}

func (s *sender) init(t tally) {
	s.tally = t
	s.sendIov = s.iovStep
	s.sendFile = s.fileStep
}

// bytes sends parts that are in memory. `more` is true if further data follows in the same write.
func (s *sender) bytes(raw syscall.RawConn, parts []net.Part, more bool) error {
	s.first, s.n, s.err = 0, 0, nil
	s.flags = unix.MSG_NOSIGNAL
	if more {
		s.flags |= msgMore
	}
	for i := range parts {
		if b := parts[i].Bytes; len(b) > 0 {
			s.iov[s.n].Base = unsafe.SliceData(b)
			s.iov[s.n].SetLen(len(b))
			s.n++
		}
	}
	if s.n == 0 {
		return nil
	}
	err := raw.Write(s.sendIov)
	clear(s.iov[:s.n])
	s.msg.Iov = nil
	if err == nil {
		err = s.err
	}
	return err
}

// iovStep writes the remaining byte parts. It returns false if the socket buffer fills up first.
func (s *sender) iovStep(fd uintptr) bool {
	for s.first < s.n {
		s.msg.Iov = &s.iov[s.first]
		s.msg.SetIovlen(s.n - s.first)
		n, errno := sendmsg(fd, &s.msg, s.flags)
		switch errno {
		case 0:
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return false
		default:
			s.err = errno
			return true
		}
		s.tally.counters().WriteCalls.Add(1)
		s.tally.counters().WriteBytes.Add(int64(n))
		s.advance(uint64(n))
	}
	return true
}

func (s *sender) advance(n uint64) {
	for n > 0 {
		v := &s.iov[s.first]
		if n < v.Len {
			v.Base = (*byte)(unsafe.Add(unsafe.Pointer(v.Base), n))
			v.Len -= n
			return
		}
		n -= v.Len
		s.first++
	}
}

// file sends a range by sendfile.
func (s *sender) file(t *task.T, raw syscall.RawConn, r *disk.Range, from disk.Descriptor) error {
	s.t, s.r, s.from, s.err = t, r, from, nil
	s.off, s.end = r.Off, r.Off+r.Len
	err := raw.Write(s.sendFile)
	s.t, s.r, s.from = nil, nil, nil
	if err == nil {
		err = s.err
	}
	return err
}

// fileStep sends the rest of the range in pieces. It returns false if the socket buffer fills up first. It
// calls Range.End and Descriptor.Release after each piece, so waiting for the socket blocks neither a
// truncation nor other disk calls.
func (s *sender) fileStep(fd uintptr) bool {
	for s.off < s.end {
		if !s.r.Begin() {
			s.err = cutErr(s.r.File().Path(), s.off, s.end-s.off)
			return true
		}
		s.from.Admit(s.t)
		off := s.off
		n, err := unix.Sendfile(int(fd), s.from.FD(), &off, int(min(s.end-s.off, pieceBytes)))
		s.from.Release()
		s.r.End()
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.EAGAIN:
			return false
		case err != nil:
			s.err = err
			return true
		case n <= 0:
			s.err = cutErr(s.r.File().Path(), s.off, s.end-s.off)
			return true
		}
		s.tally.counters().SendfileCalls.Add(1)
		s.tally.counters().SendfileBytes.Add(int64(n))
		s.off += int64(n)
	}
	return true
}

// writeRange sends one file range. `more` is true if further data follows in the same write.
func (c *conn) writeRange(t *task.T, r *disk.Range, more bool) error {
	if from, ok := r.File().(disk.Descriptor); ok && useSendfile {
		return c.out.file(t, c.raw, r, from)
	}
	var one [1]net.Part
	if from, ok := r.File().(disk.InMemory); ok {
		if !r.Begin() {
			return cutErr(r.File().Path(), r.Off, r.Len)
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
			return 0, cutErr(r.File().Path(), r.Off+off, r.Len-off)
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
