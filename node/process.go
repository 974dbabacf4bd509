package node

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/api"
	"seedlog/node/control"
	"seedlog/node/health/stuck"
	"seedlog/node/health/watchdog"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// services are the parts that every node has, and that the broker and controller roles build on. The fields
// are set during startup, before any task that reads them begins.
type services struct {
	env       *env
	security  *security
	listeners *listeners
	dirs      *logDirs
	health    *healthMonitor
	diskCalls *watchdog.DiskCalls
	quorum    *quorum.Host
	routers   *routers
}

// decodeBytesMax bounds the memory used to decode requests. The broker and the controller each get this much.
const decodeBytesMax = 256 << 20

// apiDeps returns the dependencies that the broker's and the controller's request handlers share.
func (s *services) apiDeps() api.Deps {
	e := s.env
	return api.Deps{
		Env: api.Env{
			RT: e.RT, NodeID: e.cfg.NodeID, ClusterID: s.dirs.identity.ClusterID,
			Config: e.settings.Load, Image: e.image.Load, Events: e.Events, Metrics: e.metrics,
		},
		Quorum: s.quorum, Audit: e.audit, Loggers: e.Loggers, Usage: s.listeners.usage, Reports: s.health.reports, SetAside: s.health.setAside,
		CheckSecurity: s.security.authn.Check, DecodeBytesMax: decodeBytesMax,
	}
}

// process starts and stops a node's services and roles in order, on the task that calls [Node.Run].
type process struct {
	services
	handles    *handles
	controller *controllerRole // nil unless the node is a controller
	broker     *brokerRole     // nil unless the node is a broker
	tasks      *task.Group     // the quorum, the controller and the monitors; these stop last
}

func newProcess(e *env, monitor *healthMonitor, h *handles) *process {
	return &process{handles: h, services: services{
		env: e, security: &security{env: e}, listeners: &listeners{env: e, handles: h}, dirs: &logDirs{env: e},
		health: monitor, diskCalls: new(watchdog.DiskCalls),
	}}
}

// start starts the node, and returns once the node serves requests. The caller must call stop even after an
// error.
func (p *process) start(t *task.T) error {
	if err := p.open(t); err != nil {
		return err
	}
	p.createRoles(t)
	p.startTasks()
	if p.controller != nil {
		p.controller.serve()
	}
	if p.broker != nil {
		return p.broker.start(t)
	}
	return p.env.state.await(t, p.env.state.loaded.IsSet)
}

// open acquires the node's ports and directories. The steps that write to a directory come last, so a
// configuration error or a port conflict leaves the directories unchanged.
func (p *process) open(t *task.T) error {
	descriptors, err := budgetDescriptors(p.env.Disk, p.env.cfg)
	if err != nil {
		return err
	}
	if err := p.security.load(t); err != nil {
		return err
	}
	if err := p.listeners.bind(t, p.security.authn, descriptors); err != nil {
		return err
	}
	cfg := quorumConfig(p.env.cfg)
	cfg.Endpoints = endpoints(p.listeners.advertised(p.env.cfg.AdvertisedControllers()))
	if err := p.dirs.check(t, cfg, p.security); err != nil {
		return err
	}
	if err := p.dirs.open(t, descriptors.perDir); err != nil {
		return err
	}
	if err := p.dirs.identify(t, p.listeners.advertised(p.env.cfg.AdvertisedBrokers())); err != nil {
		return err
	}
	p.security.clusterID = p.dirs.identity.ClusterID
	cfg.Identity = p.dirs.identity
	if err := p.openQuorum(t, cfg); err != nil {
		return err
	}
	return p.security.loadCredentials(t, p.quorum)
}

// openQuorum recovers the metadata log. The partition logs are recovered later, because they need the topic
// settings that the metadata log holds.
func (p *process) openQuorum(t *task.T, cfg quorum.Config) error {
	e := p.env
	d := p.dirs.metadataDir()
	log, err := d.Open(t, quorum.ClusterMetadata, quorum.ClusterMetadataID(), 0, metadataLogConfig(e.cfg.MetadataLog()))
	if err != nil {
		return withMetadataRemedy(fmt.Errorf("metadata log in %s: %w", d.Path(), err))
	}
	p.quorum, err = quorum.Open(t, quorum.Env{
		RT: e.RT, Disk: d.Disk(), Net: e.Net, Rand: e.Rand("quorum"), Events: e.Events, LeaderMoved: p.leaderMoved,
		Credentials: p.security.authn.ToControllers(),
		TagFetch:    p.health.reports.Send,
		DataDirs:    p.dirs.dataOnly,
		DiskFull:    d.Full,
		Metrics:     &e.metrics.Quorum,
		DiskCalls:   p.diskCalls,
		HeldBack:    func() bool { return e.cfg.IsBroker && !e.state.loaded.IsSet() },
	}, cfg, log, d.Path()+"/"+log.Name())
	return withMetadataRemedy(err)
}

