package quorum

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/quorum/internal/lineage"
	"seedlog/node/raft"
)

// inboxMax is the queue length at which enqueue blocks.
const inboxMax = 1024

// inbox is the queue of messages for the Raft loop. Any task may add to it, and only the loop takes from it.
// Every queued call and query is completed, at the latest when the loop exits.
type inbox struct {
	rt   task.Runtime
	work *task.Signal // wakes the loop
	room *task.Signal // raised when a full queue is emptied, and when the inbox closes

	mu     *task.Mutex // shared with termState, view and publisher; guards the fields below
	queue  []inbound
	closed bool // the loop has exited
}

// inbound is a message for the Raft loop. Exactly one of event, call, query and install is set.
type inbound struct {
	event   raft.Event
	records []byte           // the fetched batches, if event is a Response
	history *lineage.History // the leader's history, if event is a Response that names a snapshot
	call    *call
	query   *query
	install *download
}

// call is a request from another node or an administrator, with room for its response.
type call struct {
	body     raft.Message
	maxBytes int32 // limits the records in the response to a Fetch
	done     task.Event

	// The loop sets these fields before it sets done.
	ok      bool // false if the loop exited without responding
	reply   raft.Reply
	records []byte
}

// query holds a function that the Raft loop runs between two steps of the raft.Core, to read the core's state.
type query struct {
	read func(c *raft.Core, now clock.Instant)
	done task.Event
	ok   bool
}

// request passes a request to the raft.Core and waits for the reply, which for a Fetch includes records. It
// returns false if the node is stopping.
func (b *inbox) request(t *task.T, body raft.Message, maxBytes int32) (raft.Reply, []byte, bool) {
	c := &call{body: body, maxBytes: maxBytes}
	c.done.Init(b.rt, "quorum.call")
	if !b.enqueue(t, inbound{call: c}) || c.done.Wait(t, clock.Never) != task.Woken || !c.ok {
		return raft.Reply{}, nil, false
	}
	return c.reply, c.records, true
}

// inspect has the Raft loop call the given function with the raft.Core and the loop's current time, and waits
// for that call. It returns false if the node is stopping.
func (b *inbox) inspect(t *task.T, read func(c *raft.Core, now clock.Instant)) bool {
	q := &query{read: read}
	q.done.Init(b.rt, "quorum.query")
	return b.enqueue(t, inbound{query: q}) && q.done.Wait(t, clock.Never) == task.Woken && q.ok
}

func (b *inbox) limit() int { return task.Knob(b.rt, "quorum-inbox", 1, inboxMax) }

// enqueue queues a message, and blocks while the inbox is full. It returns false if the node is stopping.
func (b *inbox) enqueue(t *task.T, in inbound) bool {
	for {
		seen := b.room.Generation()
		b.mu.Lock()
		closed := b.closed
		room := len(b.queue) < b.limit()
		if !closed && room {
			b.queue = append(b.queue, in)
		}
		b.mu.Unlock()
		switch {
		case closed:
			return false
		case room:
			b.work.Raise()
			return true
		}
		if b.room.Wait(t, seen, clock.Never) == task.Stopping {
			return false
		}
	}
}

// post queues a message even if the inbox is full. It is for this node's own tasks, such as those that send
// Raft requests. Each has only one request outstanding, so the queue stays bounded.
func (b *inbox) post(in inbound) {
	b.mu.Lock()
	if !b.closed {
		b.queue = append(b.queue, in)
	}
	b.mu.Unlock()
	b.work.Raise()
}

// take removes and returns all queued messages.
func (b *inbox) take() []inbound {
	b.mu.Lock()
	in := b.queue
	b.queue = nil
	b.mu.Unlock()
	if len(in) >= b.limit() {
		b.room.Raise()
	}
	return in
}

// closeLocked makes the inbox refuse all later messages. It returns the queued ones, which the caller must
// pass to b.reject.
func (b *inbox) closeLocked() []inbound {
	unhandled := b.queue
	b.queue = nil
	b.closed = true
	return unhandled
}

// reject wakes the tasks that wait for room in the closed inbox, or for the results of unhandled messages.
func (b *inbox) reject(unhandled []inbound) {
	b.room.Raise()
	for _, m := range unhandled {
		switch {
		case m.call != nil:
			m.call.done.Set()
		case m.query != nil:
			m.query.done.Set()
		}
	}
}
