package conn

import (
	"encoding/binary"
	"fmt"
	"math"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// The states of a Reply.
const (
	replyOpen  = iota // not completed yet
	replySend         // completed by Send
	replyNone         // completed by None
	replyClose        // completed by Close
)

// Reply receives the response to one request. Any task may complete it by calling exactly one of Send, None
// and Close, once. These methods never wait, because the connection's own tasks do the writing. If the
// connection has closed, the response is dropped and its file ranges are released.
type Reply struct {
	req         Request
	parts       []net.Part
	buf         []byte // the memory that Buffer returns
	closeReason string // the reason passed to Close
	tags        bool   // the response header ends with an empty list of tagged fields
	head        [9]byte
	frame       frame // holds the request's body
	cost        int64 // bytes counted against PipelineBytes
	large       bool  // the response is large enough to count against the memory for unread responses, Budget.unread
	budget      *Budget
	owner       string
	written     bool // the task that completes the reply writes it too
	timedOut    bool // see NoteTimeout

	// Conn.mu guards the following fields. A reply can be written once it is complete and Serve has returned.
	state  int
	served bool
	late   bool // the reply was still open when Serve returned
}

// Buffer returns an empty slice for encoding the response, reusing memory from an earlier SendBody or Keep. It
// is valid until the reply is completed.
func (r *Reply) Buffer() []byte { return r.buf[:0] }

// Parts returns an empty, reused slice for the parts of the response. It is valid until the reply is
// completed.
func (r *Reply) Parts() []net.Part { return r.parts[:0] }

// Send completes the reply with parts as the response body. Their bytes must not be modified afterwards.
func (r *Reply) Send(parts []net.Part) {
	n := 1
	held := 0
	for _, p := range parts {
		n += partLen(p)
		held += len(p.Bytes)
	}
	if n+4 > math.MaxInt32 {
		releaseParts(parts)
		r.Close(fmt.Sprintf("reply of %d bytes to %s", n, requestName(r.req.Key, r.req.Version)))
		return
	}
	r.parts = parts
	r.large = held > bufferKept
	if r.large {
		r.budget.unread.add(holding{r, r.req.Conn, r.owner, max(held, cap(r.buf))})
	}
	r.complete(replySend)
}

// Write is like Send, but t writes the response itself unless another task is writing, and so may wait.
// The request must have called [Conn.Overlap].
func (r *Reply) Write(t *task.T, parts []net.Part) {
	c := r.req.Conn
	r.written = true
	r.Send(parts)
	if err := c.flush(t); err != nil {
		c.shut(err)
	}
}

// SendBody completes the reply with b as the response body, and keeps b's memory for a later call of Buffer to
// reuse.
func (r *Reply) SendBody(b []byte) {
	r.buf = b
	r.Send(append(r.parts[:0], net.Part{Bytes: b}))
}

// Keep saves b, the memory behind the response's parts, for a later call of Buffer to reuse.
func (r *Reply) Keep(b []byte) { r.buf = b }

// None completes a request that has no response (Produce with acks=0).
func (r *Reply) None() { r.complete(replyNone) }

// Close closes the connection after the earlier responses have been written.
func (r *Reply) Close(reason string) {
	r.closeReason = reason
	r.complete(replyClose)
}

// LastProgress returns when the connection last wrote responses without a timeout among them. Responses are written in order, so
// those belonged to earlier requests. It may be called until the reply is completed.
func (r *Reply) LastProgress() clock.Instant {
	c := r.req.Conn
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.progressAt
}

// NoteTimeout keeps the response from counting for [Reply.LastProgress]. Call it before completing the reply.
func (r *Reply) NoteTimeout() { r.timedOut = true }

// ReleaseBody frees the request's Body, so that a waiting request does not hold the memory of its frame. Only
// the task that runs Serve may call it, before Serve returns.
func (r *Reply) ReleaseBody() {
	r.req.Body = nil
	r.req.Conn.releaseFrame(&r.frame)
}

// DetachBody stops counting the request's frame against the memory limit for frames (see [Budget]), and leaves
// Request.Body valid. Use it for a request that may wait long; the Service must then limit that memory itself.
// Only the task that runs Serve may call DetachBody, before Serve returns.
func (r *Reply) DetachBody() {
	big := r.frame.big
	r.frame.big = buffer{}
	big.bytes = nil
	big.release()
}

// complete implements Send, None and Close.
func (r *Reply) complete(state int) {
	c := r.req.Conn
	c.mu.Lock()
	if r.state != replyOpen {
		c.mu.Unlock()
		panic("conn: second reply to " + requestName(r.req.Key, r.req.Version))
	}
	r.state = state
	written := r.written
	r.written = false
	if !r.served {
		c.mu.Unlock()
		return // the reading task handles the completed reply when Serve returns
	}
	dead := c.closed
	first := len(c.queue) > 0 && c.queue[0] == r
	waiting := c.waiting
	writer := c.writer
	c.mu.Unlock()
	switch {
	case dead:
		c.retire(r)
	case first && !written:
		if waiting != nil {
			waiting.Wake()
		}
		if writer != nil {
			writer.Wake()
		}
	}
}

// header returns the bytes that precede the response body: the frame size, the correlation ID and, if r.tags
// is set, an empty list of tagged fields.
func (r *Reply) header() []byte {
	n := 4
	if r.tags {
		n = 5
		r.head[8] = 0
	}
	size := n
	for _, p := range r.parts {
		size += partLen(p)
	}
	binary.BigEndian.PutUint32(r.head[:], uint32(size))
	binary.BigEndian.PutUint32(r.head[4:], uint32(r.req.CorrelationID))
	return r.head[:4+n]
}

func partLen(p net.Part) int {
	if p.File != nil {
		return int(p.File.Len)
	}
	return len(p.Bytes)
}

func releaseParts(parts []net.Part) {
	for i := range parts {
		if parts[i].File != nil {
			parts[i].File.Release()
		}
		parts[i] = net.Part{}
	}
}
