package node

import (
	"fmt"
	"strconv"
	"strings"

	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/api"
	"seedlog/node/config"
	"seedlog/node/conn"
)

// decodeBytesMax bounds the memory of all requests being decoded, of each role.
const decodeBytesMax = 256 << 20

// listen binds the listeners: a port that is taken must be found out before anything else
// is touched.
func (l *life) listen(t *task.T) error {
	var addrs []string
	for _, c := range l.cfg.Listeners {
		ln, err := l.h.Net.Listen(t, c.Addr())
		if err != nil {
			return fmt.Errorf("listener %s: %w", c, err)
		}
		l.listeners = append(l.listeners, ln)
		addrs = append(addrs, ln.Addr())
	}
	l.n.mu.Lock()
	l.n.addrs = addrs
	l.n.mu.Unlock()
	return nil
}

// governs reports whether the listener is a controller's.
func (l *life) governs(i int) bool { return l.cfg.IsControllerListener(l.cfg.Listeners[i].Name) }

// govern serves the other members of the quorum, and brokers that look for the controller.
// It begins before anything is known: the quorum cannot elect without.
func (l *life) govern(t *task.T) error {
	if l.control == nil {
		return nil
	}
	d := l.deps("controllers' fetch sessions")
	d.Control = l.control
	l.governing = task.NewGroup(l.h.RT, "governing")
	l.accept(l.governing, true, api.New(d, api.Controller))
	return nil
}

// serve accepts connections of clients and brokers.
func (l *life) serve(t *task.T) error {
	d := l.deps("fetch sessions")
	d.Control, d.StoreProblem = l.routes.forwarding, l.objects.problem
	d.ShareLag = l.shareLag
	d.Replicas, d.Groups, d.BrokerEpoch = l.replicas, l.groups, l.broker.epoch.Load
	d.Txns, d.ShareState, d.Watchdog = l.txns, l.shareState, l.watchdog
	d.CheckSecurity, d.ShareFetches = l.authn.Check, l.shareFetches
	d.StreamsServed = func() { l.streamsServed.Store(1) }
	l.serving = task.NewGroup(l.h.RT, "serving")
	l.service.Store(api.New(d, api.Broker))
	l.accept(l.serving, false, l.service.Load())
	l.watchImpairments()
	return nil
}

// deps are what the requests of both roles are answered from.
func (l *life) deps(random string) api.Deps {
	return api.Deps{
		RT: l.h.RT, Disk: l.h.Disk, NodeID: l.cfg.NodeID, ClusterID: l.identity.ClusterID,
		Config: l.settings.Load, Image: l.image.Load, Quorum: l.quorum, Usage: l.usage, Events: l.h.Events, Loggers: l.h.Loggers,
		Rand: l.h.Rand(random), BrokerEpoch: func() int64 { return -1 }, DecodeBytesMax: decodeBytesMax,
		Reports: l.n.reports, SetAside: l.n.setAside,
	}
}

// accept accepts connections of the controller listeners, or of the others.
func (l *life) accept(g *task.Group, controllers bool, svc *api.Service) {
	budget, nodeBudget := conn.NewBudget(l.h.RT, l.cfg.QueuedMaxRequestBytes), conn.NewBudget(l.h.RT, l.cfg.QueuedMaxRequestBytes)
	l.n.mu.Lock()
	l.n.frames = append(l.n.frames, budget, nodeBudget)
	l.n.mu.Unlock()
	for i, ln := range l.listeners {
		if l.governs(i) != controllers {
			continue
		}
		cfg := conn.Config{
			Name: l.cfg.Listeners[i].Name, FrameMaxBytes: l.cfg.SocketRequestMaxBytes, Buffers: net.Buffers(l.cfg.ListenerBuffers()),
			IdleMaxMs: l.cfg.ConnectionsMaxIdleMs, MaxConnections: func() int { return l.descriptors.connections(int(l.settings.Load().MaxConnections), controllers) },
			Limiter: l.connections, Budget: budget, Events: l.h.Events, Security: l.authn.Listener(l.cfg.Listeners[i].Name),
		}
		cfg.SpareConnections = l.descriptors.spareConnections()
		if controllers || cfg.Name == l.cfg.InterBrokerListener {
			cfg.Origin, cfg.NodeBudget = svc.Origin, nodeBudget
		}
		if !controllers && l.watchdog != nil {
			cfg.Disconnect = &l.withdrew
		}
		if l.h.Meter != nil {
			cfg.Meter = l.h.Meter(cfg.Name)
		}
		g.Go("accept "+cfg.Name, func(t *task.T) { conn.Serve(t, cfg, ln, svc) })
	}
}

// advertised fills in what the settings leave open of where others connect to: the host, and
// the port if it was drawn.
func (l *life) advertised(list []config.Listener) []config.Listener {
	var out []config.Listener
	for _, adv := range list {
		if adv.Everywhere() {
			adv.Host = "localhost"
		}
		if adv.Port == 0 {
			for i, c := range l.cfg.Listeners {
				if c.Name == adv.Name {
					adv.Port = portOf(l.listeners[i])
				}
			}
		}
		out = append(out, adv)
	}
	return out
}

// portOf is the port that a listener is bound to.
func portOf(ln net.Listener) int32 {
	addr := ln.Addr()
	port, err := strconv.ParseUint(addr[strings.LastIndexByte(addr, ':')+1:], 10, 16)
	if err != nil {
		return 0
	}
	return int32(port)
}
