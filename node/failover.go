package node

import (
	"time"

	"seedlog/node/internal/failure/failover"
)

// watchBrokers tells the controller of brokers whose process has died.
func (l *life) watchBrokers() {
	if l.control == nil || !l.cfg.FastFailover {
		return
	}
	d := failover.New(l.h.RT, failover.Env{
		Net: l.h.Net, Self: l.cfg.NodeID, Listener: l.cfg.InterBrokerListener,
		SessionTimeout: time.Duration(l.cfg.BrokerSessionTimeoutMs) * time.Millisecond,
		Report:         l.control.BrokerRefused,
	})
	l.quorum.Subscribe(d)
	l.controlled.Go("failure detector", d.Run)
}
