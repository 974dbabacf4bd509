package node

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/control"
	"seedlog/node/peer"
	"seedlog/node/quorum"
)

// routers carry a node's requests to the active controller. There are three so that heartbeats never queue
// behind other requests: a late heartbeat gets the broker fenced.
type routers struct {
	lifecycle  *control.Router // registrations and heartbeats
	partitions *control.Router // ISR changes and directory assignments
	forwarding *control.Router // client requests
}

// newRouters returns the routers of a node. local is the node's own controller, or nil.
func newRouters(e *env, q *quorum.Host, local *control.Host, dial func(name string) *peer.Client) *routers {
	leader := func() control.Leader {
		id, epoch, addr := q.LeaderAddr()
		return control.Leader{ID: id, Epoch: epoch, Self: q.Leads(), Addr: addr}
	}
	router := func(name string, connections int) *control.Router {
		return control.NewRouter(control.RouterEnv{
			RT: e.RT, Host: local, Leader: leader, Lines: connections,
			Connect: func(name string) control.Peer { return dial(name) },
			Process: fmt.Sprintf("node-%d/%016x", e.cfg.NodeID, e.Rand("router "+name).Uint64()),
		}, name)
	}
	return &routers{lifecycle: router("lifecycle", 2), partitions: router("partitions", 1), forwarding: router("forwarding", 8)}
}

func (r *routers) leaderMoved() {
	r.lifecycle.LeaderMoved()
	r.partitions.LeaderMoved()
	r.forwarding.LeaderMoved()
}

// stopGroup stops g, which may be nil, and waits for its tasks. It also closes the given routers, which those
// tasks use, because stopping a group does not wake a task that waits for the controller's response.
func stopGroup(t *task.T, g *task.Group, used ...*control.Router) {
	if g == nil {
		return
	}
	g.Stop()
	for _, r := range used {
		r.Close()
	}
	g.Wait(t)
}
