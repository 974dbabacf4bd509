package script

import (
	"time"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/sim/sched"
)

// ConcurrentClients runs several clients at once. No fault delays them, so every response must arrive long
// before its timeout.
type ConcurrentClients struct {
	*Script
	left int
}

const (
	ResponseDeadline = 20 * time.Second
	promptLimit      = 3 * time.Second
)

// Concurrently returns an empty set of clients, to be started with Spawn. To provoke races among their
// requests, it makes the scheduler switch tasks at locks and insert short delays.
func (s *Script) Concurrently(name string) *ConcurrentClients {
	rng := s.Rand(name)
	cfg := sched.Calm()
	cfg.YieldEvery = 1 + rng.IntN(3)
	cfg.HoldEvery = 2 + rng.IntN(8)
	cfg.HoldMaxNs = int64(2 * time.Millisecond)
	cfg.StepMaxNs = 2_000 + rng.Int64N(30_000)
	s.World.Sched.SetConfig(cfg)
	return &ConcurrentClients{Script: s}
}

// Spawn starts a client that calls fn n times. Each call must return within promptLimit.
func (s *ConcurrentClients) Spawn(what string, n int, fn func(c *Client, i int)) {
	s.left++
	e, group := s.Env(ResponseDeadline)
	group.Go(what, func(t *task.T) {
		s.serve(t, client.Open(t, &e), func(c *Client) {
			c.prompt = true
			for i := range n {
				began := t.Now()
				fn(c, i)
				took := t.Now().Sub(began)
				s.Must(took < promptLimit, checker.TimelyResponses, "%s %d took %v (its timeout is %v), although no fault delays it",
					what, i, took, ResponseDeadline)
			}
		})
		s.left--
	})
}

// Join waits until all clients have finished.
func (s *ConcurrentClients) Join() {
	s.World.Run(func() bool { return s.left == 0 }, time.Minute)
	s.Must(s.left == 0, checker.TimelyResponses, "%d clients are still waiting for a response", s.left)
}

// FetchTogether checks that one append wakes many waiting fetches. It appends only once, so that no later
// append can hide a missed wake-up.
func (s *ConcurrentClients) FetchTogether(topic *client.Topic, end int64) {
	for range 60 {
		s.Spawn("wait", 1, func(c *Client, _ int) { c.Await(topic, 0, end, ResponseDeadline) })
	}
	s.Wait(500 * time.Millisecond)
	s.Spawn("produce for the waiting fetches", 1, func(c *Client, _ int) { c.Produce(topic, 0, -1, c.Batch(1, 50, 0)) })
	s.Join()
}

// FetchWhileDeleted deletes a topic while fetches wait at its end offset, and checks that they return
// promptly.
func (s *ConcurrentClients) FetchWhileDeleted(topic *client.Topic, end int64) {
	for range 3 {
		s.Spawn("fetch from a topic that is being deleted", 1, func(c *Client, _ int) { c.Await(topic, 0, end, ResponseDeadline) })
	}
	s.Wait(500 * time.Millisecond)
	s.Spawn("delete", 1, func(c *Client, _ int) { c.Delete(topic.Name) })
	s.Join()
}
