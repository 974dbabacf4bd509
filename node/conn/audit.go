package conn

import "seedlog/clock/task"

// audit asserts that every response that is ready has a task that will write it. The simulator calls audit
// while the node is idle.
func (s *server) audit() {
	for _, c := range s.conns {
		if !c.closed && !c.writing && c.held.responses == 0 && ready(c.queue) {
			r := &c.queue[0].req
			task.Violated(s.rt, "I30", "the response to %s on connection %d of %s is ready and is not being written",
				requestName(r.Key, r.Version), c.id, s.cfg.Name)
		}
	}
	s.auditSockets()
}

// auditSockets asserts that no more clients have large socket buffers than the pool has places, and that no other
// node has small ones.
func (s *server) auditSockets() {
	tuned := 0
	for _, c := range s.conns {
		if c.socket == nil {
			continue
		}
		if c.socket.state == socketTuned {
			tuned++
		}
		if c.socket.state == socketFixed && c.origin == FromNode {
			task.Violated(s.rt, "assertion", "connection %d of %s is another node's and has small socket buffers", c.id, s.cfg.Name)
		}
	}
	if s.sockets != nil && (tuned > s.sockets.places || tuned != len(s.sockets.tuned)) {
		task.Violated(s.rt, "assertion", "%d clients of %s have large socket buffers, and %d of %d places are taken",
			tuned, s.cfg.Name, len(s.sockets.tuned), s.sockets.places)
	}
}

// audit asserts that no frame waits for memory while the overflow buffer is free. The frame's own retry after
// sweepDelay would hide such a missed wake-up.
func (b *Budget) audit(rt task.Runtime) {
	if len(b.queue) > 0 && b.overflow == 0 {
		task.Violated(rt, "I30", "%d requests wait for memory although the overflow buffer is free", len(b.queue))
	}
}
