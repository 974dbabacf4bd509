package coord

// This file tells the simulator what a coordinator holds, so that it finds leaks; see task.Account.

import (
	"seedlog/clock/task"
	"seedlog/node/group"
)

func (c *host) openAccounts() {
	task.Account(c.rt, "shards of the "+c.kind+" coordinator", func() (held, needed int64) {
		return c.running.Load(), c.sumOverLive(func(*mailbox) int64 { return 1 })
	})
	task.Account(c.rt, "commands queued at the "+c.kind+" coordinator", func() (held, needed int64) {
		return c.sumOverLive(func(m *mailbox) int64 { return int64(len(m.requests) + len(m.notifications)) }), 0
	})
}

// sumOverLive adds up an amount over the current shards that have not ended.
func (c *host) sumOverLive(amount func(*mailbox) int64) (sum int64) {
	for _, m := range c.shards { //order: a sum
		if m.phase != phaseEnded {
			sum += amount(m)
		}
	}
	return sum
}

// accountMemory allows the memory of groups only to the shards that are loaded.
func (c *Coordinator) accountMemory(config func() group.Config) {
	task.Account(c.rt, "bytes of groups", func() (held, needed int64) {
		counter := config().Memory
		if counter == nil {
			return 0, 0
		}
		return counter.Add(0), c.sumOverLive(func(m *mailbox) int64 {
			if g, ok := m.checkedCore.(*groupCore); ok {
				return g.MemoryBytes()
			}
			return 0
		})
	})
}
