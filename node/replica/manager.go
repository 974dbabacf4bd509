package replica

import (
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/node/internal/failure/watchdog"
	"seedlog/node/internal/logs/cleaner"
	"seedlog/node/internal/logs/dirmove"
	"seedlog/node/internal/remote/tiering"
	"seedlog/node/meta"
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
	// Incarnation is the ID with which this run of the broker registers. The broker leads nothing until the
	// metadata shows it: older metadata may name this broker as leader although it has since lost the leadership
	// or the tail of its log. Zero disables the check.
	Incarnation meta.UUID
	// Placed, if set, is called when a replica's directory (PlaceOf) should be reported to the controller. It must
	// not wait. The reporter calls PlaceTold when the controller has responded.
	Placed func(Key)
	// Created, if set, is called when a retried log creation succeeds.
	Created func(*task.T, Key)

	Tiering TieringEnv

	// Watchdog monitors fetches, and DiskCalls the disk calls that replication waits for. Both may be nil.
	Watchdog  *watchdog.Watchdog
	DiskCalls *watchdog.DiskCalls
}

// Dir is a log directory with its id from meta.properties.
type Dir struct {
	ID  meta.UUID
	Dir *storage.Dir
}

// Manager hosts the partitions of one broker.
type Manager struct {
	rt        task.Runtime
	self      int32
	config    func() *config.Config
	dirs      []Dir
	events    event.Sink
	purgatory *Purgatory
	group     *task.Group

	dial                       func(name string) Remote
	listener                   string // between brokers
	controller                 Controller
	brokerEpoch                func() int64
	incarnation                meta.UUID
	fetchersPerBroker          int32                      // of the task that brings the metadata
	image                      task.Published[meta.Image] // the newest
	isr                        isrKeeper
	sent, received             throttle // of throttled replicas, to followers and from leaders
	copiesSent, copiesReceived throttle // of replicas that reassignments add
	mover                      *dirmove.Manager
	placed                     func(Key)
	created                    func(*task.T, Key)
	moves                      task.Int64 // and wishes: how many there were since the start
	cleaner                    *cleaner.Cleaner
	watchdog                   *watchdog.Watchdog
	diskCalls                  *watchdog.DiskCalls
	tiers                      *tiering.Manager // nil without tiered storage
	settingsCurrent            task.Int64       // 1 once the logs have settings from after this start

	assigning    task.Gate // orders metadata changes, later creations and reloads
	backlog      backlog
	lastSettings task.Published[derivedSettings]

	unreported []Key // of the heartbeat task; see LogReports

	mu         task.Mutex
	leaderless map[Key]bool                     // hosted partitions with other replicas and no leader
	partitions task.Map[Key, *Partition]        // requests read it without mu
	failed     map[Key]error                    // assigned here, and no directory could take them
	unclaimed  map[Key][]*storage.Log           // loaded, and not yet seen in the metadata; several where a topic id is missing
	withheld   map[Key]*storage.Log             // claimed, and out of service; see withhold
	deleted    []meta.UUID                      // topics that the first metadata says were deleted
	names      map[partitionName][]*storage.Log // of unclaimed
	futures    map[Key]*storage.Log             // loaded copies of replicas that were moving between directories
	wishes     map[partitionName]*storage.Dir   // where replicas are to be that are not here
	hosts      map[*storage.Dir]int             // how many partitions each directory has
	strayed    []*storage.Dir                   // see forgetStrayStarts
	fetchers   map[source]*fetcher
	sources    []*fetcher                   // of fetchers, in the order of creation
	list       task.Published[[]*Partition] // in the order of creation; copied on write
}

// partitionName identifies a partition by topic name, as the name of its folder does.
type partitionName struct {
	topic     string
	partition int32
}

func keyOf(l *storage.Log) Key { return Key{l.TopicID(), l.Partition()} }

