package coord

import (
	"fmt"
	"time"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/metrics"
)

// host runs the shards of one coordinator. A shard serves one partition of the coordinator's internal topic
// while this broker leads that partition. See doc.go for the overview.
//
// A host has no type parameters and holds only the shards' mailboxes. Otherwise every package that uses a
// coordinator would compile the shards' methods again.
type host struct {
	rt       task.Runtime
	kind     string // names the coordinator in task names
	tasks    *task.Group
	events   event.Sink
	label    func(event.Event) event.Event        // wraps the host's events to show which coordinator they come from; may be nil
	runShard func(t *task.T, m *mailbox, log Log) // the task of a shard; see shardsOf

	commitTimeout time.Duration
	batches       batchBuilder

	mu     task.Mutex
	shards map[int32]*mailbox
	count  int32

	running task.Int64 // the tasks of shards, including those that were stopped and have not ended
}

func (c *host) init(rt task.Runtime, kind string, tasks *task.Group, events event.Sink, partitions int32) {
	c.rt = rt
	c.kind = kind
	c.tasks = tasks
	c.events = events
	c.shards = map[int32]*mailbox{}
	c.count = partitions
	c.commitTimeout = defaultCommitTimeout
	c.mu.Init(rt, "coord.host")
	c.batches.mu.Init(rt, "coord.batchBuilder")
	if task.Checked(rt) {
		c.openAccounts()
	}
}

// SetPartitions sets the number of partitions of the coordinator's topic.
func (c *host) SetPartitions(n int32) {
	c.mu.Lock()
	c.count = n
	c.mu.Unlock()
}

// Lead starts the shard of a partition that this broker leads in the given epoch, and stops any older shard.
func (c *host) Lead(partition, epoch int32, log Log) {
	c.mu.Lock()
	old := c.shards[partition]

	// The metadata also reports changes within a leader epoch, such as a new ISR. They must not reload the shard.
	if old != nil && old.epoch >= epoch {
		c.mu.Unlock()
		return
	}

	s := &mailbox{name: fmt.Sprintf("%s coordinator %d", c.kind, partition), partition: partition, epoch: epoch}
	s.holdUntil = c.rt.Now().Add(shortLoad.In(c.rt))
	s.mu.Init(c.rt, "coord.shard")
	c.shards[partition] = s
	c.mu.Unlock()

	// New requests no longer reach the old shard, and it would notice the new epoch only when it next used its log.
	// Until then, it would keep its parked requests, its actions and its memory.
	if old != nil {
		old.stop()
	}

	c.tasks.Go(s.name, func(t *task.T) { c.runShard(t, s, log) })
}

// Resign stops the shard of a partition that this broker does not lead in the given leader epoch. It leaves a
// shard of a later epoch running.
func (c *host) Resign(partition, epoch int32) {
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
func (c *host) Failed(partition, epoch int32, err error) {
	c.Resign(partition, epoch)
	c.report(ShardEnded{Partition: partition, Epoch: epoch, Err: err})
}

func (c *host) shard(partition int32) *mailbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shards[partition]
}

// all returns the shards in partition order.
func (c *host) all() []*mailbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]*mailbox, 0, len(c.shards))
	for p := range c.count {
		if s := c.shards[p]; s != nil {
			list = append(list, s)
		}
	}
	return list
}

// Loaded reports whether the partition's shard is serving. It is for tests and liveness checks.
func (c *host) Loaded(partition int32) bool {
	s := c.shard(partition)
	return s != nil && s.serving()
}

// ShardEpoch returns the leader epoch of the partition's shard, if it has one. It is for the simulator's assertions.
func (c *host) ShardEpoch(partition int32) (epoch int32, ok bool) {
	if s := c.shard(partition); s != nil {
		return s.epoch, true
	}
	return -1, false
}

// Stats returns the state of a broker's coordinators, without waiting for their shards.
func Stats(groups *Coordinator, txns *TxnCoordinator, shares *ShareCoordinator) []metrics.Coordinator {
	return []metrics.Coordinator{groups.stats("group"), txns.stats("transaction"), shares.stats("share")}
}

func (c *host) stats(name string) metrics.Coordinator {
	stats := metrics.Coordinator{Name: name}
	for _, s := range c.all() {
		s.mu.Lock()
		switch {
		case s.phase == phaseLoading:
			stats.Loading++
		case s.phase == phaseServing:
			stats.Active++
		case s.failure != nil:
			stats.Failed++
		}
		stats.Queued += len(s.requests)
		s.mu.Unlock()
	}
	return stats
}

func (c *host) emit(e event.Event) {
	if c.events != nil {
		c.events.Emit(e)
	}
}

// report emits an event that comes from the host rather than from a shard's state machine. It labels the event
// with c.label first.
func (c *host) report(e event.Event) { c.emit(c.labeled(e)) }

func (c *host) labeled(e event.Event) event.Event {
	if c.label != nil {
		return c.label(e)
	}
	return e
}

// Failures yields an event for each shard that has ended with an error although this broker still leads its
// partition.
func (c *host) Failures(yield func(event.Event) bool) {
	for _, s := range c.all() {
		s.mu.Lock()
		err := s.failure
		s.mu.Unlock()
		if err != nil && !yield(c.labeled(ShardEnded{Partition: s.partition, Epoch: s.epoch, Err: err})) {
			return
		}
	}
}

func (c *host) do(partition int32, o *op) (msg any, code int16) {
	s := c.shard(partition)
	if s == nil || (o.txn != nil && o.txn.LeaderEpoch != s.epoch) {
		return nil, CodeNotCoordinator
	}
	return s.do(o)
}

func (c *host) doAll(t *task.T, build func(ticket) command) (msgs []any, code int16) {
	for _, s := range c.all() {
		msg, code := s.do(&op{t: t, build: build})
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
func (c *host) doIn(t *task.T, partition, leaderEpoch int32, build func(ticket) command) (msg any, code int16) {
	if s := c.shard(partition); s != nil && s.epoch == leaderEpoch {
		return s.do(&op{t: t, build: build})
	}
	return nil, CodeNotCoordinator
}
