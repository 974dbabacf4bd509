package node

import (
	"seedlog/node/internal/rpc/peerpool"
	"seedlog/node/internal/share/deadletter"
	"seedlog/node/internal/share/sharefetch"
)

// ShareStats describes the delivery of records to share groups on a broker.
type ShareStats = sharefetch.Stats

// RecordsAcquired is the fact, for the simulator, that a leader has locked offsets for a member of a share group.
type RecordsAcquired = sharefetch.RecordsAcquired

func (l *life) newShareFetches() *sharefetch.Manager {
	l.deadLetterPeers = peerpool.New(peerpool.Env{RT: l.h.RT, Config: l.settings.Load, Image: l.image.Load, Dial: l.peer}, "dead letters")
	writer := deadletter.New(deadletter.Env{
		RT: l.h.RT, Config: l.settings.Load, Image: l.image.Load, Replicas: l.replicas, Peers: l.deadLetterPeers, Propose: l.routes.forwarding.Propose,
	})
	return sharefetch.New(sharefetch.Env{
		RT: l.h.RT, Tasks: l.brokering, Events: l.h.Events, Config: l.settings.Load, Image: l.image.Load,
		Store: l.shareState, WriteDeadLetters: writer.Write,
	})
}
