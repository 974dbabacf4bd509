package quorum

import (
	"fmt"
	"math/rand/v2"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/raft"
)

// The class names of a Host's mutexes and signals. The simulator checks lock order by class.
const (
	lockClass   = "quorum.Host"
	signalClass = "quorum.Host.signal"
)

// Open loads the newest snapshot, the voters and the election state from path, the folder of the metadata log.
// The caller remains responsible for closing log.
func Open(t *task.T, env Env, cfg Config, log Log, path string) (*Host, error) {
	if env.Rand == nil {
		env.Rand = rand.New(rand.NewPCG(0, uint64(cfg.NodeID)))
	}
	if env.Metrics == nil {
		env.Metrics = new(metrics.Quorum)
	}
	if cfg.Features == nil {
		cfg.Features = meta.SupportedFeatures()
	}
	timeouts := raft.Config{FetchTimeout: cfg.FetchTimeout, RequestTimeout: cfg.RequestTimeout}.WithDefaults()
	cfg.FetchTimeout = timeouts.FetchTimeout
	cfg.RequestTimeout = timeouts.RequestTimeout

	// A process that was killed between a rename and the directory sync may have left a quorum-state or snapshot
	// file whose directory entry is not durable. Sync the directory before relying on those files, so that a power
	// loss cannot undo a vote or remove a snapshot.
	if err := env.Disk.SyncDir(t, path); err != nil {
		return nil, fmt.Errorf("syncing the names in %s: %w", path, err)
	}
	l := newLoader(&env, &cfg, log, path)
	core, err := l.loadCore(t, &cfg)
	if err != nil {
		return nil, err
	}
	return assemble(t, &env, &cfg, l, core), nil
}

// assemble creates the parts of a Host around the loaded state. Each part depends only on parts created before
// it.
func assemble(t *task.T, env *Env, cfg *Config, l *loader, core *raft.Core) *Host {
	mutex := func() *task.Mutex { return task.NewMutex(env.RT, lockClass) }
	signal := func() *task.Signal { return task.NewSignal(env.RT, signalClass) }
	self := l.self
	events := env.Events

	shared := mutex()
	inbox := &inbox{rt: env.RT, mu: shared, work: signal(), room: signal()}
	term := &termState{mu: shared, work: inbox.work, changed: signal(), committedTo: l.replay.next}
	view := &view{
		self: self, bootstrap: cfg.Bootstrap, fetchTimeout: cfg.FetchTimeout, leaderMoved: env.LeaderMoved,
		mu: shared, leader: raft.Follow{Epoch: core.Epoch(), LeaderID: raft.None},
	}
	outage := &outageTracker{outageTime: cfg.OutageTime, mu: shared}
	publisher := newPublisher(env.RT, shared, &l.history.files)

	codec := &codec{self: self, tagFetch: env.TagFetch}
	dialer := newDialer(env, cfg.NodeID)
	dialer.env.Metrics = &env.Metrics.Channel
	conflicts := &conflicts{events: events}
	guard := &joinGuard{
		self: self, disk: env.Disk, path: l.path, fetchTimeout: cfg.FetchTimeout,
		joined: publisher.hasImage, work: inbox.work, mu: mutex(),
	}
	filter := &peerFilter{
		self: self, view: view, history: l.history, inbox: inbox, guard: guard, conflicts: conflicts,
		codec: codec, dialer: dialer.withoutEvents(), joined: publisher.hasImage, heldBack: env.HeldBack,
		observer: cfg.Observer, requestTimeout: cfg.RequestTimeout,
	}
	filter.init(t, env, cfg.FetchTimeout)
	exchanger := &exchanger{
		codec: codec, dialer: dialer, inbox: inbox, view: view, outage: outage, filter: filter, guard: guard, events: events,
		fetchLimit: newSharedLimit(env.RT, cfg, cfg.FetchMaxBytes), requestTimeout: cfg.RequestTimeout, fastFailover: cfg.FastFailover,
	}
	transport := &transport{
		rt: env.RT, exchanger: exchanger, inbox: inbox, awaitStart: filter.awaitCloneCheck,
		mu: mutex(), senders: map[raft.ReplicaKey]*sender{},
	}

	downloader := &downloader{
		self: self, disk: env.Disk, path: l.path, codec: codec, dialer: dialer, inbox: inbox, onActive: view.setDownloading,
		limit: newSharedLimit(env.RT, cfg, cfg.FetchSnapshotMaxBytes), requestTimeout: cfg.RequestTimeout,
		changed: signal(), mu: mutex(),
	}
	snapshotter := &snapshotter{
		disk: env.Disk, path: l.path, log: l.log, snapshots: l.snapshots, publisher: publisher, events: events,
		snapshotBytes: cfg.SnapshotBytes, snapshotInterval: cfg.SnapshotInterval, retention: cfg.Retention, diskFull: env.DiskFull,
		due: signal(), mu: mutex(),
	}

	loop := &raftLoop{
		self: self, disk: env.Disk, path: l.path, rand: env.Rand, events: events, diskCalls: env.DiskCalls, fetchTimeout: cfg.FetchTimeout,
		shared: shared, inbox: inbox, term: term, view: view, publisher: publisher,
		transport: transport, downloader: downloader, snapshotter: snapshotter, snapshots: l.snapshots, guard: guard, conflicts: conflicts,
		core: core, log: l.log, replay: l.replay, history: l.history, deletions: l.deletions, calls: map[uint64]*call{},
		meter: meter{Quorum: env.Metrics},
	}
	return &Host{
		self: self, bootstrap: l.bootstrap, loop: loop, inbox: inbox, term: term, view: view, outage: outage, publisher: publisher, filter: filter,
		server: &server{self: self, inbox: inbox, filter: filter, snapshots: l.snapshots, outage: outage},
		joiner: joiner{
			self: self, view: view, dialer: dialer, events: events, changed: term.changed,
			leaderAddr: filter.trustedLeader, kraftVersion: publisher.kraftVersion,
			fetchTimeout: cfg.FetchTimeout, requestTimeout: cfg.RequestTimeout,
		},
	}
}