// NewManager hosts nothing yet. Partitions come with the metadata (MetadataChanged), which
// claims the logs that were adopted.
func NewManager(env Env) *Manager {
	m := &Manager{
		rt: env.RT, self: env.Self, config: env.Config, dirs: env.Dirs, events: env.Events,
		purgatory:  NewPurgatory(env.RT),
		group:      task.NewGroup(env.RT, "replica"),
		leaderless: map[Key]bool{},
		failed:     map[Key]error{},
		unclaimed:  map[Key][]*storage.Log{},
		withheld:   map[Key]*storage.Log{},
		names:      map[partitionName][]*storage.Log{},
		futures:    map[Key]*storage.Log{},
		wishes:     map[partitionName]*storage.Dir{},
		hosts:      map[*storage.Dir]int{},
		fetchers:   map[source]*fetcher{},

		dial: env.Dial, listener: env.InterBrokerListener, controller: env.Controller, brokerEpoch: env.BrokerEpoch,
		fetchersPerBroker: env.Config().NumReplicaFetchers, incarnation: env.Incarnation, placed: env.Placed, created: env.Created,
		watchdog: env.Watchdog, diskCalls: env.DiskCalls,
	}
	if m.brokerEpoch == nil {
		m.brokerEpoch = func() int64 { return -1 }
	}
	m.image.Init(env.RT, meta.Empty())
	m.lastSettings.Init(env.RT, new(derivedSettings))
	m.backlog.init(env.RT)
	m.isr.init(m)
	m.cleaner = cleaner.New(env.RT, cleaner.Env{Config: m.config, Replicas: m.cleanables, Emit: m.emit, Failures: m.events})
	m.assigning.Init(env.RT, "replica.Manager.assigning")
	m.copiesSent.init(env.RT)
	m.copiesReceived.init(env.RT)
	m.sent.init(env.RT)
	m.received.init(env.RT)
	m.mover, m.tiers = m.newMover(), m.newTiers(env.Tiering)
	m.mu.Init(env.RT, "replica.Manager")
	m.partitions.Init(env.RT, "replica.Manager.partitions", Key.hash)
	m.list.Init(env.RT, new([]*Partition))
	return m
}

// Adopt takes over the logs that the directories have loaded, before the first metadata;
// skip names the topics whose logs are somebody else's.
func (m *Manager) Adopt(skip ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.dirs {
		for _, l := range d.Dir.Logs() {
			if l.Future() {
				m.futures[keyOf(l)] = l
				m.moves.Add(1)
			} else if !slices.Contains(skip, l.Topic()) {
				m.unclaimed[keyOf(l)] = append(m.unclaimed[keyOf(l)], l)
				n := partitionName{l.Topic(), l.Partition()}
				m.names[n] = append(m.names[n], l)
			}
		}
	}
}

// Start begins the periodic work. Close ends it.
func (m *Manager) Start() {
	cfg := m.config()
	m.startRepairs()
	m.group.Go("deferred logs", m.createDeferred)
	m.group.Go("new logs", m.createBacklog)
	m.startAudit()
	m.group.Go("purgatory", m.purgatory.Run)
	if m.controller != nil {
		m.group.Go("in-sync sets", m.isr.run)
	}
	m.cleaner.Start(m.group)
	if m.tiers != nil {
		m.tiers.Start()
	}
	m.checkpointEvery("high watermark checkpoint", cfg.HighWatermarkCheckpointMs, (*storage.Dir).RefreshHighWatermarks)
	m.checkpointEvery("recovery point checkpoint", cfg.RecoveryPointCheckpointMs, (*storage.Dir).CheckpointRecoveryPoints)
	m.checkpointEvery("log start checkpoint", cfg.LogStartCheckpointMs, (*storage.Dir).CheckpointLogStarts)
	m.group.Go("idle producers", m.expireProducers)
	for _, d := range m.dirs {
		m.group.Go("dir "+d.Dir.Path(), d.Dir.Run)
		d.Dir.OnOffline(func(error) { m.group.Go("offline "+d.Dir.Path(), func(*task.T) { m.wakeDir(d.Dir) }) })
	}
}

// checkpointEvery starts a task that checkpoints each online directory every ms milliseconds. A failed write
// takes the directory offline. Full directories are skipped: these checkpoints only shorten recovery, and
// would use up the directory's ballast.
func (m *Manager) checkpointEvery(name string, ms int64, write func(*storage.Dir, *task.T) error) {
	m.group.Go(name, func(t *task.T) {
		for t.Sleep(t.Now().Add(millis(ms))) {
			for _, d := range m.dirs {
				if d.Dir.Err() != nil || d.Dir.Full() {
					continue
				}
				if err := write(d.Dir, t); err != nil {
					m.emit(event.CheckpointFailed{Dir: d.Dir.Path(), What: name, Err: err})
				}
			}
		}
	})
}

// expireProducers periodically removes, on leaders and followers, the state of producers that have been idle
// for producer.id.expiration.ms.
func (m *Manager) expireProducers(t *task.T) {
	for t.Sleep(t.Now().Add(millis(m.config().ProducerIDExpirationCheckMs))) {
		for _, p := range m.Partitions() {
			p.log.ExpireProducers(t.UnixMilli())
		}
	}
}

