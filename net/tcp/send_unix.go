//go:build unix

package tcp

import (
	stdnet "net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

// pieceBytes limits the size of one sendfile call, because the call holds one of the disk's limited call
// slots, and a truncation of the file must wait for it.
const pieceBytes = 1 << 20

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

func (s *sender) init(_ *stdnet.TCPConn, t tally) {
	s.tally = t
	s.sendIov = s.iovStep
	s.sendFile = s.fileStep
}

// bytes sends parts that are in memory. `more` is true if further data follows in the same write.
func (s *sender) bytes(raw syscall.RawConn, parts []net.Part, more bool) error {
	s.first = 0
	s.n = 0
	s.err = nil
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
	s.t = t
	s.r = r
	s.from = from
	s.err = nil
	s.off = r.Off
	s.end = r.Off + r.Len
	err := raw.Write(s.sendFile)
	s.t = nil
	s.r = nil
	s.from = nil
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
			s.err = shortRangeErr(s.r.File().Path(), s.off, s.end-s.off)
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
			s.err = shortRangeErr(s.r.File().Path(), s.off, s.end-s.off)
			return true
		}
		s.tally.counters().SendfileCalls.Add(1)
		s.tally.counters().SendfileBytes.Add(int64(n))
		s.off += int64(n)
	}
	return true
}

// sendIfRoom sends a few bytes, or drops them if the socket's buffer is full.
func (w *recordWriter) sendIfRoom(p []byte) {
	_ = w.raw.Control(func(fd uintptr) { _ = unix.Send(int(fd), p, unix.MSG_NOSIGNAL) })
}
