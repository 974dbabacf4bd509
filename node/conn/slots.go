package conn

// This file assigns connection slots. A listener has MaxConnections slots, and serves a client only if its
// connection has one. The listener accepts SpareConnections more connections in order to identify their peers.
// A peer that turns out to be a node of the cluster is served at once. A client waits for a slot, and may take
// the slot of a silent connection.

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

const (
	// fullPollInterval is how often a full listener checks again for room.
	fullPollInterval = 250 * time.Millisecond
	// silentTime is how long a connection that has sent no request keeps its slot while another client waits.
	silentTime = 2 * time.Second
	// majorityIdleTime is how long an idle connection keeps its slot while another client waits. It applies only
	// if the connection's principal or host (see OwnerOf) holds more than half of the slots.
	majorityIdleTime = task.Timeout(10 * time.Second)
)

// slotState is a connection's slot state. server.mu guards it.
type slotState struct {
	opened  clock.Instant
	owner   string  // the client's principal or host (see OwnerOf); "" until the first request
	granted bool    // the connection counts against MaxConnections
	node    bool    // the peer is another node
	waiting *task.T // the reading task, while it waits for a slot
	queued  bool    // its login waits for the CPU (see awaitTurn)
	closed  bool
}

// slotFree reports whether a slot is free for another connection. The caller holds s.mu.
func (s *server) slotFree() bool {
	limit := s.cfg.MaxConnections()
	return limit <= 0 || len(s.conns)-len(s.spare) < limit
}

// awaitRoom waits until another connection may be accepted. It returns false if the server stops.
func (s *server) awaitRoom(t *task.T) bool {
	for {
		s.mu.Lock()
		s.acceptor = nil
		if s.stopping {
			s.mu.Unlock()
			return false
		}
		if s.slotFree() || len(s.spare) < s.cfg.SpareConnections {
			s.mu.Unlock()
			return true
		}
		// The next connection may come from another node. Make room for it by closing the oldest client connection
		// that has no slot, once its spareTime has passed.
		i := slices.IndexFunc(s.spare, func(c *Conn) bool { return !c.slot.node })
		var oldest *Conn
		if i >= 0 && t.Now().Sub(s.spare[i].slot.opened) >= s.spare[i].slot.spareTime() {
			oldest = s.spare[i]
		}
		s.acceptor = t
		s.mu.Unlock()
		if oldest != nil {
			oldest.shut(refuse("the listener is full (max.connections), and too many connections wait")) // closing the connection also wakes t
		}
		if t.Poll(t.Now().Add(fullPollInterval)) == task.Stopping {
			return false
		}
	}
}

// spareTime returns how long a connection without a slot is safe from being closed to make room for a new one.
// The time is longer if no request has arrived yet, because the client may still be in its handshake.
func (s *slotState) spareTime() time.Duration {
	if s.owner == "" {
		return silentTime
	}
	return fullPollInterval
}

// acquireSlot waits until c has a slot, so that its current request may be served. It does not wait if the
// peer is another node, or has not authenticated yet.
func (c *Conn) acquireSlot(t *task.T) error {
	if c.hasSlot || !c.authenticated {
		return nil
	}
	for s := c.s; ; {
		s.mu.Lock()
		c.slot.owner = c.owner
		c.slot.node = c.origin != FromClient
		c.slot.waiting = nil
		if !c.slot.granted && !c.slot.closed && s.slotFree() {
			s.giveSlot(c)
		}
		slot := c.slot
		if !slot.granted && !slot.node {
			c.slot.waiting = t
		}
		s.mu.Unlock()
		c.hasSlot = slot.granted
		if slot.granted || slot.node {
			return nil
		}
		if err := c.flushHeld(t); err != nil {
			return err
		}
		if slot.closed || t.Poll(t.Now().Add(fullPollInterval)) == task.Stopping {
			return errStopped
		}
		s.reclaim(t.Now())
	}
}

// giveSlot gives c a slot and removes it from s.spare; mu is held.
func (s *server) giveSlot(c *Conn) {
	c.slot.granted = true
	s.spare = slices.DeleteFunc(s.spare, func(o *Conn) bool { return o == c })
	s.updateGauge()
}

// vacate marks c as closed. If a slot is then free, vacate gives the slot to the oldest waiting connection,
// and returns that connection's task for the caller to wake. The caller holds s.mu.
func (s *server) vacate(c *Conn) *task.T {
	c.slot.closed = true
	s.spare = slices.DeleteFunc(s.spare, func(o *Conn) bool { return o == c })
	i := slices.IndexFunc(s.spare, func(o *Conn) bool { return o.slot.waiting != nil })
	if i < 0 || !s.slotFree() {
		return nil
	}
	next := s.spare[i]
	s.giveSlot(next)
	return next.slot.waiting
}

// slotHolder is a connection with a snapshot of its slot state.
type slotHolder struct {
	conn *Conn
	slot slotState
}

// reclaim gives waiting clients the slots of silent connections.
func (s *server) reclaim(now clock.Instant) {
	var holders, waiters []slotHolder
	slots := map[string]int{}
	s.mu.Lock()
	if now >= s.reclaimAt {
		s.reclaimAt = now.Add(fullPollInterval / 2)
		for _, c := range s.conns {
			if c.slot.granted && !c.slot.node {
				holders = append(holders, slotHolder{c, c.slot})
				slots[c.slot.owner]++
			} else if !c.slot.granted && c.slot.waiting != nil {
				waiters = append(waiters, slotHolder{c, c.slot})
			}
		}
	}
	s.mu.Unlock()
	for _, h := range holders {
		owner := h.slot.owner
		w := -1
		if owner == "" && !h.slot.queued && now.Sub(h.slot.opened) >= silentTime {
			w = len(waiters) - 1
		} else if owner != "" && 2*slots[owner] > len(holders) && h.conn.idleFor(now, majorityIdleTime.In(s.rt)) {
			w = slices.IndexFunc(waiters, func(w slotHolder) bool { return slots[w.slot.owner]+1 < slots[owner] })
		}
		if w >= 0 {
			s.transfer(h.conn, waiters[w].conn)
			slots[owner]--
			slots[waiters[w].slot.owner]++
			waiters = slices.Delete(waiters, w, w+1)
		}
	}
}

// transfer closes a connection and gives its slot to one that waits.
func (s *server) transfer(from, to *Conn) {
	s.mu.Lock()
	waiting := to.slot.waiting
	wanted := waiting != nil && !to.slot.granted && !to.slot.closed && !from.slot.closed
	if wanted {
		s.giveSlot(to)
	}
	s.mu.Unlock()
	if wanted {
		from.shut(refuse("the connection is silent, and another client needs its slot (max.connections)"))
		waiting.Wake()
	}
}

// idleFor reports whether the connection has had no request in progress for d. A partly received request whose
// bytes have stopped arriving does not count as in progress.
func (c *Conn) idleFor(now clock.Instant, d time.Duration) bool {
	received := clock.Instant(c.in.arrival.received.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) == 0 && !c.writing && max(c.active, received) <= now.Add(-d)
}
