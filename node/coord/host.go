package coord

import (
	"time"

	"seedlog/clock/task"
	"seedlog/node/event"
)

// host runs the shards of one coordinator. A shard serves one partition of the coordinator's internal topic
// while this broker leads that partition. C is the type of the shards' commands, and K identifies their
// timers.
type host[C any, K comparable] struct {
	rt      task.Runtime
	kind    string // names the coordinator in task names
	tasks   *task.Group
	events  event.Sink
	label   func(event.Event) event.Event // wraps the host's events to show which coordinator they come from; may be nil
	newCore func(name string, epoch int32) core[C, K]

	commitTimeout time.Duration
	batches       batchBuilder

	mu     task.Mutex
	shards map[int32]*shard[C, K]
	count  int32
}

func (c *host[C, K]) init(rt task.Runtime, kind string, tasks *task.Group, events event.Sink, partitions int32) {
	c.rt, c.kind, c.tasks, c.events = rt, kind, tasks, events
	c.shards, c.count = map[int32]*shard[C, K]{}, partitions
	c.commitTimeout = commitTimeoutMs * time.Millisecond
	c.mu.Init(rt, "coord.host")
	c.batches.mu.Init(rt, "coord.batchBuilder")
}

// SetPartitions sets the number of partitions of the coordinator's topic.
func (c *host[C, K]) SetPartitions(n int32) {
	c.mu.Lock()
	c.count = n
	c.mu.Unlock()
}

// Lead starts the shard of a partition that this broker leads in the given epoch, and stops any older shard.
func (c *host[C, K]) Lead(partition, epoch int32, log Log) {
	c.mu.Lock()
	old := c.shards[partition]
	if old != nil && old.epoch >= epoch {
		c.mu.Unlock()
		return
	}
	s := newShard(c, partition, epoch, log)
	c.shards[partition] = s
	c.mu.Unlock()
	if old != nil {
		old.stop()
	}
	c.tasks.Go(s.name(), s.run)
}

// Resign stops the shard of a partition that this broker does not lead in the given leader epoch. It leaves a
// shard of a later epoch running.
func (c *host[C, K]) Resign(partition, epoch int32) {
	c.mu.Lock()
	s := c.shards[partition]
	if s == nil || s.epoch > epoch {
		c.mu.Unlock()
		return
	}
	delete(c.shards, partition)
	c.mu.Unlock()
	s.stop()
}

// Failed reports that this broker leads the partition in the given epoch but cannot serve it.
func (c *host[C, K]) Failed(partition, epoch int32, err error) {
	c.Resign(partition, epoch)
	c.report(ShardEnded{Partition: partition, Epoch: epoch, Err: err})
}

func (c *host[C, K]) shard(partition int32) *shard[C, K] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shards[partition]
}

// all returns the shards in partition order.
func (c *host[C, K]) all() []*shard[C, K] {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]*shard[C, K], 0, len(c.shards))
	for p := range c.count {
		if s := c.shards[p]; s != nil {
			list = append(list, s)
		}
	}
	return list
}

// Loaded reports whether the partition's shard is serving. It is for tests and liveness checks.
func (c *host[C, K]) Loaded(partition int32) bool {
	s := c.shard(partition)
	return s != nil && s.serving()
}

func (c *host[C, K]) emit(e event.Event) {
	if c.events != nil {
		c.events.Emit(e)
	}
}

// report emits an event that comes from the host rather than from a shard's state machine. It labels the event
// with c.label first.
func (c *host[C, K]) report(e event.Event) { c.emit(c.labeled(e)) }

func (c *host[C, K]) labeled(e event.Event) event.Event {
	if c.label != nil {
		return c.label(e)
	}
	return e
}

// Failures yields an event for each shard that has ended with an error although this broker still leads its
// partition.
func (c *host[C, K]) Failures(yield func(event.Event) bool) {
	for _, s := range c.all() {
		s.mu.Lock()
		err := s.failure
		s.mu.Unlock()
		if err != nil && !yield(c.labeled(ShardEnded{Partition: s.partition, Epoch: s.epoch, Err: err})) {
			return
		}
	}
}

func (c *host[C, K]) do(partition int32, o *op[C]) (msg any, code int16) {
	s := c.shard(partition)
	if s == nil || o.txn != nil && o.txn.LeaderEpoch != s.epoch {
		return nil, CodeNotCoordinator
	}
	return s.do(o)
}

func (c *host[C, K]) doAll(t *task.T, build func(ticket) C) (msgs []any, code int16) {
	for _, s := range c.all() {
		msg, code := s.do(&op[C]{t: t, build: build})
		switch code {
		case 0:
			msgs = append(msgs, msg)
		case CodeNotCoordinator:
		default:
			return nil, code
		}
	}
	return msgs, 0
}

// doIn passes a command to the shard of a partition, if that shard belongs to the given leader epoch.
func (c *host[C, K]) doIn(t *task.T, partition, leaderEpoch int32, build func(ticket) C) (msg any, code int16) {
	if s := c.shard(partition); s != nil && s.epoch == leaderEpoch {
		return s.do(&op[C]{t: t, build: build})
	}
	return nil, CodeNotCoordinator
}
