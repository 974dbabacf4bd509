// Package sharefetch serves ShareFetch and ShareAcknowledge on the leaders of partitions (KIP-932). Its main
// types are:
//
//   - session: one group member's share session on this broker.
//   - partition: one group's delivery state for one topic partition, held in a delivery.Window.
//   - entry: the link between a session and a partition that it fetches from.
//
// A request changes the Window directly, in its own task. Each partition has a background task, its keeper,
// that writes the changes to the share coordinator. Only one write is in flight at a time, so concurrent
// acknowledgements share a write. After a failed write, the keeper reads the stored state again.
//
// Lock order: replica.Watchers or Manager, then partition, then session or pause.Broker.
package sharefetch

import (
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/node/share/deadletter"
	"seedlog/node/share/delivery"
	"seedlog/node/share/pause"
	"seedlog/node/share/sharestate"
)

// The fixed sizes charged to share.delivery.memory.max.bytes for each session, entry and partition. Group IDs
// and the ranges in a delivery.Window are charged separately.
const (
	sessionBytes   = 1 << 10
	entryBytes     = 256
	partitionBytes = 16 << 10 // mostly the stack of the partition's background task
)

// warnInterval is the least time between two warnings about the same problem.
const warnInterval = task.Timeout(30 * time.Second)

// Store reads and writes the delivery state that the share coordinator keeps.
type Store interface {
	Read(t *task.T, key sharestate.Key, leaderEpoch int32, until clock.Instant) sharestate.Result
	Write(t *task.T, key sharestate.Key, state sharestate.State, until clock.Instant) sharestate.Result
}

// Env holds the parts of the node that a Manager uses.
type Env struct {
	RT     task.Runtime
	Tasks  *task.Group
	Events event.Sink
	Config func() *config.Config
	Image  func() *meta.Image
	Store  Store
	Peers  pause.Peers
	// WriteDeadLetters is [deadletter.Writer.Write].
	WriteDeadLetters func(t *task.T, job deadletter.Job) (deadletter.Written, error)
}

// Manager has the share sessions of a broker, and the delivery state of the partitions that they use.
type Manager struct {
	// Pauses keeps other records away from a member that gets a last delivery attempt.
	Pauses *pause.Broker

	env    Env
	memory task.Int64
	totals totals

	mu         task.Mutex
	sessions   map[pause.Member]*session
	partitions map[sharestate.Key]*partition
	holders    delivery.Holder
	readers    []*reader // idle readers for reuse
	warnAfter  clock.Instant
}

type totals struct {
	acknowledged                     [len(delivery.Outcome{})]task.Int64
	acquired, expired, refused       task.Int64
	writes, failedWrites             task.Int64
	deadLetters, failedDeadLetterOps task.Int64
	entries                          task.Int64 // of all open sessions
}

// New returns a Manager without sessions.
func New(env Env) *Manager {
	m := &Manager{env: env, sessions: map[pause.Member]*session{}, partitions: map[sharestate.Key]*partition{}}
	m.mu.Init(env.RT, "sharefetch.Manager")
	m.Pauses = pause.New(pause.Env{
		RT: env.RT, Tasks: env.Tasks, Self: env.Config().NodeID, Image: env.Image, Peers: env.Peers, Holds: m.holds, Wake: m.wake,
	})
	if task.Checked(env.RT) {
		task.Account(env.RT, "bytes of share sessions and delivery state", m.account)
	}
	return m
}

// Failure is an error as the client gets it. The zero value is success.
type Failure struct {
	Code    int16
	Message string
}

// reserve charges the memory of a new session, entry or partition, and reports whether that memory fits. It
// uses only three quarters of share.delivery.memory.max.bytes. The rest is for existing partitions, whose
// delivery state (delivery.Window) can grow without a reservation.
func (m *Manager) reserve(bytes int64) bool {
	if m.memory.Add(bytes) <= m.env.Config().ShareDelivery.MemoryMaxBytes/4*3 {
		return true
	}
	m.memory.Add(-bytes)
	return false
}

// account returns the memory that is charged, and that of the current sessions and partitions; see task.Account.
func (m *Manager) account() (held, needed int64) {
	for _, s := range m.sessions { //order: a sum
		needed += s.fixedBytes() + entryBytes*int64(len(s.entries))
	}
	for _, p := range m.partitions { //order: a sum
		needed += p.fixedBytes() + p.windowBytes
	}
	return m.memory.Load(), needed
}

func (m *Manager) memoryExhausted() bool {
	return m.memory.Load() > m.env.Config().ShareDelivery.MemoryMaxBytes
}

