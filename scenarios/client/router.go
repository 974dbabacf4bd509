package client

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Router has a client's links, at most one for each broker, and remembers where the client's coordinators are. The
// leaders are in Env.Routes. A Router never retries, because each kind of client reacts to an error in its own way.
type Router struct {
	Env
	// ClientID is the [Link.ClientID] of new links.
	ClientID string
	// AskAnyBroker sends a FindCoordinator as the client sends its other requests, and returns the response or nil.
	AskAnyBroker func(*task.T, kmsg.Request) kmsg.Response
	// RediscoverOdds is the "one in n" rate of requests before which the client looks for its coordinator again, as
	// a real client does after a disconnect. The broker that it asks may name a replaced one.
	RediscoverOdds int

	links        []*Link
	coordinators map[Coordinator]string
}

// LinkTo returns the link to the broker at addr, which may not be connected yet.
func (r *Router) LinkTo(addr string) *Link {
	return *wire.Entry(&r.links, &Link{Env: &r.Env, Addr: addr, ClientID: r.ClientID}, func(l *Link) bool { return l.Addr == addr })
}

// Reroute has the leaders looked up again, and the coordinators that were at addr.
func (r *Router) Reroute(addr string) {
	r.Outdated()
	maps.DeleteFunc(r.coordinators, func(_ Coordinator, at string) bool { return at == addr })
}

// RerouteAll has all leaders and coordinators looked up again.
func (r *Router) RerouteAll() {
	r.Outdated()
	clear(r.coordinators)
}

// Close closes all connections.
func (r *Router) Close() { r.disconnect((*Link).Close) }

// Abort is like Close, but discards what the brokers have not read yet.
func (r *Router) Abort() { r.disconnect((*Link).Abort) }

func (r *Router) disconnect(end func(*Link)) {
	r.CloseRoutes()
	for _, l := range r.links {
		end(l)
	}
}

// Destination says where a request goes: to a [Partition]'s leader, a [Coordinator], a [Broker] or [AnyBroker].
type Destination interface {
	// Locate returns the address of the broker, or "" if that is unknown.
	Locate(*task.T, *Router) string
}

// Locate finds the partition's leader.
func (p Partition) Locate(t *task.T, r *Router) string {
	addr, _ := r.Find(t, p.Topic, p.Index)
	return addr
}

// Coordinator is the coordinator of a group or a transactional ID.
type Coordinator struct {
	kind int8
	Key  string
}

// GroupCoordinator returns the coordinator of a group.
func GroupCoordinator(group string) Coordinator { return Coordinator{0, group} }

// TxnCoordinator returns the coordinator of a transactional ID.
func TxnCoordinator(id string) Coordinator { return Coordinator{1, id} }

// lookup returns a FindCoordinator in a random version. Version 0 can only find groups.
func (c Coordinator) lookup(e *Env) kmsg.Request {
	return wire.FindCoordinator(e.Version(int16(c.kind), 6), c.kind, c.Key)
}

// Locate finds the coordinator, unless r remembers it.
func (c Coordinator) Locate(t *task.T, r *Router) string {
	if r.coordinators == nil {
		r.coordinators = map[Coordinator]string{}
	}
	if r.coordinators[c] == "" || r.OneIn(r.RediscoverOdds) {
		r.coordinators[c] = wire.Coordinator(r.AskAnyBroker(t, c.lookup(&r.Env)))
	}
	return r.coordinators[c]
}

// Broker is a broker's address.
type Broker string

// Locate returns the address.
func (b Broker) Locate(*task.T, *Router) string { return string(b) }

// AnyBroker is a random one of the bootstrap brokers.
type AnyBroker struct{}

// Locate picks the broker. If that one is not reachable at once, it prefers Routes.Connected.
func (AnyBroker) Locate(t *task.T, r *Router) string {
	if r.Routes == nil {
		return r.Addr
	}
	addr := r.Pick(r.Routes.Bootstrap...)
	if r.Routes.Connected != "" && !r.LinkTo(addr).OpenBy(t, t.Now().Add(optionalDialTimeout)) {
		return r.Routes.Connected
	}
	return addr
}
