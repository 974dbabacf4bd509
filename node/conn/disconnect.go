package conn

import (
	"errors"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
)

var errDisconnected = errors.New("the broker is closing all client connections")

// CloseAfterReply closes the connection once the current request's reply is written. Only the task that runs
// Serve may call it.
func (c *Conn) CloseAfterReply(why error) { c.closing = why }

// OnClose registers fn to run in the reading task after the connection has closed. Only the task that runs
// Serve may call OnClose.
func (c *Conn) OnClose(fn func(t *task.T)) { c.onClose = append(c.onClose, fn) }

// disconnectOnSignal closes all connections each time that Config.Disconnect is raised.
func (s *server) disconnectOnSignal(t *task.T) {
	for seen := s.cfg.Disconnect.Generation(); s.cfg.Disconnect.Sleep(t, seen, clock.Never) != task.Stopping; { //unchecked: each signal is a command
		seen = s.cfg.Disconnect.Generation()
		s.mu.Lock()
		conns := slices.Clone(s.conns)
		s.mu.Unlock()
		for _, c := range conns {
			c.shut(errDisconnected)
		}
	}
}
