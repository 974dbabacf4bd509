package conn

// This file tells the simulator what connections hold, so that it finds leaks; see task.Account. Only an open
// connection needs anything.

import "seedlog/clock/task"

func (s *server) openAccounts() {
	s.unretired = new(task.Int64)
	task.Account(s.rt, "requests of "+s.cfg.Name, func() (held, needed int64) {
		return s.unretired.Load(), s.sumOverOpen(func(c *Conn) int { return len(c.queue) + len(c.batch) })
	})
	task.Account(s.rt, "pipelined request bytes of "+s.cfg.Name, func() (held, needed int64) {
		return s.sumOverOpen(func(c *Conn) int { return int(c.queued) }), s.sumOverOpen(func(c *Conn) int { return costOf(c.queue) + costOf(c.batch) })
	})
	task.Account(s.rt, "connections by address of "+s.cfg.Name, func() (held, needed int64) {
		for _, n := range s.perIP { //order: a sum
			held += int64(n)
		}
		return held, s.sumOverOpen(func(*Conn) int { return 1 })
	})
	task.Account(s.rt, "connection slots of "+s.cfg.Name, func() (held, needed int64) {
		for _, c := range s.conns {
			if !c.closed && c.slot.granted {
				needed++
			}
		}
		return int64(len(s.conns) - len(s.spare)), needed
	})
}

func (s *server) countReplies(n int64) {
	if s.unretired != nil {
		s.unretired.Add(n)
	}
}

func (s *server) sumOverOpen(amount func(*Conn) int) (sum int64) {
	for _, c := range s.conns {
		if !c.closed {
			sum += int64(amount(c))
		}
	}
	return sum
}

func costOf(replies []*Reply) (bytes int) {
	for _, r := range replies {
		if r != nil {
			bytes += int(r.cost)
		}
	}
	return bytes
}

// openAccounts allows memory only to frames that are still arriving, because a request frees its frame before a long wait.
func (b *Budget) openAccounts(rt task.Runtime) {
	task.Account(rt, "bytes of request frames", func() (held, needed int64) {
		for _, a := range b.arriving {
			if !a.conn.closed {
				needed += a.charge.bytes
			}
		}
		return b.shares.used.total + b.overflow, needed
	})
	task.Account(rt, "requests that wait for a frame", func() (held, needed int64) { return int64(len(b.queue)), 0 })
	task.Account(rt, "bytes of unread responses", b.unread.account)
	task.Account(rt, "bytes of incomplete SASL messages", b.handshakes.account)
}

func (h *holders) account() (held, needed int64) {
	for _, x := range h.list {
		if !x.conn.closed {
			needed += int64(x.bytes)
		}
	}
	return int64(h.bytes), needed
}
