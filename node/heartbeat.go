package node

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/controller/logreport"
	"seedlog/node/meta"
	"seedlog/node/tagged"
)

var errNotRegistered = errors.New("the controller no longer has this broker's registration")

// heartbeat sends one heartbeat, and returns the pause before the next.
func (b *brokerLifecycle) heartbeat(t *task.T) (pause time.Duration, err error) {
	sent := t.Now()
	if b.isOutOfTouch(sent) {
		b.waitAgain(sent)
	}
	req := b.heartbeatRequest()
	reports, more := b.logReports(task.Knob(b.env.RT, "log-reports", 1, logreport.MaxPerHeartbeat))
	logreport.Attach(req, reports)
	resp, offset, err := b.router.Propose(t, req, t.Now().Add(b.requestTimeout()))
	if err != nil {
		return 0, err
	}
	r := resp.(*kmsg.BrokerHeartbeatResponse)
	switch err := kerr.ErrorForCode(r.ErrorCode); err {
	case nil:
	case kerr.StaleBrokerEpoch, kerr.BrokerIDNotRegistered:
		return 0, errNotRegistered
	default:
		return 0, err
	}
	b.mu.Lock()
	b.lastResponse = t.Now()
	b.offlineDirs = req.OfflineLogDirs
	shuttingDown := b.shuttingDown
	b.mu.Unlock()
	// The request may have waited for a controller, and that time counts too, so this check must precede the change of inTouchAt.
	// A wait that has already begun starts over, because the leaders can return only now.
	if b.isOutOfTouch(t.Now()) {
		b.waitAgain(t.Now())
	}
	if !r.IsFenced {
		b.inTouchAt = sent // the response's own time would hide a pause of this process during the request
	}
	b.watchdog.ControllerAnswered()
	pause = b.env.cfg.HeartbeatInterval()
	switch {
	case req.WantShutdown && r.ShouldShutdown:
		b.mayShutDown.Set()
	case shuttingDown:
		pause = min(pause, shutdownInterval)
	case !r.IsFenced && !b.unfenced.IsSet():
		if !b.awaitUnfenced(t, offset) {
			pause = min(pause, urgentInterval)
		}
	case r.IsFenced && !req.WantFence && !b.watchdog.Status().DiskStalled, more:
		pause = min(pause, urgentInterval)
	}
	if tagged.AwaitsLastLeaders.In(&req.UnknownTags) { // the elections wait for the first heartbeat without the flag
		pause = min(pause, b.lastLeaderWait())
	}
	return pause, nil
}

// awaitUnfenced waits until the local metadata shows this broker as unfenced and has reached the given offset.
// The metadata then includes the leader elections that the unfencing caused. The broker must not accept
// clients before that. awaitUnfenced returns false on a timeout or shutdown.
func (b *brokerLifecycle) awaitUnfenced(t *task.T, offset int64) bool {
	until := t.Now().Add(b.requestTimeout())
	for {
		image := b.env.image.Load()
		own := image.Broker(b.env.cfg.NodeID)
		if own != nil && own.Epoch == b.epoch.Load() && !own.Fenced && image.Offset >= offset {
			b.waitEnds.Store(int64(t.Now().Add(b.lastLeaderWait())))
			b.unfenced.Set()
			b.env.state.changed.Raise()
			return true
		}
		if b.quorum.WaitPublished(t, image.Offset+1, until) != task.Woken {
			return false
		}
	}
}

func (b *brokerLifecycle) heartbeatRequest() *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version = 1
	req.BrokerID, req.BrokerEpoch = b.env.cfg.NodeID, b.epoch.Load()
	req.CurrentMetadataOffset = b.env.image.Load().Offset
	b.mu.Lock()
	req.WantFence = !b.ready
	req.WantShutdown = b.shuttingDown
	b.mu.Unlock()

	// The report must be at least as new as the offset, by which the controller tells whether the report is outdated.
	report := b.handOver()
	report.Attach(req)
	req.WantShutdown = req.WantShutdown && !report.Draining

	if b.lastLeaderWait() > 0 {
		tagged.AwaitsLastLeaders.Set(&req.UnknownTags)
	}
	for _, d := range b.dirs {
		if d.failedSinceStart() {
			req.OfflineLogDirs = append(req.OfflineLogDirs, d.id)
		}
	}
	b.reportCordons(req)
	b.objects.reportUse(req, b.env.image.Load())
	b.watchdog.Status().Attach(&req.UnknownTags)
	b.unfit().Attach(req)
	return req
}

// reportCordons adds the cordoned directories to a heartbeat (KIP-1066). An empty list is sent only to clear
// the cordons in the broker's registration. Nothing is added until the broker is ready, because it may not
// have read its dynamic settings yet.
func (b *brokerLifecycle) reportCordons(req *kmsg.BrokerHeartbeatRequest) {
	image := b.env.image.Load()
	settings := b.env.settings.Load()
	own := image.Broker(req.BrokerID)
	if req.WantFence || own == nil || image.MetadataVersion() < meta.MetadataVersion43IV0 {
		return
	}
	cordoned := []meta.UUID{}
	for _, d := range b.dirs {
		if d.data && !d.lost && settings.Cordoned(d.Path()) {
			cordoned = append(cordoned, d.id)
		}
	}
	if len(cordoned)+len(own.CordonedLogDirs) > 0 {
		req.Version = 2
		req.CordonedLogDirs = cordoned
	}
}
