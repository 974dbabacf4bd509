package monitor

import "seedlog/node"

var producersThrottled = describe("producer_state_throttled_total", "Requests that were refused because they would add producer state.")

func (s scrape) producers(stats node.ProducerStats) {
	if stats.Limit == 0 {
		return
	}
	s.single("producer_state_entries", "Producers that the broker's replicas remember, counted once for each replica.", float64(stats.Entries))
	s.single("producer_state_entries_limit", "The value of producer.state.max.entries in effect.", float64(stats.Limit))
	s.single("transactional_ids", "Transactional IDs that this broker coordinates, including idle ones that have not expired.", float64(stats.TransactionalIDs))
	s.counter(producersThrottled, float64(stats.Throttled))
}
