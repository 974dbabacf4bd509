package manager

import (
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/node/group"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/node/mirror/link"
	"seedlog/node/mirror/pull"
	"seedlog/node/mirror/source"
	"seedlog/node/peer"
	"seedlog/node/replica"
	"seedlog/node/share/sharerpc"
)

// Env holds the parts of the broker that mirroring uses.
type Env struct {
	RT          task.Runtime
	Self        int32
	ClusterID   string
	Events      event.Sink
	Config      func() *config.Config
	Image       func() *meta.Image
	BrokerEpoch func() int64
	// AwaitMetadata waits until the broker has applied the metadata log up to an offset.
	AwaitMetadata func(t *task.T, offset int64, until clock.Instant) task.Reason
	// Dial returns a client for another broker of this cluster.
	Dial               func(name string) *peer.Client
	Controller         replica.Controller
	Replicas           *replica.Manager
	Groups             *coord.Coordinator
	CreateOffsetsTopic func(*task.T)
	Shares             *sharerpc.Broker
	Sources            []*source.Cluster
	// ShareStarts returns the start offsets of the share groups in a partition of __consumer_offsets.
	ShareStarts func(t *task.T, partition int32) (offsets []group.CommittedOffset, code int16)
}

// Manager connects the parts that the package comment lists.
type Manager struct {
	*broker
	sources  []*sourceTasks
	finisher *finisher
	barrier  *barrier
	// undefined has a problem for each source that is in use, but is missing from this broker's settings.
	undefined task.Published[[]mirror.Problem]
}

// sourceTasks are the parts that exist once for each source.
type sourceTasks struct {
	*source.Cluster
	puller   *pull.Puller
	topics   *topicFollower
	offsets  *offsetCopier
	promoter *promoter
}

// New returns a Manager that does nothing until Start.
func New(env Env) *Manager {
	m := new(Manager)
	m.broker = newBroker(env, m.Report)
	m.finisher = newFinisher(m.broker)
	m.barrier = newBarrier(m.broker)
	m.undefined.Init(env.RT, new([]mirror.Problem))
	throttle := pull.NewThrottle(env.RT, env.Config)
	for _, c := range env.Sources {
		s := &sourceTasks{Cluster: c, topics: newTopicFollower(m.broker, c), offsets: newOffsetCopier(m.broker, c)}
		s.promoter = newPromoter(s.topics)
		s.puller = pull.New(pull.Env{
			RT: env.RT, Self: env.Self, Events: env.Events, Source: c, Replicas: env.Replicas, Throttle: throttle,
			Controller: env.Controller, Propose: m.propose,
		})
		m.sources = append(m.sources, s)
	}
	return m
}

// Start starts the tasks in g. To end them, stop g and call Close.
func (m *Manager) Start(g *task.Group) {
	g.Go("mirror promotions", m.finisher.run)
	for _, s := range m.sources {
		g.Go("mirror topics "+s.Name, s.run)
	}
}

// run sleeps until the source has an address, which config.BackupSource usually lacks.
func (s *sourceTasks) run(t *task.T) {
	for seen := s.topics.wake.Generation(); !s.HasServers(); seen = s.topics.wake.Generation() {
		if s.topics.wake.Wait(t, seen, clock.Never) == task.Stopping {
			return
		}
	}

	t.Go("mirror records "+s.Name, s.puller.Run)
	t.Go("mirror leaders "+s.Name, s.puller.WatchLeaders)
	t.Go("mirror offsets "+s.Name, s.offsets.run)
	s.topics.run(t)
}

// Close fails all requests to sources and to other brokers.
func (m *Manager) Close() {
	m.quick.Close()
	m.slow.Close()
	for _, s := range m.sources {
		s.Close()
	}
}

// source returns the source of that name, or nil if this broker's settings do not define it.
func (m *Manager) source(name string) *sourceTasks {
	for _, s := range m.sources {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// MetadataChanged implements quorum.Listener. It must get each change after the replica manager.
func (m *Manager) MetadataChanged(t *task.T, d *meta.Delta) {
	touched := slices.ContainsFunc(d.Topics, func(x meta.TopicDelta) bool {
		return link.StateOf(d.From, x.Name) != "" || link.StateOf(d.To, x.Name) != ""
	})
	if d.ChangesBrokerSettings() { // mirror patterns are stored in a broker setting, so they may have changed
		m.redirectBackup(t, d.To.Config(meta.BrokerResource, ""))
		m.findUndefined(d.To)
		for _, s := range m.sources {
			s.topics.wake.Raise()
		}
	}
	for _, r := range d.Configs {
		if from, to := link.StateOf(d.From, r.Name), link.StateOf(d.To, r.Name); r.Type == meta.TopicResource && from+to != "" {
			touched = true
			if from != to && to != "" && d.From.Offset >= 0 {
				m.Events.Emit(stateChanged{r.Name, to})
			}
		}
	}
	if !touched {
		return
	}
	links := link.All(d.To)
	m.links.Store(&links)
	m.findUndefined(d.To)
	m.finisher.wake.Raise()
	for _, s := range m.sources {
		s.puller.SetMirrors(links, t.Now())
	}
}

// redirectBackup gives config.BackupSource the key and the address in the brokers' defaults. The key comes first, so
// that no connection to the new address lacks it.
func (m *Manager) redirectBackup(t *task.T, defaults meta.Config) {
	backup := m.source(config.BackupSource)
	key, _ := defaults.Get(config.BackupSourceKey)
	backup.Credentials.(*source.BackupKey).Use(t, key)

	servers, _ := defaults.Get(config.BackupSourceServers)
	backup.Redirect(config.SplitList(servers))
}

// findUndefined updates m.undefined. Every source must be defined even on a broker that leads no mirror. That
// broker may still copy offsets as a group coordinator, or copy topic settings as the active broker with the
// lowest ID.
func (m *Manager) findUndefined(image *meta.Image) {
	var names []string
	for _, l := range *m.links.Load() {
		if l.State.ReadOnly() {
			names = append(names, l.Source)
		}
	}
	for _, p := range link.Patterns(image) {
		names = append(names, p.Source)
	}
	slices.Sort(names)
	var problems []mirror.Problem
	for _, name := range slices.Compact(names) {
		if m.source(name) == nil {
			problems = append(problems, mirror.Problem{Broker: m.Self, Source: name, Work: "topics and group offsets", Detail: m.unconfigured(name).Message})
		}
	}
	m.undefined.Store(&problems)
}