// wakeDir lets those who wait for a partition of a failed directory see it.
func (m *Manager) wakeDir(d *storage.Dir) {
	for _, p := range m.Partitions() {
		if p.log.Dir() == d {
			p.notifyWaiters()
		}
	}
	m.wakeMovers()
}

func (m *Manager) emit(e event.Event) {
	if m.events != nil {
		m.events.Emit(e)
	}
}

// Purgatory is where the operations wait that partitions complete.
func (m *Manager) Purgatory() *Purgatory { return m.purgatory }

// Partitions are all that are hosted, in the order of creation.
func (m *Manager) Partitions() []*Partition { return *m.list.Load() }

// Dirs are the log directories.
func (m *Manager) Dirs() []Dir { return m.dirs }

// Partition returns a hosted partition. The errors are ErrUnknownPartition and
// storage.ErrOffline.
func (m *Manager) Partition(k Key) (*Partition, error) {
	if p := m.partitions.Get(k); p != nil {
		return p, nil
	}
	m.mu.Lock()
	p, err := m.partitions.Get(k), m.failed[k]
	m.mu.Unlock()
	if p != nil {
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("partition %d of topic %s: %w: %w", k.Partition, meta.UUIDString(k.Topic), storage.ErrOffline, err)
	}
	return nil, fmt.Errorf("partition %d of topic %s: %w", k.Partition, meta.UUIDString(k.Topic), ErrUnknownPartition)
}

// raiseMinISR applies an increase of min.insync.replicas before the delta's partition changes. The controller
// may have relied on the higher value to keep a replica that left the ISR eligible to lead. A decrease is
// applied after the partition changes, by configsChanged.
func (m *Manager) raiseMinISR(d *meta.Delta) {
	m.eachReconfigured(d, func(p *Partition, next *config.Topic) {
		if now := *p.Settings(); now.MinInsyncReplicas < next.MinInsyncReplicas {
			now.MinInsyncReplicas = next.MinInsyncReplicas
			p.settings.Store(&now)
		}
	})
}

// configsChanged applies changed broker and topic settings.
func (m *Manager) configsChanged(t *task.T, d *meta.Delta) {
	if len(d.Configs) == 0 {
		return
	}
	cfg := m.config()
	m.spread(cfg.NumReplicaFetchers)
	var newlyTiered []*storage.Dir
	m.eachReconfigured(d, func(p *Partition, settings *config.Topic) {
		configure := func(l *storage.Log) {
			if settings.Tiering.Enabled && !l.Config().Tiered && l.LogStartOffset() > 0 && !slices.Contains(newlyTiered, l.Dir()) {
				newlyTiered = append(newlyTiered, l.Dir())
			}
			l.SetConfig(logConfig(cfg, settings))
		}
		p.settings.Store(settings)
		configure(p.log)
		if f := m.FutureOf(p); f != nil {
			configure(f)
		}
		p.syncTail(t)
		p.advanceHighWatermark()
		p.notifyWaiters()
		if p.remote != nil {
			_ = p.log.FinishDisabling(t) // a failure takes the log offline
			p.resumeElection(t)
		}
	})
	// The first segment's name no longer gives the log start of these logs.
	for _, dir := range newlyTiered {
		_ = dir.CheckpointLogStarts(t) // a failure takes the directory offline
	}
}

// eachReconfigured calls fn for each partition whose settings may have changed. A change of the broker's
// settings affects all partitions, because topics inherit them.
func (m *Manager) eachReconfigured(d *meta.Delta, fn func(*Partition, *config.Topic)) {
	if len(d.Configs) == 0 {
		return
	}
	cfg := m.config()
	broker := slices.ContainsFunc(d.Configs, func(r meta.ConfigResource) bool { return r.Type == meta.BrokerResource })
	changed := func(topic string) bool {
		_, found := slices.BinarySearchFunc(d.Configs, meta.ConfigResource{Type: meta.TopicResource, Name: topic}, compareResource)
		return found
	}
	for _, p := range m.Partitions() {
		if broker || changed(p.topic) {
			fn(p, m.topicSettings(cfg, d.To, p.topic))
		}
	}
}

// Close stops the periodic work and fails whoever still waits. The directories stay open:
// they are their opener's to close.
func (m *Manager) Close(t *task.T) {
	m.finishBacklog(t)
	for _, p := range m.Partitions() {
		p.close()
	}
	m.group.Stop()
	for _, f := range m.allFetchers() {
		f.close()
	}
	m.group.Wait(t)
}
