package tcp

import (
	"errors"
	stdnet "net"
	"syscall"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

const useSendfile = false

// sender writes through the standard library, because Windows reports when a write has completed, and not when a
// socket has room.
type sender struct {
	tally tally
	c     *stdnet.TCPConn
	parts [maxVec][]byte
}

func (s *sender) init(c *stdnet.TCPConn, t tally) {
	s.c = c
	s.tally = t
}

// bytes sends parts that are in memory.
func (s *sender) bytes(_ syscall.RawConn, parts []net.Part, _ bool) error {
	buffers := stdnet.Buffers(s.parts[:0])
	for _, p := range parts {
		if len(p.Bytes) > 0 {
			buffers = append(buffers, p.Bytes)
		}
	}
	n, err := buffers.WriteTo(s.c)
	clear(s.parts[:len(parts)])
	s.tally.counters().WriteCalls.Add(1)
	s.tally.counters().WriteBytes.Add(n)
	return err
}

// file is not called, because useSendfile is false.
func (*sender) file(*task.T, syscall.RawConn, *disk.Range, disk.Descriptor) error {
	return errors.ErrUnsupported
}

// sendIfRoom sends a few bytes, or drops them if the socket's buffer stays full for a moment.
func (w *recordWriter) sendIfRoom(p []byte) {
	if w.Conn.SetWriteDeadline(time.Now().Add(50*time.Millisecond)) == nil {
		_, _ = w.Conn.Write(p)
	}
}