// createRoles creates the broker and controller roles and subscribes the metadata listeners. Listeners see
// each change in the order of subscription, which is chosen so that a broker updates its replicas before
// requests see the new image.
func (p *process) createRoles(t *task.T) {
	var local *control.Host
	if p.env.cfg.IsController {
		p.controller = newControllerRole(t, &p.services)
		local = p.controller.host
	}
	p.routers = newRouters(p.env, p.quorum, local, p.security.controllerClient)
	p.quorum.Subscribe(listenerFunc(p.applySettings))
	if p.env.cfg.IsBroker {
		p.broker = newBrokerRole(&p.services, p.handles)
		p.broker.subscribeReplicas()
	}
	p.quorum.Subscribe(listenerFunc(p.publishImage))
	if p.broker != nil {
		p.broker.subscribeFeatures()
	}
}

// startTasks starts the quorum, the controller and the monitors.
func (p *process) startTasks() {
	p.tasks = task.NewGroup(p.env.RT, "quorum")
	p.dirs.start(p.tasks)
	p.security.authn.Watch(p.tasks)
	if p.controller != nil {
		p.controller.watchBrokers(p.tasks)
	}
	waits := &waitReporter{env: p.env, quorum: p.quorum}
	probes := []stuck.Probe{p.dirs.failures, waits.failures, p.listeners.failures, p.security.authn.ExpiringCertificates(p.env.RT)}
	if p.broker != nil {
		waits.broker = p.broker.lifecycle
		probes = append(probes, p.broker.probes()...)
	}
	p.health.start(p.tasks, p.env, p.dirs.storageDirs(), probes)
	p.env.state.goCritical(p.tasks, "quorum", p.quorum.Run)
	p.tasks.Go("audit", p.env.audit.Run)
	p.tasks.Go("waits", waits.run)
	if p.controller != nil {
		p.controller.start(p.tasks)
	}
}

// applySettings applies changes of the dynamic broker settings.
func (p *process) applySettings(t *task.T, d *meta.Delta) {
	warnOfRefusedSettings(p.env.Events, d)
	if !d.ChangesBrokerSettings() {
		return
	}
	old, next := p.env.settings.Load(), p.env.settingsIn(d.To)
	p.env.settings.Store(next)
	p.security.authn.Reconfigure(t, next)
	if p.broker != nil {
		p.broker.settingsChanged(old, next, d.To)
	}
}

// publishImage makes new metadata visible to requests.
func (p *process) publishImage(t *task.T, d *meta.Delta) {
	p.listeners.connections.Update(t, p.env.settings.Load(), d.To.Quotas())
	p.env.image.Store(d.To)
	p.listeners.disconnectUsers(d.DeletedUsers) // after the store, so that they cannot log in again
	p.security.authn.CheckLogins(d.To, p.env.cfg.NodeID)

	// A broker acts on its logs only with metadata that shows its own registration. After the loss of its metadata log,
	// an earlier image could lack partitions that its other directories have.
	if p.broker == nil || p.broker.lifecycle.registeredIn(d.To) {
		p.env.state.loaded.Set()
	}
	p.env.state.changed.Raise()
	if p.broker != nil {
		p.broker.lifecycle.metadataChanged(d)
	}
}

// leaderMoved wakes the tasks that wait for a new active controller.
func (p *process) leaderMoved() {
	if p.controller != nil {
		p.controller.host.LeaderMoved()
	}
	if p.routers != nil {
		p.routers.leaderMoved()
	}
	if p.broker != nil {
		p.broker.lifecycle.noteLeaderMoved()
	}
	p.env.state.changed.Raise()
}

// stop shuts down the parts that have started, in reverse order. If clean is set, a broker first tries a last
// backup, gives up its leaderships and redirects its clients, and finally marks its directories as cleanly shut down.
func (p *process) stop(t *task.T, clean bool) error {
	cleanBroker := clean && p.broker != nil
	if cleanBroker {
		p.broker.depart(t)
	}
	p.listeners.close(brokerListener)
	if p.broker != nil {
		p.broker.stop(t)
	}
	if p.controller != nil && !p.env.state.last.IsSet() {
		p.controller.resign(t)
	}
	p.listeners.close(controllerListener)
	if p.controller != nil {
		p.controller.stop(t)
	}
	if p.tasks != nil {
		stopGroup(t, p.tasks, p.routers.lifecycle)
	}
	if cleanBroker {
		return p.dirs.closeClean(t, p.broker.lifecycle.epoch.Load())
	}
	if p.broker != nil {
		return p.broker.startup.closeDirs(t, p.dirs)
	}
	return p.dirs.close(t)
}
