package node

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/failure/watchdog"
	"seedlog/node/internal/rpc/logreport"
	"seedlog/node/meta"
)

func (l *life) partialFailureTimeout() time.Duration {
	return time.Duration(l.cfg.PartialFailureTimeoutMs) * time.Millisecond
}

// newWatchdog returns nil if partial failures are not to be detected.
func (l *life) newWatchdog() *watchdog.Watchdog {
	if l.partialFailureTimeout() == 0 {
		return nil
	}
	l.withdrew.Init(l.h.RT, "node.withdrew")
	l.impaired.Init(l.h.RT, "node.impaired")
	return watchdog.New(l.h.RT, watchdog.Env{
		Self: l.cfg.NodeID, Listener: l.cfg.InterBrokerListener,
		Timeout: l.partialFailureTimeout(), SessionTimeout: time.Duration(l.cfg.BrokerSessionTimeoutMs) * time.Millisecond,
		HeartbeatInterval: time.Duration(l.cfg.BrokerHeartbeatMs) * time.Millisecond,
		Image:             l.image.Load, Dial: l.peer, DiskCalls: &l.diskCalls, Events: l.h.Events, Changed: l.statusChanged,
	})
}

// watchImpairments starts detecting partial failures.
func (l *life) watchImpairments() {
	if l.watchdog != nil {
		l.serving.Go("watchdog", l.watchdog.Run)
		l.serving.Go("stalled heartbeats", l.heartbeatWhileStalled)
	}
}

func (l *life) statusChanged(before, after watchdog.Status) {
	l.broker.due.Raise()
	l.impaired.Raise()
	if after.Withdrawn && !before.Withdrawn {
		l.withdrew.Raise() // waiting requests would otherwise end only when their clients time out
	}
}

// heartbeatWhileStalled sends heartbeats to every other controller while a disk hangs. A node learns of a new
// active controller only after writing to its metadata directory, so the usual heartbeats may go to an old one.
func (l *life) heartbeatWhileStalled(t *task.T) {
	for {
		seen, next := l.impaired.Generation(), clock.Never
		if l.watchdog.Status().DiskStalled {
			next = t.Now().Add(min(l.partialFailureTimeout()/5, time.Duration(l.cfg.BrokerHeartbeatMs)*time.Millisecond))
			for c := range l.image.Load().Controllers() {
				if c.ControllerID != l.cfg.NodeID && !t.Stopping() && l.heartbeatTo(t, c) {
					break
				}
			}
		}
		if l.impaired.Wait(t, seen, next) == task.Stopping || t.Stopping() {
			return
		}
	}
}

// heartbeatTo reports whether a controller has accepted a heartbeat.
func (l *life) heartbeatTo(t *task.T, c *meta.RegisterControllerRecord) bool {
	for _, e := range c.Endpoints {
		if len(l.cfg.ControllerListeners) == 0 || e.Name != l.cfg.ControllerListeners[0] {
			continue
		}
		req, client := l.broker.heartbeat(), l.client("stalled heartbeats", l.authn.ToControllers())
		logreport.Attach(req, nil)
		resp, err := client.Do(t, e.Addr(), req, t.Now().Add(l.partialFailureTimeout()/5))
		client.Close()
		return err == nil && resp.(*kmsg.BrokerHeartbeatResponse).ErrorCode == 0
	}
	return false
}
