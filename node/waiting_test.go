package node_test

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// Only one of three voters starts, so no leader is elected. Both that voter and a broker report what they wait
// for. Like Kafka (KAFKA-14658), they refuse clients meanwhile.
func TestNodesWithoutAQuorumSayWhatTheyWaitFor(t *testing.T) {
	fullOnly(t)
	c := newCluster(t, 3, false, nil)
	broker := c.addBroker(4, freePorts(t, 1)[0])
	c.members[0].run()
	broker.run()
	c.await("the voter names the others", func() bool {
		second, third := c.members[1].control, c.members[2].control
		return c.events.count("node-waiting", "node 1 ", "needs 2 of the voters", "cannot reach "+second, "cannot reach "+third) > 0
	})
	const key = "controller.quorum.bootstrap.servers"
	c.await("the broker names its bootstrap servers", func() bool {
		return c.events.count("node-waiting", "node 4 ", key+"="+broker.settings[key]) > 0
	})
	for _, m := range []*member{c.members[0], broker} {
		if conn, err := net.Dial("tcp", m.broker); err == nil {
			conn.Close()
			t.Errorf("node %d lets a client connect before it can serve", m.id)
		} else if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("node %d: %v", m.id, err)
		}
	}
	c.members[1].run()
	c.members[2].run()
	for _, m := range c.members {
		m.ready()
	}
}
