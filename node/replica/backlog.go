package replica

import (
	"slices"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// backlogBatch is the most new logs that a metadata change creates synchronously.
const backlogBatch = 32

// backlog holds the new replicas of large metadata changes, whose logs are created in the background so
// that the metadata is published meanwhile. Such a replica neither leads nor fetches, as on a broker
// that has not seen the change. Topics take turns, so a small one does not wait for a large one.
type backlog struct {
	changed task.Signal

	// The rest is guarded by Manager.mu.
	waiting map[Key]bool
	turns   []turn // may name replicas that wait no longer; changed under Manager.assigning too
	closed  bool   // the broker stops, and logs are created at once
}

// turn lists the queued partitions of one topic.
type turn struct {
	topic   meta.UUID
	indexes []int32
}

func (b *backlog) init(rt task.Runtime) {
	b.changed.Init(rt, "replica.backlog")
	b.waiting = map[Key]bool{}
}

func (b *backlog) add(k Key) {
	if n := len(b.turns); n == 0 || b.turns[n-1].topic != k.Topic {
		b.turns = append(b.turns, turn{topic: k.Topic})
	}
	last := &b.turns[len(b.turns)-1]
	last.indexes, b.waiting[k] = append(last.indexes, k.Partition), true
}

// rotate drops n replicas from the first turn and moves its remainder to the end of the queue.
func (b *backlog) rotate(n int) {
	first := b.turns[0]
	b.turns = b.turns[1:]
	if first.indexes = first.indexes[n:]; len(first.indexes) > 0 {
		b.turns = append(b.turns, first)
	}
	if len(b.turns) == 0 {
		b.turns, b.waiting = nil, map[Key]bool{}
	}
}

func (m *Manager) backlogBatch() int { return task.Knob(m.rt, "backlog-batch", 1, backlogBatch) }

// postpone moves the new replicas to the backlog if they are many, and returns the rest of the work.
// A replica that is there already gets the newest metadata when its turn comes.
func (m *Manager) postpone(work []assignment) []assignment {
	mine := func(a assignment) bool { return slices.Contains(a.topic.Partitions[a.index].Replicas, m.self) }
	// The coordinators need the logs of the internal topics with the same change.
	mayWait := func(a assignment) bool { return a.fresh && mine(a) && !strings.HasPrefix(a.topic.Name, "__") }
	n := 0
	for _, a := range work {
		if mayWait(a) {
			n++
		}
	}
	b, many := &m.backlog, n > m.backlogBatch()
	if many {
		defer b.changed.Raise()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(work, func(a assignment) bool {
		k := Key{a.topic.ID, a.index}
		if many && !b.closed && mayWait(a) {
			b.add(k)
		}
		return b.waiting[k] && mine(a)
	})
}

// createBacklog creates the logs of the backlog until t's group stops.
func (m *Manager) createBacklog(t *task.T) {
	for !t.Stopping() {
		if seen := m.backlog.changed.Generation(); !m.createBatch(t) {
			m.backlog.changed.Wait(t, seen, clock.Never)
		}
	}
}

// finishBacklog creates the remaining logs before shutdown. Otherwise the next start would treat them as lost.
func (m *Manager) finishBacklog(t *task.T) {
	m.mu.Lock()
	m.backlog.closed = true
	m.mu.Unlock()
	for m.createBatch(t) {
	}
}

// createBatch creates the next batch of logs of one topic. It returns false if the backlog is empty.
func (m *Manager) createBatch(t *task.T) bool {
	if !m.backlogHas(func(turn) bool { return true }) {
		return false
	}
	m.assigning.Enter(t)
	defer m.assigning.Leave(t)
	image := m.image.Load()
	work, n := m.takeBatch(image)
	if n == 0 {
		return false
	}
	m.assignAll(t, image, work)
	for _, a := range work {
		k := Key{a.topic.ID, a.index}
		told, known := a.topic.Partitions[a.index].Dir(m.self)
		if dir, ok := m.PlaceOf(k); ok && known && dir != told {
			m.reportDir(k)
		}
	}
	m.mu.Lock()
	m.backlog.rotate(n)
	m.mu.Unlock()
	m.backlog.changed.Raise()
	return true
}

// takeBatch examines the next n replicas of the first turn, and returns those that still need a log.
func (m *Manager) takeBatch(image *meta.Image) (work []assignment, n int) {
	b, most := &m.backlog, m.backlogBatch()
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(b.turns) == 0 {
		return nil, 0
	}
	first := b.turns[0]
	n = min(len(first.indexes), most)
	for _, index := range first.indexes[:n] {
		if k := (Key{first.topic, index}); b.waiting[k] {
			delete(b.waiting, k)
			work = append(work, assignment{topic: image.TopicByID(first.topic), index: index, fresh: true})
		}
	}
	return work, n
}

func (m *Manager) backlogHas(which func(turn) bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.backlog.turns, which)
}

// await implements Manager.AwaitLogs.
func (m *Manager) AwaitLogs(t *task.T, topic meta.UUID, until clock.Instant) {
	for {
		seen := m.backlog.changed.Generation()
		if !m.backlogHas(func(x turn) bool { return x.topic == topic }) || m.backlog.changed.Wait(t, seen, until) != task.Woken {
			return
		}
	}
}
