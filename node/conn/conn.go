package conn

import (
	"cmp"
	"errors"
	"io"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/clients"
	"seedlog/node/event"
)

// Conn is one connection of a client.
type Conn struct {
	// State holds whatever the Service wants to keep between requests. Only the task that runs Service.Serve may
	// use it.
	State any

	s             *server
	nc            net.Conn
	socket        *socket             // nil if the socket's buffers need no limit
	limiter       net.UnsentLimiter   // nil if the network has none
	activity      *clients.Connection // nil without Config.Clients
	backlog       backlog
	id            int64
	index         int // the index in s.conns
	idle          time.Duration
	in            input
	client        *string // the client ID in the most recent request
	writerStarted bool    // the writing task was started
	overlaps      bool    // the last request has called Overlap

	slot slotState

	principal     string
	owner         string
	authenticated bool
	hasSlot       bool // the connection counts against the connection limit, and is charged to c.owner (see OwnerOf and slots.go)
	origin        Origin
	session       session
	muted         time.Duration // how long to stop reading after the current request, to throttle the client
	held          heldResponses
	closing       error // if not nil, why the connection must close once the current reply is written
	onClose       []func(*task.T)

	mu       task.Mutex
	queue    []*Reply // replies that are open (not yet completed by the Service) or waiting to be written, oldest first
	queued   int64    // the total size in bytes of the requests whose replies Conn.retire has not freed yet
	spare    []*Reply
	requests int64
	active   clock.Instant // when the last frame arrived or the last write finished
	writing  bool          // a task is writing the replies in c.batch
	closed   bool
	waiting  *task.T // the reading task, while it waits for queued replies to be written; otherwise nil
	writer   *task.T // the writing task

	holdTimer  holdTimer     // guarded by mu too
	progressAt clock.Instant // see Reply.LastProgress; guarded by mu too

	// Only the reading task writes the next two fields, and it holds mu to do so.
	deletableUser string // the user of a session whose mechanism has Mechanism.Exists; otherwise ""
	ofNode        bool   // a node has sent a request on this connection

	ofApplication bool // see NoteApplication; guarded by mu

	// Only the task that set c.writing to true may use the following fields.
	batch      []*Reply
	out        []net.Part
	outBytes   int // the size of the replies in c.batch, without headers
	writeUntil clock.Instant
}

// Listener is the name of the listener that the connection came through.
func (c *Conn) Listener() string { return c.s.cfg.Name }

// RemoteAddr is the client's "host:port".
func (c *Conn) RemoteAddr() string { return c.nc.RemoteAddr() }

// LocalAddr is the broker's "host:port" of the connection.
func (c *Conn) LocalAddr() string { return c.nc.LocalAddr() }

// run is the connection's reading task. It reads and serves requests until an error occurs, and then closes
// the connection.
func (c *Conn) run(t *task.T) {
	err := c.admit(t)
	c.owner = OwnerOf(c.principal, c.RemoteHost())
	c.authenticated = true
	if err == nil {
		c.noteLogin(t)
	}
	for err == nil {
		err = c.serveNext(t)
	}

	// Kafka has answered every request before it reads a bad frame or the end of the input. The writing task may still be busy
	// with those responses. A follower that overlaps its fetches is gone, and its pipeline must end before it reconnects.
	var bad *clientError
	inputEnded := err == io.EOF || errors.As(err, &bad)
	if c.held.responses > 0 || (inputEnded && !c.overlaps) {
		err = cmp.Or(c.await(t, 0, 0), err)
	}
	c.shut(err)
	c.activity.Close()
	for _, fn := range c.onClose {
		fn(t)
	}
}

// serveNext reads and serves one request.
func (c *Conn) serveNext(t *task.T) error {
	if c.closing != nil {
		_ = c.await(t, 0, 0) // wait until all replies are written; an error does not matter, because the connection ends anyway
		return c.closing
	}
	if err := c.pause(t); err != nil {
		return err
	}
	size, key, version, err := c.readHead(t)
	if err != nil {
		return err
	}
	if c.endsSession(t, key) {
		return c.renewSession(t, key)
	}
	return c.serve(t, size, key, version)
}

