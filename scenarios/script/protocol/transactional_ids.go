package protocol

import (
	"fmt"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// manyTransactionalIDs checks the gauge and the warning for transactional IDs.
func manyTransactionalIDs(r *harness.Run) {
	r.Set("producer.state.max.entries", "100") // the warning begins at 12,800 bytes
	r.Set("transactional.id.expiration.ms", "120000")
	r.Set("transaction.state.log.replication.factor", "1")
	r.Set("transaction.state.log.min.isr", "1")
	r.Set("transaction.state.log.num.partitions", "3")
	script.Single(r, func(s *script.Script) {
		create := func(prefix string, n int) {
			s.Client("create transactional IDs", func(c *script.Client) {
				for i := range n {
					id := fmt.Sprint(prefix, i)
					c.CallCoordinator(wire.FindCoordinator(3, 1, id))
					c.CallCoordinator(wire.NewProducer(id).Init(4, time.Second))
				}
			})
		}
		expect := func(when string, ids int64, warned bool) {
			s.Wait(20 * time.Second)
			node := s.ServerOn(s.Broker).Incarnation().Node
			stats, _ := node.Stats()
			stuck := node.Stuck()
			s.Must(stats.Producers.TransactionalIDs == ids, checker.NotLate, "%s, the node counts %d transactional IDs, want %d",
				when, stats.Producers.TransactionalIDs, ids)
			s.Must(warned == (len(stuck) == 1 && stuck[0].Kind == "transactional-ids-high"), checker.NotLate, "%s, the node reports %v", when, stuck)
		}
		create("job-", 10)
		create("job-", 10)
		expect("with few IDs", 10, false)
		create(strings.Repeat("long", 1000), 3)
		expect("with long IDs", 13, true)
		s.RestartBroker()
		expect("after a restart", 13, true)
		s.Wait(3 * time.Minute)
		expect("after the expiry", 0, false)
	})
}
