package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/controller/handover"
	"seedlog/node/controller/logreport"
	"seedlog/node/event"
	"seedlog/node/health"
	"seedlog/node/health/watchdog"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/tiering"
	"seedlog/storage"
)

// Env holds the dependencies of a Manager.
type Env struct {
	RT   task.Runtime
	Self int32 // this broker's id
	// Config returns the broker's current settings.
	Config func() *config.Config
	// Dirs are the opened and loaded log directories, including the one with the metadata log.
	Dirs []Dir
	// Events may be nil.
	Events event.Sink

	// Dial creates a client for requests to another broker. The name identifies the client in errors. If Dial is
	// nil, followers do not fetch.
	Dial func(name string) Remote
	// InterBrokerListener is the listener that brokers are reached on.
	InterBrokerListener string
	// Controller receives proposed ISR changes. If it is nil, none are proposed.
	Controller Controller
	// BrokerEpoch is the epoch of this broker's registration.
	BrokerEpoch func() int64
	// Incarnation is the ID with which this broker process registers. The broker leads no partition until the
	// metadata has that registration. Older metadata may still name the broker as leader, although the broker has
	// since lost the leadership or the tail of its log. Zero disables the check.
	Incarnation meta.UUID
	// Placed, if set, is called when a replica's log directory, as returned by Manager.PlaceOf, should be reported
	// to the controller. It must not wait. The task that sends the report calls Manager.PlaceTold when the
	// controller has responded.
	Placed func(Key)
	// Created, if set, is called when a retried log creation succeeds.
	Created func(*task.T, Key)
	// Prepared, if set, is called when the result of Manager.HandOverReport answers a new notice. It must not wait.
	Prepared func()

	Tiering TieringEnv

	// Watchdog detects stalled fetches. DiskCalls tracks the disk calls that replication waits for, to detect a
	// hanging disk. Both may be nil.
	Watchdog  *watchdog.Watchdog
	DiskCalls *watchdog.DiskCalls
	// Metrics holds the counters of the replicas' topics. It may be nil.
	Metrics *metrics.Topics
}

// Dir is a log directory with its id from meta.properties.
type Dir struct {
	ID  meta.UUID
	Dir *storage.Dir
}

// Manager hosts the partitions of one broker. It connects the parts that the package comment lists,
// starts and stops them, and forwards calls to them.
type Manager struct {
	env         *brokerEnv
	catalog     *catalog
	reconciler  *reconciler
	backlog     *backlog
	fetchers    *fetcherPool
	isr         *isrKeeper
	holds       *holdKeeper
	moves       *dirMoves
	maintenance *maintenance
	reporter    logReporter
}

// NewManager returns a Manager without partitions. MetadataChanged adds them.
func NewManager(env Env) *Manager {
	e := newBrokerEnv(env)
	c := newCatalog(e.rt)
	holds := newHoldKeeper(e, c, env.Prepared)
	m := &Manager{
		env:         e,
		catalog:     c,
		backlog:     newBacklog(e.rt, e.self),
		fetchers:    newFetcherPool(e),
		isr:         newISRKeeper(e, c.all, holds),
		holds:       holds,
		moves:       newDirMoves(e, c),
		maintenance: newMaintenance(e, c.all, env.Tiering),
		reporter:    logReporter{catalog: c},
	}
	m.reconciler = &reconciler{
		env: e, catalog: c, logs: newLogOpener(e, c), backlog: m.backlog, fetchers: m.fetchers, isr: m.isr,
		moves: m.moves, maintenance: m.maintenance, incarnation: env.Incarnation, created: env.Created,
	}
	m.reconciler.init()
	if task.Checked(e.rt) {
		m.openAccounts()
		task.Audit(e.rt, m.auditFetchers)
	}
	return m
}

// Adopt takes over the logs that the directories have loaded, except those of the topics in skip.
// Call it before the first MetadataChanged.
func (m *Manager) Adopt(skip ...string) { m.catalog.adopt(m.env.dirs, skip) }

// Start starts the background tasks. Close stops them.
func (m *Manager) Start() {
	cfg := m.env.config()
	group := m.env.group
	m.maintenance.startRepairs(m.reconciler)
	m.reconciler.start()
	group.Go("purgatory", m.env.purgatory.Run)
	group.Go("holds", m.holds.run)
	if m.env.controller != nil {
		group.Go("isr changes", m.isr.run)
		group.Go("offset gaps", gapKeeper{m.env, m.catalog.all}.run)
	}
	m.maintenance.startPeriodic(cfg)
	for _, d := range m.env.dirs {
		group.Go("dir "+d.Dir.Path(), d.Dir.Housekeeper().Run)
		d.Dir.OnOffline(func(error) { group.Go("offline "+d.Dir.Path(), func(*task.T) { m.dirFailed(d.Dir) }) })
	}
}