// serve reads and serves the request whose start readHead has parsed.
func (c *Conn) serve(t *task.T, size int, key, version int16) error {
	if err := c.classify(t, size, key, version); err != nil {
		return err
	}
	c.s.sockets.noteRequest(t, c.socket, c.origin, size)
	predatesQuota := c.limitBacklog(key, size)
	if err := c.acquireSlot(t); err != nil {
		return err
	}
	// A Produce request may start while earlier requests still await their responses. Any other request waits
	// until all earlier responses are written.
	limit := 0
	bytes := int64(0)
	if key == keyProduce {
		limit = c.s.cfg.PipelineMax - 1
		bytes = max(c.s.cfg.PipelineBytes-int64(size), 0)
	}
	if key == keyFetch && c.overlaps {
		limit = c.s.cfg.PipelineMax - 1
		bytes = c.s.cfg.PipelineBytes
	}
	// As an exception, a small Fetch does not wait for earlier responses that are only being delayed so that
	// several can be sent in one write (see hold.go). Their requests have finished, so the client cannot observe
	// the difference.
	if key != keyFetch || c.held.responses == 0 || 4+size > smallMax {
		if err := c.await(t, limit, bytes); err != nil {
			return err
		}
	}
	f, err := c.readBody(t, size)
	if err != nil {
		return err
	}
	previousClient := c.client
	r, err := c.begin(t, key, version, f)
	if err != nil {
		return err
	}
	if c.client != previousClient {
		c.limitBacklog(key, 0) // the limit was chosen for another client ID, or before any was known
	}
	r.req.PredatesQuota = predatesQuota
	c.overlaps = false // only now, because run needs it if the frame was incomplete
	c.s.svc.Serve(t, &r.req, r)
	c.noteName() // after Serve, which may find that the connection is not a node's
	late := c.served(r)
	if c.overlaps {
		c.leaveToWriter(late)
		return nil
	}
	if !late && c.hold(r, key, size) {
		return nil
	}
	followsHeld := c.held.responses > 0
	c.held = heldResponses{}
	if followsHeld && !late {
		// The writing task may have taken the held responses. Waiting for it stops a client that does not read.
		return c.await(t, 0, 0)
	}
	if err := c.flush(t); err != nil || !late {
		return err
	}
	if key != keyProduce {
		return c.await(t, 0, 0)
	}
	c.leaveToWriter(late)
	return nil
}

// Overlap lets the connection serve the next request, if that is a Fetch, before the current one has its response. The
// reading task then writes nothing, because the client may not read until its own write has ended. Only the task that
// runs Serve may call Overlap.
func (c *Conn) Overlap(t *task.T) {
	c.Flush(t)
	c.overlaps = true
}

// LimitUnsent keeps the socket from queueing much more than this many bytes that the network has no room for yet, if the
// system supports that.
func (c *Conn) LimitUnsent(bytes int) {
	if c.limiter != nil {
		c.limiter.LimitUnsent(bytes)
	}
}

// leaveToWriter has the writing task send the current request's response. late says that the reply is still open, so
// that its completion will wake that task.
func (c *Conn) leaveToWriter(late bool) {
	if !c.writerStarted {
		c.writerStarted = true
		c.s.group.Go(c.s.taskName("writer", c.id), c.write)
	}
	if late {
		return
	}

	c.mu.Lock()
	writer := c.writer
	c.mu.Unlock()
	if writer != nil { // otherwise the task has yet to begin, and then looks for replies
		writer.Wake()
	}
}

// begin parses the header and puts a reply in the queue.
func (c *Conn) begin(t *task.T, key, version int16, f frame) (*Reply, error) {
	ok, flexible := c.s.svc.Supports(key, version)
	var h header
	var body []byte
	var err error
	if ok {
		h, body, err = parseHeader(f.bytes, headerVersion(key, version, flexible))
	} else {
		// This is ApiVersions in an unsupported version. Its header format is unknown, so parse only the fields that
		// all formats share.
		h, _, err = parseHeader(f.bytes, 0)
		flexible = false
	}
	if err != nil {
		c.releaseFrame(&f)
		return nil, refuse("%s: %v", requestName(key, version), err)
	}
	now := t.Now()
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		c.releaseFrame(&f)
		return nil, errStopped
	}
	defer c.mu.Unlock()
	r := c.newReply()
	r.frame = f
	r.cost = int64(len(f.bytes))
	r.budget = c.budget()
	r.owner = c.owner
	r.tags = flexible && key != keyApiVersions
	r.req = Request{
		Key: key, Version: version, CorrelationID: h.correlationID,
		ClientID: c.clientID(h), Body: body, Conn: c, Received: now,
	}
	c.s.countReplies(1)
	c.requests++
	c.active = now
	c.queued += r.cost
	c.queue = append(c.queue, r)
	return r, nil
}

