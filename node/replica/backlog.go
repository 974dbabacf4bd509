package replica

import (
	"slices"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// backlogBatch is the maximum number of logs that are created while a metadata change is applied. A change
// that needs more puts them in the backlog.
const backlogBatch = 32

// backlog queues the new replicas of a metadata change that adds many at once. Their logs are created in the
// background, so that publishing the metadata does not wait for the disk. A queued replica neither leads nor
// fetches, as if the broker had not seen the change yet. Topics are served round-robin, so a small one does
// not wait for a large one.
type backlog struct {
	rt      task.Runtime
	self    int32
	changed task.Signal

	// waiting is the set of queued replicas that still need a log. Only the task that holds reconciler.gate uses
	// it.
	waiting map[Key]bool

	mu     task.Mutex
	turns  []topicQueue // the queue, changed only under reconciler.gate; replicas stay in it until their logs exist
	closed bool         // the broker is stopping, so nothing more is postponed
}

// topicQueue lists the queued partitions of one topic.
type topicQueue struct {
	topic   meta.UUID
	indexes []int32
}

func newBacklog(rt task.Runtime, self int32) *backlog {
	b := &backlog{rt: rt, self: self, waiting: map[Key]bool{}}
	b.mu.Init(rt, "replica.backlog")
	b.changed.Init(rt, "replica.backlog.changed")
	return b
}

func (b *backlog) batchSize() int { return task.Knob(b.rt, "backlog-batch", 1, backlogBatch) }

// postpone returns the assignments in work that must be applied now. If work has more than b.batchSize() new
// replicas, postpone queues all the new replicas instead of returning them. It also leaves out replicas that
// were queued earlier, because those get the newest metadata when their logs are created.
func (b *backlog) postpone(work []assignment) []assignment {
	assignedHere := func(a assignment) bool { return slices.Contains(a.state().Replicas, b.self) }
	// Internal topics are never postponed: the coordinators need their logs while handling this same metadata
	// change.
	mayWait := func(a assignment) bool { return a.fresh && assignedHere(a) && !strings.HasPrefix(a.topic.Name, "__") }
	n := 0
	for _, a := range work {
		if mayWait(a) {
			n++
		}
	}
	many := n > b.batchSize()
	if many {
		defer b.changed.Raise()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(work, func(a assignment) bool {
		k := a.key()
		if !assignedHere(a) {
			b.cancel(k)
		}
		if many && !b.closed && mayWait(a) {
			b.add(k)
		}
		return b.waiting[k]
	})
}

func (b *backlog) add(k Key) {
	if n := len(b.turns); n == 0 || b.turns[n-1].topic != k.Topic {
		b.turns = append(b.turns, topicQueue{topic: k.Topic})
	}
	last := &b.turns[len(b.turns)-1]
	last.indexes = append(last.indexes, k.Partition)
	b.waiting[k] = true
}

// cancel is called when a replica is removed. If the replica is still queued, its log will not be created.
func (b *backlog) cancel(k Key) { delete(b.waiting, k) }

func (b *backlog) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
}

// takeBatch examines the next batch of replicas at the head of the queue. It returns those that still need a log,
// and the number that it examined. A batch spans several small topics, so that their syncs overlap.
func (b *backlog) takeBatch(image *meta.Image) (work []assignment, n int) {
	most := b.batchSize()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, turn := range b.turns {
		taken := turn.indexes[:min(len(turn.indexes), most-n)]
		for _, index := range taken {
			if k := (Key{turn.topic, index}); b.waiting[k] {
				delete(b.waiting, k)
				work = append(work, assignment{topic: image.TopicByID(turn.topic), index: index, fresh: true})
			}
		}
		n += len(taken)
		if n == most {
			break
		}
	}
	return work, n
}

// finishBatch removes the n replicas that takeBatch examined, and wakes the callers of await.
func (b *backlog) finishBatch(n int) {
	b.mu.Lock()
	for n > 0 {
		n -= b.rotate(n)
	}
	b.mu.Unlock()
	b.changed.Raise()
}

// rotate drops some replicas of the topic at the head of the queue, and moves that topic's remaining replicas to
// the back. It returns how many it dropped.
func (b *backlog) rotate(most int) (n int) {
	first := b.turns[0]
	n = min(len(first.indexes), most)
	b.turns = b.turns[1:]
	first.indexes = first.indexes[n:]
	if len(first.indexes) > 0 {
		b.turns = append(b.turns, first)
	}
	if len(b.turns) == 0 {
		b.turns = nil
		b.waiting = map[Key]bool{}
	}
	return n
}

func (b *backlog) empty() bool { return !b.has(func(topicQueue) bool { return true }) }

func (b *backlog) has(which func(topicQueue) bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.turns, which)
}

// await waits until none of the topic's replicas is queued, or until the deadline.
func (b *backlog) await(t *task.T, topic meta.UUID, until clock.Instant) {
	for {
		seen := b.changed.Generation()
		if !b.has(func(x topicQueue) bool { return x.topic == topic }) || b.changed.Wait(t, seen, until) != task.Woken {
			return
		}
	}
}