func (m *Manager) memoryMessage() string {
	limit := m.env.Config().ShareDelivery.MemoryMaxBytes
	return fmt.Sprintf("The broker's share sessions and delivery state have reached share.delivery.memory.max.bytes (%d).", limit)
}

// refuse returns the error to send to the client. It also emits LimitReached for the operator, at most once
// per warnInterval.
func (m *Manager) refuse(group string, code int16, message string) Failure {
	m.totals.refused.Add(1)
	now := m.env.RT.Now()
	m.mu.Lock()
	warn := now >= m.warnAfter
	if warn {
		m.warnAfter = now.Add(warnInterval.In(m.env.RT))
	}
	m.mu.Unlock()
	if warn {
		m.env.Events.Emit(LimitReached{Group: group, Reason: message})
	}
	return Failure{code, message}
}

func stateKey(group string, k replica.Key) sharestate.Key {
	return sharestate.Key{Group: group, Topic: k.Topic, Partition: k.Partition}
}

// join attaches e to its group's delivery state for the given leader replica and leader epoch, creating that
// state if needed. It returns false if there is no memory to create it.
func (m *Manager) join(e *entry, led *replica.Partition, epoch int32) bool {
	key := stateKey(e.session.key.Group, e.key)
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.partitions[key]
	if previous != nil && previous.add(e, led, epoch) {
		return true
	}
	p := newPartition(m, key, led, epoch)
	if !m.reserve(p.fixedBytes()) {
		return false
	}
	p.add(e, led, epoch)
	m.partitions[key] = p
	m.env.Tasks.Go("share partition "+led.String(), func(t *task.T) {
		if previous != nil { // let the old task finish writing to the share coordinator before this one reads from it
			previous.ended.Wait(t, clock.Never)
			previous = nil
		}
		p.run(t)
		m.remove(p)
	})
	return true
}

func (m *Manager) remove(p *partition) {
	m.mu.Lock()
	if m.partitions[p.key] == p {
		delete(m.partitions, p.key)
	}
	m.mu.Unlock()
	m.memory.Add(-p.fixedBytes())
	p.ended.Set()
}

func (m *Manager) find(group string, k replica.Key) *partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.partitions[stateKey(group, k)]
}

// MetadataChanged implements quorum.Listener. New settings may make records available to waiting fetches.
func (m *Manager) MetadataChanged(_ *task.T, d *meta.Delta) {
	groups := map[string]bool{}
	all := d.ChangesBrokerSettings()
	for _, r := range d.Configs {
		if r.Type == meta.GroupResource {
			groups[r.Name] = true
		}
	}
	if !all && len(groups) == 0 {
		return
	}
	var changed []*partition
	m.mu.Lock()
	for key, p := range m.partitions { //order: sorted below
		if all || groups[key.Group] {
			changed = append(changed, p)
		}
	}
	m.mu.Unlock()
	slices.SortFunc(changed, func(a, b *partition) int { return a.key.Compare(b.key) })
	for _, p := range changed {
		p.Changed()
	}
}

// Stats describes share delivery on a broker. The totals are counted since the broker started.
type Stats struct {
	Sessions, Partitions int
	MemoryBytes          int64
	// SessionPartitions counts a partition once for each session that has it.
	SessionPartitions int64
	// Locked counts the acquired records, and PendingDeadLetters those whose dead letter is not written yet.
	Locked, PendingDeadLetters int64

	// These fields count records since the broker started.
	Acquired, Accepted, Released, Rejected, Renewed, Expired, DeadLetters int64
	// Totals of operations. Refused counts the requests that were refused because of the session limit or the
	// memory limit.
	StateWrites, FailedStateWrites, FailedDeadLetterWrites, Refused int64
}

// Stats returns the current numbers.
func (m *Manager) Stats() Stats {
	n := &m.totals
	s := Stats{
		MemoryBytes: m.memory.Load(), Acquired: n.acquired.Load(), Expired: n.expired.Load(), DeadLetters: n.deadLetters.Load(),
		Accepted: n.acknowledged[delivery.Accept].Load(), Released: n.acknowledged[delivery.Release].Load(),
		Rejected: n.acknowledged[delivery.Reject].Load(), Renewed: n.acknowledged[delivery.Renew].Load(),
		StateWrites: n.writes.Load(), FailedStateWrites: n.failedWrites.Load(),
		FailedDeadLetterWrites: n.failedDeadLetterOps.Load(), Refused: n.refused.Load(), SessionPartitions: n.entries.Load(),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.Sessions = len(m.sessions)
	s.Partitions = len(m.partitions)
	for _, p := range m.partitions { //order: sums
		s.Locked += p.locked.Load()
		s.PendingDeadLetters += p.pendingDeadLetters.Load()
	}
	return s
}
