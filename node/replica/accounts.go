package replica

// This file tells the simulator what waits for the partitions, so that it finds leaks; see task.Account.

import "seedlog/clock/task"

// openAccounts allows a calm broker only the waits of fetches. Writes end once the followers have their records.
func (m *Manager) openAccounts() {
	rt := m.env.rt
	task.Account(rt, "delayed operations", func() (held, needed int64) {
		for s := range m.env.purgatory.shards.All() {
			held += int64(s.waiting)
		}
		return held, int64(len(m.waitingFetches()))
	})
	task.Account(rt, "deadlines of delayed operations", func() (held, needed int64) {
		for s := range m.env.purgatory.shards.All() {
			held += int64(s.wheel.Len())
		}
		return held, int64(len(m.waitingFetches()))
	})
	task.Account(rt, "entries of watch lists", func() (held, needed int64) {
		for _, w := range m.watchLists() {
			held += int64(len(w.nodes))
		}
		for _, entries := range m.waitingFetches() { //order: a sum
			needed += entries
		}
		return held, needed
	})
	task.Account(rt, "subscriptions", m.subscriptions)

	// A stopping broker drops these queues with its partitions.
	task.Account(rt, "queued ISR changes and new logs", func() (held, needed int64) {
		if m.env.group.Stopping() {
			return 0, 0
		}
		return int64(len(m.isr.queue) + len(m.backlog.turns)), 0
	})
}

func (m *Manager) watchLists() []*Watchers {
	lists := []*Watchers{&m.env.news.Changed}
	for _, p := range m.catalog.all() {
		lists = append(lists, &p.Appended, &p.Committed)
	}
	return lists
}

// waitingFetches returns the operations that wait for appends or news, each with the number of its lists.
func (m *Manager) waitingFetches() map[*Delayed]int64 {
	fetches := map[*Delayed]int64{}
	count := func(w *Watchers) {
		for _, n := range w.nodes {
			if n.d.state == delayedWaiting {
				fetches[n.d]++
			}
		}
	}
	count(&m.env.news.Changed)
	for _, p := range m.catalog.all() {
		count(&p.Appended)
	}
	return fetches
}

// subscriptions leaves out those of fetchers, which end only at the partition's next change.
func (m *Manager) subscriptions() (held, needed int64) {
	for _, w := range m.watchLists() {
		for _, s := range w.subscriptions {
			if _, ok := s.subscriber.(*followedPartition); ok {
				continue
			}
			held++
			if x, ok := s.subscriber.(interface{ Ended() bool }); !ok || !x.Ended() {
				needed++
			}
		}
	}
	return held, needed
}