// dirFailed wakes the delayed operations and moves that depend on a failed directory.
func (m *Manager) dirFailed(d *storage.Dir) {
	for _, p := range m.Partitions() {
		if p.log.Dir() == d {
			p.notifyWaiters()
		}
	}
	m.moves.wake()
}

// Close stops the background tasks and fails all delayed operations. It does not close the directories.
func (m *Manager) Close(t *task.T) {
	m.reconciler.finishBacklog(t)
	for _, p := range m.Partitions() {
		p.close()
	}
	m.env.group.Stop()
	m.fetchers.close()
	m.env.group.Wait(t)
}

// MetadataChanged implements quorum.Listener. It creates and removes replicas, and changes their roles
// and settings.
func (m *Manager) MetadataChanged(t *task.T, d *meta.Delta) {
	m.reconciler.apply(t, d)
	m.holds.metadataChanged(t, d)
}

// PrepareStop gets this broker's leaders ready for their replacement. It waits, for a limited time, until each has
// a successor with all acknowledged records. A wait without progress ends once hasController returns false.
// The result is then false, and the broker must stop without asking for a controlled shutdown.
func (m *Manager) PrepareStop(t *task.T, hasController func() bool) (mayHandOver bool) {
	return m.holds.prepareStop(t, hasController)
}

// HandOverReport returns what the next heartbeat must tell the controller about planned leader changes.
func (m *Manager) HandOverReport() handover.Report { return m.holds.currentReport() }

// FollowerNews returns what limits the wait of a follower's fetch.
func (m *Manager) FollowerNews() *FollowerNews { return &m.env.news }

// AwaitLogs waits until this broker has created the logs of a topic's new replicas, or until the deadline.
func (m *Manager) AwaitLogs(t *task.T, topic meta.UUID, until clock.Instant) {
	m.backlog.await(t, topic, until)
}

// Purgatory returns the purgatory in which operations wait for this broker's partitions.
func (m *Manager) Purgatory() *Purgatory { return m.env.purgatory }

// Dirs returns the log directories.
func (m *Manager) Dirs() []Dir { return m.env.dirs }

// Partitions returns all hosted partitions, in the order of their creation.
func (m *Manager) Partitions() []*Partition { return m.catalog.all() }

// Partition returns a hosted partition. The errors are ErrUnknownPartition and storage.ErrOffline.
func (m *Manager) Partition(k Key) (*Partition, error) { return m.catalog.lookup(k) }

// Traffic returns the counters of a hosted partition, or nil.
func (m *Manager) Traffic(k Key) *metrics.Traffic {
	if p := m.catalog.partitions.Get(k); p != nil {
		return p.traffic
	}
	return nil
}

// MoveTo starts moving a replica to the log directory at path (KIP-113). The records are copied to a future
// log there, which replaces the replica's log once it has caught up. If the replica was already moving to a
// different directory, that move is cancelled. If this broker does not have the replica yet, it will create
// the replica in the given directory.
func (m *Manager) MoveTo(t *task.T, topic string, index int32, path string) error {
	return m.moves.moveTo(t, topic, index, path)
}

// FutureOf returns the future log of a partition that is moving to another directory, or nil.
func (m *Manager) FutureOf(p *Partition) *storage.Log { return m.moves.futureOf(p) }

// PlaceOf returns the directory to report to the controller for a replica: its current one, or the target
// of a move that is about to finish. It returns meta.DirLost if the replica's folder is missing or only a
// future log remains. ok is false if there is nothing to report.
func (m *Manager) PlaceOf(k Key) (id meta.UUID, ok bool) { return m.moves.dirToReport(k) }

// PlaceTold records that the controller has acknowledged id as the replica's directory.
func (m *Manager) PlaceTold(k Key, id meta.UUID) { m.moves.dirReported(k, id) }

// LogReports describes the logs of up to `most` replicas whose partitions have no leader, so that the
// controller can elect the replica with the best log. Successive calls cycle through all such replicas, and
// `more` is true until a cycle ends. Only the heartbeat task may call LogReports.
func (m *Manager) LogReports(most int) (reports []logreport.Report, more bool) {
	return m.reporter.next(most)
}

// BeginFollowerRead starts timing the log reads for a follower's fetch, so that a slow disk on this broker
// does not count as the follower's lag. Call End on the result when the reads are done.
func (m *Manager) BeginFollowerRead(t *task.T, follower int32) FollowerRead {
	return m.isr.beginFollowerRead(t, follower)
}

// TieringTotals returns the broker's counters of tiered storage.
func (m *Manager) TieringTotals() tiering.Totals { return m.maintenance.tieringTotals() }

// CleanupPauses serves an operator's request about the pauses of cleanup in the whole cluster.
func (m *Manager) CleanupPauses(t *task.T, req health.CleanupRequest) health.CleanupResponse {
	return m.maintenance.pauses.serve(t, req)
}
