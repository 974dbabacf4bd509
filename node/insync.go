package node

import (
	"seedlog/clock/task"
	"seedlog/node/internal/failure/insync"
	"seedlog/node/meta"
)

// CheckInSync is like [Node.CheckReady], but also returns an error until the node has caught up after a restart
// or a fencing. A broker must have rejoined its ISRs, and a controller must have the metadata log and its vote.
// A rolling restart should wait for CheckInSync before it stops the next node.
func (n *Node) CheckInSync() error {
	if err := n.CheckReady(); err != nil {
		return err
	}
	if c := processOf(n).controller; c != nil {
		state := insync.Controller{
			Registered: c.registrar.registeredIn(n.env.image.Load()), CatchingUp: c.quorum.CatchingUp(),
			Voter: c.quorum.Votes(), Replaced: c.quorum.NamesakeVotes(), AutoJoin: n.env.cfg.AutoJoin && c.quorum.KRaftVersion() >= 1,
		}
		if err := state.Check(); err != nil {
			return err
		}
	}
	if b := processOf(n).broker; b != nil {
		return b.catchUp.backlog.Load().Check()
	}
	return nil
}

// catchUpListener publishes how many of a broker's replicas have yet to rejoin their ISRs.
type catchUpListener struct {
	replicas *insync.Replicas
	backlog  task.Published[insync.Backlog]
}

func newCatchUpListener(e *env) *catchUpListener {
	l := &catchUpListener{replicas: insync.NewReplicas(e.cfg.NodeID)}
	l.backlog.Init(e.RT, new(insync.Backlog))
	return l
}

// MetadataChanged implements quorum.Listener.
func (l *catchUpListener) MetadataChanged(_ *task.T, d *meta.Delta) {
	l.backlog.Store(new(l.replicas.Apply(d)))
}
