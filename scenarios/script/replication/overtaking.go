package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

func electedDuringProduce(r *harness.Run) {
	r.World.Sched.Hooks().Knob = func(name string, _, usual int64) int64 {
		if name == "backlog-batch" {
			return 1 // the new topic's logs are created in the background, while requests already see the topic
		}
		return usual
	}
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.ReplicatedTopic("followed", []int32{5, 4})
		produceAcrossElection(s, "followed", func() { s.Kill(5) })
		s.Start(5)
		produceAcrossElection(s, "new", func() { // a new replica has no leader epoch yet
			s.ClientAt(6, "create the topic", func(c *script.Client) {
				c.Call(wire.CreateAssigned(7, 100*time.Millisecond, "new", [][]int32{{4, 6}, {6, 4}}))
			})
		})
	})
}

// produceAcrossElection sends two batches to node 4 just before it leads the topic. It leads by the time that it has
// validated the second batch.
func produceAcrossElection(s *script.Script, topic string, elect func()) {
	elected := false
	delayed := false
	s.On("leader-began", func(server *harness.Server) {
		if server.ID == 4 && !elected {
			elected = true
			stallAt(s, 500*time.Millisecond, "replica.Partition")
		}
	})
	elect()
	s.Until("node 4 is elected", time.Minute, func() bool { return elected })
	s.ClientAt(4, "produce during the election", func(c *script.Client) {
		send := func(sequence int32, want *kerr.Error, what string) {
			batch := script.Batch(c.T.UnixMilli(), client.BatchSpec{ProducerID: 8, BaseSequence: sequence}, 1, 10, 0)
			c.Expect(client.ProduceRequest(&client.Topic{Name: topic}, 0, 9, -1, batch), want, topic+": "+what)
		}
		send(0, kerr.NotLeaderForPartition, "the first batch")
		stallAt(s, time.Second, "api.produceOp", "storage.Log")
		sent := c.T.Now()
		send(1, kerr.NotEnoughReplicas, "the second batch") // the node leads by now, but the batch would overtake the first
		delayed = c.T.Now() >= sent.Add(time.Second)
		c.Sleep(time.Second)
		send(0, nil, "the first retry")
		send(1, nil, "the second retry")
	})
	s.Until("the second batch was delayed", time.Second, func() bool { return delayed })
}

// stallAt waits for node 4 to take the named locks in order, and delays the task that takes the last one.
func stallAt(s *script.Script, delay time.Duration, locks ...string) {
	hooks := s.World.Sched.Hooks()
	hooks.Stall = func(machine, class string) time.Duration {
		if machine == s.Node(4).Name && class == locks[0] {
			locks = locks[1:]
		}
		if len(locks) > 0 {
			return 0
		}
		hooks.Stall = nil
		return delay
	}
}