// newReply returns a spare Reply, or a new one. A Reply that was completed after Serve returned is never
// reused. Otherwise a Service that completed it a second time by mistake would respond to a different request.
func (c *Conn) newReply() *Reply {
	n := len(c.spare)
	if n == 0 {
		return new(Reply)
	}
	r := c.spare[n-1]
	c.spare = c.spare[:n-1]
	if !r.late {
		r.state = replyOpen
		r.served = false
		return r
	}
	fresh := &Reply{buf: r.buf, parts: r.parts}
	r.buf = nil
	r.parts = nil
	return fresh
}

// clientID returns the client id of a header. It caches the last one, which seldom changes.
func (c *Conn) clientID(h header) *string {
	if h.null {
		return nil
	}
	if c.client == nil || *c.client != string(h.client) {
		s := string(h.client)
		c.client = &s
	}
	return c.client
}

// served records that Service.Serve has returned, and reports whether the Service has yet to complete the
// reply. For a completed reply it releases the request frame at once, so that a client that reads slowly does
// not hold memory that others need.
func (c *Conn) served(r *Reply) (late bool) {
	var big buffer
	c.mu.Lock()
	r.served = true
	r.late = r.state == replyOpen
	late = r.late
	dead := c.closed
	if !late {
		r.req.Body = nil
		big = c.dropFrame(&r.frame)
	}
	c.mu.Unlock()
	big.release()
	if dead && !late {
		c.retire(r)
	}
	return late
}

// await waits until at most `limit` requests are in flight and c.queued <= bytes. With a limit of 0 it also
// waits for the last write to finish.
func (c *Conn) await(t *task.T, limit int, bytes int64) error {
	for {
		c.mu.Lock()
		c.waiting = nil
		switch {
		case c.closed:
			c.mu.Unlock()
			return errStopped
		case len(c.queue) == 0 && !c.writing, limit > 0 && len(c.queue) <= limit && c.queued <= bytes:
			c.mu.Unlock()
			return nil
		}
		if !c.writing && ready(c.queue) {
			c.mu.Unlock()
			c.held = heldResponses{}
			if err := c.flush(t); err != nil {
				return err
			}
			continue
		}
		c.waiting = t
		c.mu.Unlock()
		if t.Park(clock.Never) == task.Stopping {
			return errStopped
		}
	}
}

// ready reports whether the oldest reply can be written.
func ready(queue []*Reply) bool {
	return len(queue) > 0 && queue[0].served && queue[0].state != replyOpen
}

// write is the connection's writing task. It writes replies as they become ready, and closes the connection if
// a write fails.
func (c *Conn) write(t *task.T) {
	c.mu.Lock()
	c.writer = t
	c.mu.Unlock()
	for {
		if err := c.flush(t); err != nil {
			c.shut(err)
			return
		}
		c.mu.Lock()
		over := c.closed
		holding := c.holdTimer.renew()
		c.mu.Unlock()

		switch {
		case over:
			return
		case holding:
			t.Poll(t.Now().Add(holdMax))
		default:
			t.Park(clock.Never)
		}
		if t.Stopping() {
			return
		}
	}
}

// shut closes the connection. Any task may call it. Completed replies are dropped now, and the others when the
// Service completes them.
func (c *Conn) shut(why error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed = true
	queue := c.queue
	c.queue = nil
	keep := queue[:0]
	for _, r := range queue {
		if r.served && r.state != replyOpen {
			keep = append(keep, r)
		}
	}
	waiting := c.waiting
	writer := c.writer
	requests := c.requests
	c.mu.Unlock()
	c.nc.Close()
	for _, r := range keep {
		c.retire(r)
	}
	if waiting != nil {
		waiting.Wake()
	}
	if writer != nil {
		writer.Wake()
	}
	c.s.closed(c)
	if c.s.cfg.Events == nil {
		return
	}
	e := event.ConnectionClosed{Listener: c.s.cfg.Name, Remote: c.nc.RemoteAddr(), Requests: requests, Reason: why.Error()}
	var bad *clientError
	e.Bad = errors.As(why, &bad)
	if why == io.EOF {
		e.Reason = "closed by the client"
	}
	c.s.cfg.Events.Emit(e)
}
