package inmemory

import (
	"bytes"
	"io"
	stdnet "net"
	"os"
	"sync"
	"syscall"
	"time"
)

// windowBytes is the number of unread bytes in a pipe at which a write blocks.
const windowBytes = 1 << 20

// pipe is one direction of a connection.
type pipe struct {
	latency time.Duration

	mu      sync.Mutex
	changed sync.Cond
	buf     bytes.Buffer
	arrival time.Time // the earliest time at which buf may be read, which simulates the latency
	reader  pipeEnd
	writer  pipeEnd
}

type pipeEnd struct {
	closed   bool
	deadline time.Time
	alarm    *time.Timer // wakes the waiters on pipe.changed at alarmAt
	alarmAt  time.Time
}

func newPipe(latency time.Duration) *pipe {
	p := &pipe{latency: latency}
	p.changed.L = &p.mu
	return p
}

func (e *pipeEnd) expired(now time.Time) bool { return !e.deadline.IsZero() && !now.Before(e.deadline) }

// read waits for data and copies it to b. If the flag "late" is set, it returns available data even when the
// deadline has passed.
func (p *pipe) read(b []byte, late bool) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		now := time.Now()
		waiting := p.buf.Len()
		expired := p.reader.expired(now)
		switch {
		case p.reader.closed:
			return 0, stdnet.ErrClosed
		case waiting > 0 && !now.Before(p.arrival) && (late || !expired):
			if waiting >= windowBytes {
				p.changed.Broadcast()
			}
			return p.buf.Read(b)
		case expired:
			return 0, os.ErrDeadlineExceeded
		case waiting > 0:
			p.wakeAt(&p.reader, p.arrival)
		case p.writer.closed:
			return 0, io.EOF
		}
		p.wakeAt(&p.reader, p.reader.deadline)
		p.changed.Wait()
	}
}

// write appends all of b to the buffer in one step, so that the bytes of concurrent writes do not interleave.
func (p *pipe) write(b []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		now := time.Now()
		switch {
		case p.writer.closed:
			return stdnet.ErrClosed
		case p.reader.closed:
			return syscall.EPIPE
		case p.writer.expired(now):
			return os.ErrDeadlineExceeded
		case p.buf.Len() < windowBytes:
			if p.buf.Len() == 0 {
				p.arriveAfterLatency(now)
			}
			p.buf.Write(b)
			return nil
		}
		p.wakeAt(&p.writer, p.writer.deadline)
		p.changed.Wait()
	}
}

func (p *pipe) arriveAfterLatency(now time.Time) {
	if p.latency == 0 {
		p.changed.Broadcast()
		return
	}
	p.arrival = now.Add(p.latency)
	p.wakeAt(&p.reader, p.arrival)
}

// wakeAt sets e.alarm so that the goroutines waiting on p.changed wake no later than the given time. It does
// nothing if that time is zero.
func (p *pipe) wakeAt(e *pipeEnd, at time.Time) {
	if at.IsZero() || (!e.alarmAt.IsZero() && !at.Before(e.alarmAt)) {
		return
	}
	e.alarmAt = at
	if e.alarm != nil {
		e.alarm.Reset(time.Until(at))
		return
	}
	e.alarm = time.AfterFunc(time.Until(at), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		e.alarmAt = time.Time{}
		p.changed.Broadcast()
	})
}

func (p *pipe) setDeadline(e *pipeEnd, deadline time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.deadline = deadline
	p.changed.Broadcast()
}

func (p *pipe) close(e *pipeEnd) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.closed = true
	if e.alarm != nil {
		e.alarm.Stop()
	}
	p.changed.Broadcast()
}
