package api

// This file tells the simulator what requests hold, so that it finds leaks; see task.Account.

import "seedlog/clock/task"

func (s *Service) openAccounts() {
	s.budget.openAccounts(s.RT, "clients' requests")
	s.nodes.openAccounts(s.RT, "nodes' requests")
	s.slow.openAccounts(s.RT, "slow requests")
	s.wideFetches.openAccounts(s.RT, "wide Fetch requests")
	s.wideProduces.openAccounts(s.RT, "wide Produce requests")
}

// openAccounts allows memory to running handlers, such as that of a voter's Fetch, which waits for metadata.
func (b *budget) openAccounts(rt task.Runtime, purpose string) {
	task.Account(rt, "bytes for "+purpose, func() (held, needed int64) { return b.all.held, b.handling.Load() })
	task.Account(rt, "bytes awaited by "+purpose, func() (held, needed int64) { return b.all.wanted, 0 })
}

// noteHandling counts the reservation as needed until the caller calls the result.
func (h reservation) noteHandling() (ended func()) {
	h.budget.handling.Add(h.bytes)
	return func() { h.budget.handling.Add(-h.bytes) }
}
