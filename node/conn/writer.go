package conn

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

const (
	// batchMax and batchBytes limit the responses in one write.
	batchMax   = 64
	batchBytes = 1 << 20
	// writePiece is how many bytes of a large response count as progress. A write does not tell how far it has got.
	writePiece = 1 << 20
	// bufferKept is the largest encoding buffer that a connection keeps.
	bufferKept = 16 << 10
	// A connection keeps up to spareMin finished Reply values for reuse. It keeps up to spareMax if each has a
	// single part of at most spareBytes, which is typical of a pipelining producer.
	spareMin, spareMax, spareBytes = 4, 16, 256
)

// flush writes all replies that are ready, in order, unless another task is already writing. It returns an
// error if the connection must be closed.
func (c *Conn) flush(t *task.T) error {
	for {
		c.mu.Lock()
		if c.writing || c.closed || !ready(c.queue) {
			waiting := c.waiting
			c.mu.Unlock()
			if waiting != nil && waiting != t {
				waiting.Wake()
			}
			return nil
		}
		c.writing = true
		last := c.takeBatch()
		c.mu.Unlock()

		err := c.writeBatch(t)
		now := t.Now()
		c.measureBatch(now)
		progress := true // not if a reply has timed out, because those after it have only waited for their turn
		for i, r := range c.batch {
			progress = progress && !r.timedOut
			c.retire(r)
			c.batch[i] = nil
		}
		c.batch = c.batch[:0]
		if err == nil && last != nil {
			err = refuse("%s", last.closeReason)
		}
		if last != nil {
			c.retire(last)
		}
		c.mu.Lock()
		c.writing = false
		c.active = now
		if progress {
			c.progressAt = now
		}
		c.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

// takeBatch moves ready replies from the queue to the batch. If it reaches a reply that closes the connection,
// it stops and returns that reply. mu must be held.
func (c *Conn) takeBatch() (last *Reply) {
	n := 0
	bytes := 0
	for ; n < len(c.queue) && n < batchMax && bytes < batchBytes; n++ {
		r := c.queue[n]
		if !r.served || r.state == replyOpen {
			break
		}
		if r.state == replyClose {
			last = r
			n++
			break
		}
		for _, p := range r.parts {
			bytes += partLen(p)
		}
		c.batch = append(c.batch, r)
	}
	c.outBytes = bytes
	left := copy(c.queue, c.queue[n:])
	clear(c.queue[left:])
	c.queue = c.queue[:left]
	return last
}

func (c *Conn) writeBatch(t *task.T) error {
	for _, r := range c.batch {
		if r.state == replySend {
			c.out = append(append(c.out, net.Part{Bytes: r.header()}), r.parts...)
		}
	}
	if len(c.out) == 0 {
		return nil
	}
	c.s.sockets.noteTraffic(t, c.socket, c.outBytes)
	err := c.writeParts(t, c.out, c.outBytes)
	clear(c.out)
	c.out = c.out[:0]
	return err
}

// writeParts writes parts, which have at least the given number of bytes. It writes a large response in pieces, and each
// piece renews the deadline, because a client on a slow link would only ask for the same response again.
func (c *Conn) writeParts(t *task.T, parts []net.Part, bytes int) error {
	for ; bytes > 2*writePiece; bytes -= writePiece {
		last, off := locate(parts, writePiece)
		head, tail := splitPart(parts[last], off)
		parts[last] = head
		err := c.nc.Write(t, parts[:last+1], c.writeDeadline(t, bytes))

		parts = parts[last:]
		parts[0] = tail
		if err != nil {
			releaseParts(parts)
			return err
		}
	}
	return c.nc.Write(t, parts, c.writeDeadline(t, bytes))
}

// writeDeadline returns the deadline of a write, given how many bytes of the responses remain. That is the idle timeout plus
// an allowance for the transfer, so a client that never reads is dropped, but a slow one is not. The deadline is extended
// in large steps, because each change resets a timer.
func (c *Conn) writeDeadline(t *task.T, bytes int) clock.Instant {
	if now, least := t.Now(), c.idle+transferTime(bytes); c.writeUntil.Sub(now) < least {
		c.writeUntil = now.Add(least + c.idle/8)
	}
	return c.writeUntil
}

// locate returns the part in which the first n bytes end, and how many of them it has.
func locate(parts []net.Part, n int) (index, bytes int) {
	for n > partLen(parts[index]) {
		n -= partLen(parts[index])
		index++
	}
	return index, n
}

// splitPart divides p after n bytes. The results replace p, whose file range is released.
func splitPart(p net.Part, n int) (head, tail net.Part) {
	switch {
	case n == partLen(p):
		return p, net.Part{}
	case p.File == nil:
		return net.Part{Bytes: p.Bytes[:n]}, net.Part{Bytes: p.Bytes[n:]}
	}
	head.File = p.File.Slice(0, int64(n))
	tail.File = p.File.Slice(int64(n), p.File.Len-int64(n))
	p.File.Release() // only now, because the last release may close the file
	return head, tail
}

// retire frees the memory of a completed reply. Exactly one task calls it for each reply, normally the one
// that wrote it. On a closed connection, the caller is whichever of Reply.complete, Conn.served and Conn.shut
// runs last.
func (c *Conn) retire(r *Reply) {
	c.s.countReplies(-1)
	releaseParts(r.parts)
	c.releaseFrame(&r.frame)
	r.req.Body = nil
	r.timedOut = false
	if r.large {
		r.large = false
		r.budget.unread.remove(c, r)
	}
	if cap(r.buf) > bufferKept {
		r.buf = nil
	}
	if cap(r.parts) > batchMax {
		r.parts = nil
	}
	c.mu.Lock()
	c.queued -= r.cost
	small := cap(r.buf) <= spareBytes && cap(r.parts) <= 1
	if len(c.spare) < spareMin || (len(c.spare) < spareMax && small) {
		c.spare = append(c.spare, r)
	}
	c.mu.Unlock()
}
