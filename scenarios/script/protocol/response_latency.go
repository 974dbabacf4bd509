package protocol

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// promptAnswers checks that delayed requests complete when their condition is met, not at their deadline,
// under any interleaving. The delayed requests are Produces that wait for a shared sync, and Fetches that wait
// for new records.
func promptAnswers(r *harness.Run) {
	rng := r.Rand("prompt")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 2, [2]string{"flush.messages", "1"})
		const each = 80
		clients := s.Concurrently("jostle")
		producers := 1 + rng.IntN(3) // sometimes use just one producer, so that no other producer's append can hide a missed wake-up
		next := int64(0)
		for range producers {
			clients.Spawn("produce", each, func(c *script.Client, _ int) { c.Produce(topic, 0, -1, c.Batch(1, 50, 0)) })
		}
		clients.Spawn("fetch", each, func(c *script.Client, _ int) {
			if next >= int64(producers)*each { // stop here, because the producers may be done and the fetch would then wait until its deadline
				return
			}
			got := c.Await(topic, 0, next, script.ResponseDeadline)
			if n := len(got.Batches); n > 0 {
				next = got.Batches[n-1].Last + 1
			}
		})
		clients.Spawn("produce and fetch", each/2, func(c *script.Client, _ int) { produceAndFetch(c, topic) })
		clients.Join()
		clients.FetchTogether(topic, int64(producers)*each)
		clients.FetchWhileDeleted(topic, int64(producers)*each+1)
	})
}

// produceAndFetch pipelines two Produce requests and a Fetch on one connection. The broker serves the Fetch
// only after it has responded to the Produce requests, so the Fetch must see their records.
func produceAndFetch(c *script.Client, topic *client.Topic) {
	for range 2 {
		c.Post(client.ProduceRequest(topic, 1, 9, -1, c.Batch(1, 50, 0)))
	}
	ask, _ := c.FetchRequest(topic, 1, 0, 0)
	c.Post(ask)
	until := c.T.Now().Add(script.ResponseDeadline)
	acknowledged := int64(0)
	for range 3 {
		_, resp, err := c.Plain.Conn.Receive(c.T, until)
		c.NoError(err, "a pipelined request")
		switch r := resp.(type) {
		case *kmsg.ProduceResponse:
			acknowledged = r.Topics[0].Partitions[0].BaseOffset + 1
		case *kmsg.FetchResponse:
			hw := r.Topics[0].Partitions[0].HighWatermark
			c.Must(hw >= acknowledged, checker.TimelyResponses, "a fetch that follows the Produce of offset %d returns the older high watermark %d",
				acknowledged-1, hw)
		}
	}
}

// promptControl checks that a metadata change is acknowledged as soon as it is committed, and is visible right
// afterwards.
func promptControl(r *harness.Run) {
	rng := r.Rand("prompt")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1)
		s.Fill(topic, 30)
		clients := s.Concurrently("jostle")
		for who := range 1 + rng.IntN(3) {
			clients.Spawn("create and delete", 12, func(c *script.Client, i int) {
				name := fmt.Sprintf("c%d-%d", who, i)
				s.NoError(client.Create(c.T, c.Plain.Env, &client.Topic{Name: name, Partitions: 2}, nil), "create")
				c.Delete(name)
			})
		}
		if rng.IntN(2) == 0 {
			clients.Spawn("producer id", 20, func(c *script.Client, _ int) { c.ProducerID() })
		}
		if rng.IntN(2) == 0 {
			clients.Spawn("delete records", 20, func(c *script.Client, i int) { c.DeleteRecords(topic, int64(2*i+1)) })
		}
		clients.Join()
	})
}
