package conn

// This file assigns connection slots. A listener serves at most MaxConnections client connections. It accepts
// SpareConnections more in order to identify their peers. Another node is then served at once. A client waits
// for a slot, and may take the slot of a silent connection.

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

const (
	// fullLook is how often a full listener checks again for room.
	fullLook = 250 * time.Millisecond
	// silentTime is how long a connection that has sent no request keeps its slot while another client waits.
	silentTime = 2 * time.Second
	// hoardTime is how long an idle connection keeps its slot while another client waits, if its owner has more
	// than half of the slots.
	hoardTime = 10 * time.Second
)

// seat is a connection's slot state. server.mu guards it.
type seat struct {
	opened  clock.Instant
	owner   string  // "" until the first request
	slot    bool    // the connection counts against MaxConnections
	node    bool    // the peer is another node
	waiting *task.T // the reading task, while it waits for a slot
	gone    bool
}

// slotFree reports whether another connection may have a slot; mu is held.
func (s *server) slotFree() bool {
	most := s.cfg.MaxConnections()
	return most <= 0 || len(s.conns)-len(s.spare) < most
}

// room waits until another connection may be accepted. It returns false if the server stops.
func (s *server) room(t *task.T) bool {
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
		// The next connection may be another node's, so one spare place is kept free.
		i := slices.IndexFunc(s.spare, func(c *Conn) bool { return !c.seat.node })
		var oldest *Conn
		if i >= 0 && t.Now().Sub(s.spare[i].seat.opened) >= s.spare[i].seat.spareTime() {
			oldest = s.spare[i]
		}
		s.acceptor = t
		s.mu.Unlock()
		if oldest != nil {
			oldest.shut(refuse("the listener is full (max.connections), and too many connections wait")) // wakes t
		}
		if t.Park(t.Now().Add(fullLook)) == task.Stopping {
			return false
		}
	}
}

// spareTime returns how long a connection may stay without a slot when the listener needs its place. A
// connection that may still be in its handshake gets longer.
func (s *seat) spareTime() time.Duration {
	if s.owner == "" {
		return silentTime
	}
	return fullLook
}

// takeSeat waits until the current request may be served.
func (c *Conn) takeSeat(t *task.T) error {
	if c.seated || !c.authenticated {
		return nil
	}
	for s := c.s; ; {
		s.mu.Lock()
		c.seat.owner, c.seat.node, c.seat.waiting = c.owner, c.origin != FromClient, nil
		if !c.seat.slot && !c.seat.gone && s.slotFree() {
			s.giveSlot(c)
		}
		seat := c.seat
		if !seat.slot && !seat.node {
			c.seat.waiting = t
		}
		s.mu.Unlock()
		if c.seated = seat.slot; seat.slot || seat.node {
			return nil
		}
		if err := c.release(t); err != nil {
			return err
		}
		if seat.gone || t.Park(t.Now().Add(fullLook)) == task.Stopping {
			return errStopped
		}
		s.reclaim(t.Now())
	}
}

// giveSlot moves a connection from a spare place to a slot; mu is held.
func (s *server) giveSlot(c *Conn) {
	c.seat.slot = true
	s.spare = slices.DeleteFunc(s.spare, func(o *Conn) bool { return o == c })
}

// vacate frees the place of a closed connection, and returns the task that gets its slot; mu is held.
func (s *server) vacate(c *Conn) *task.T {
	c.seat.gone = true
	s.spare = slices.DeleteFunc(s.spare, func(o *Conn) bool { return o == c })
	i := slices.IndexFunc(s.spare, func(o *Conn) bool { return o.seat.waiting != nil })
	if i < 0 || !s.slotFree() {
		return nil
	}
	next := s.spare[i]
	s.giveSlot(next)
	return next.seat.waiting
}

// slotHolder is a connection with a snapshot of its slot state.
type slotHolder struct {
	conn *Conn
	seat seat
}

// reclaim gives waiting clients the slots of silent connections.
func (s *server) reclaim(now clock.Instant) {
	var holders, waiters []slotHolder
	slots := map[string]int{}
	s.mu.Lock()
	if now >= s.reclaimAt {
		s.reclaimAt = now.Add(fullLook / 2)
		for _, c := range s.conns {
			if c.seat.slot && !c.seat.node {
				holders = append(holders, slotHolder{c, c.seat})
				slots[c.seat.owner]++
			} else if !c.seat.slot && c.seat.waiting != nil {
				waiters = append(waiters, slotHolder{c, c.seat})
			}
		}
	}
	s.mu.Unlock()
	for _, h := range holders {
		owner := h.seat.owner
		w := -1
		if owner == "" && now.Sub(h.seat.opened) >= silentTime {
			w = len(waiters) - 1
		} else if owner != "" && 2*slots[owner] > len(holders) && h.conn.idleFor(now, hoardTime) {
			w = slices.IndexFunc(waiters, func(w slotHolder) bool { return slots[w.seat.owner]+1 < slots[owner] })
		}
		if w >= 0 {
			s.transfer(h.conn, waiters[w].conn)
			slots[owner]--
			slots[waiters[w].seat.owner]++
			waiters = slices.Delete(waiters, w, w+1)
		}
	}
}

// transfer closes a connection and gives its slot to one that waits.
func (s *server) transfer(from, to *Conn) {
	s.mu.Lock()
	waiting := to.seat.waiting
	wanted := waiting != nil && !to.seat.slot && !to.seat.gone && !from.seat.gone
	if wanted {
		s.giveSlot(to)
	}
	s.mu.Unlock()
	if wanted {
		from.shut(refuse("the connection is silent, and another client needs its slot (max.connections)"))
		waiting.Wake()
	}
}

// idleFor reports whether the connection has had no request in progress for d. A request that has
// stopped arriving does not count.
func (c *Conn) idleFor(now clock.Instant, d time.Duration) bool {
	received := clock.Instant(c.in.arrival.received.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) == 0 && !c.writing && max(c.active, received) <= now.Add(-d)
}
