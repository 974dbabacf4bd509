package coord

import (
	"strings"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/txn"
)

// TxnTopic is the name of the internal topic that stores the state of each transactional id.
const TxnTopic = "__transaction_state"

// TxnPartition is the partition of __transaction_state that stores a transactional id, or -1 if the
// topic does not exist.
func TxnPartition(image *meta.Image, id string) int32 {
	return partitionIn(image.Topic(TxnTopic), id)
}

func partitionIn(topic *meta.Topic, id string) int32 {
	if topic == nil || len(topic.Partitions) == 0 {
		return -1
	}
	return Partition(id, int32(len(topic.Partitions)))
}

// TxnEnv holds the dependencies of a TxnCoordinator.
type TxnEnv struct {
	RT task.Runtime
	// Tasks is the task group in which the shards run. A shard serves one partition of __transaction_state.
	// Stopping the group stops all shards.
	Tasks  *task.Group
	Events event.Sink
	// Config returns the newest settings.
	Config func() txn.Config
	// SendMarkers writes a transaction's commit or abort marker to each of its partitions. It returns true once
	// the marker is below the high watermark in all of them, or false if t is stopped first.
	SendMarkers func(t *task.T, m txn.Markers, coordinatorEpoch int32) bool
	// Inspect lists the open transactions of partitions. It returns false if t is stopped first. It is needed if
	// the settings have WritesMissingMarkers.
	Inspect func(t *task.T, in txn.Inspection) (txn.Inspected, bool)
	// Replicated reports whether another broker could take over as the coordinator of a transactional id; see
	// [TxnCoordinator.Decide]. Nil means that none could.
	Replicated func(id string) bool
}

// TxnCoordinator is the transaction coordinator of one broker.
type TxnCoordinator struct {
	host
	replicated func(id string) bool
	size       txnSize
}

// NewTxn returns a coordinator without shards. The second argument is the number of partitions that
// __transaction_state has, or will have once it is created.
func NewTxn(env TxnEnv, partitions int32) *TxnCoordinator {
	c := &TxnCoordinator{replicated: env.Replicated}
	c.init(env.RT, "transaction", env.Tasks, env.Events, partitions)
	c.label = func(e event.Event) event.Event { return TxnShardEvent{e} }
	c.runShard = shardsOf(&c.host, func(_ string, epoch int32) core[string] {
		return &txnCore{shard: txn.NewShard(env.Config()), env: &env, epoch: epoch, total: &c.size}
	})
	return c
}

// Size returns the number of transactional ids in the loaded shards, and an estimate of their memory in bytes. It
// does not wait.
func (c *TxnCoordinator) Size() (ids, bytes int64) { return c.size.ids.Load(), c.size.bytes.Load() }

// Do passes cmd to the shard of a transactional id, and waits for the reply. The error codes are those of
// [Coordinator.Do].
func (c *TxnCoordinator) Do(t *task.T, id string, cmd txn.Command) (msg any, code int16) {
	c.mu.Lock()
	n := c.count
	c.mu.Unlock()
	return c.do(Partition(id, n), &op{t: t, build: func(ticket) command { return cmd }})
}

// DoIn is like Do, but addresses a partition of __transaction_state. It fails unless this broker coordinates the
// partition in the given leader epoch.
func (c *TxnCoordinator) DoIn(t *task.T, partition, leaderEpoch int32, cmd txn.Command) (msg any, code int16) {
	return c.doIn(t, partition, leaderEpoch, func(ticket) command { return cmd })
}

// Decide is like Do, for commands whose reply is a txn.Result. A coordinator that has lost its partition
// without knowing could reject valid requests based on stale state, or acknowledge them as retries. So before it
// returns a result that is Final or Repeated, Decide commits a write to confirm its leadership, and runs the
// command again.
func (c *TxnCoordinator) Decide(t *task.T, id string, cmd txn.Command) txn.Result {
	r := c.decide(t, id, cmd)

	// A success can be stale too. In version 1 of the protocol, a replaced coordinator takes the EndTxn of a later
	// transaction for a retry of the last one that it knows, and would acknowledge a commit that nobody has recorded.
	mayBeStale := r.Final() || r.Repeated
	if !mayBeStale || c.replicated == nil || !c.replicated(id) {
		return r
	}

	if r := c.decide(t, id, txn.Barrier{}); r.Code != 0 {
		return r
	}
	return c.decide(t, id, cmd)
}

func (c *TxnCoordinator) decide(t *task.T, id string, cmd txn.Command) txn.Result {
	msg, code := c.Do(t, id, cmd)
	if code != 0 {
		return txn.Failed(code)
	}
	return msg.(txn.Result)
}

// All passes cmd to every shard of this broker, like [Coordinator.All].
func (c *TxnCoordinator) All(t *task.T, cmd txn.Command) (msgs []any, code int16) {
	return c.doAll(t, func(ticket) command { return cmd })
}

// TxnShardEvent wraps an event that all coordinators share, such as ShardLoaded, and changes the prefix of its
// name from "group" to "txn".
type TxnShardEvent struct{ event.Event }

// Name implements event.Event.
func (e TxnShardEvent) Name() string { return "txn" + strings.TrimPrefix(e.Event.Name(), "group") }

// Level implements event.Leveled.
func (e TxnShardEvent) Level() event.Level {
	if l, ok := e.Event.(event.Leveled); ok {
		return l.Level()
	}
	return event.Info
}
