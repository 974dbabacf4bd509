package node

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// registrar keeps this node's controller registered, so that all know its endpoints and the
// features that it serves (KIP-919).
type registrar struct {
	l           *life
	incarnation meta.UUID
	// displaced is the pause before the registration of another process with this node.id is replaced.
	displaced time.Duration
}

func newRegistrar(l *life) *registrar {
	r := &registrar{l: l}
	l.h.Entropy(r.incarnation[:])
	return r
}

var errDisplaced = errors.New("another process has registered with this node.id: give each node a node.id of its own")

// registerMax bounds one attempt.
const registerMax = 5 * time.Second

// run registers whenever the metadata does not show this incarnation. It also starts auto join.
func (r *registrar) run(t *task.T) {
	if len(r.l.cfg.ControllerListeners) == 0 {
		return // a quorum of one without a controller listener is nobody's to find
	}
	if !r.l.quorum.AwaitCloneCheck(t) {
		return
	}
	if r.l.cfg.AutoJoin {
		t.Go("quorum joiner", r.l.quorum.AutoJoin)
	}
	registered := false
	for pause := retryMin; !t.Stopping(); {
		image := r.l.image.Load()
		known := image.Controller(r.l.cfg.NodeID)
		if image.MetadataVersion() == 0 || known != nil && known.IncarnationID == r.incarnation {
			r.l.quorum.WaitPublished(t, image.Offset+1, clock.Never)
			continue
		}
		if registered && known != nil {
			if !r.reclaims(t) {
				continue
			}
			registered = false
		}
		if r.register(t) {
			pause, registered = retryMin, true
			continue
		}
		t.Sleep(t.Now().Add(pause))
		pause = min(2*pause, retryMax)
	}
}

// reclaims waits, longer each time, and reports whether to replace another process's registration. Two
// running processes would otherwise replace each other's without end. The one that is the voter wins.
func (r *registrar) reclaims(t *task.T) bool {
	r.displaced = min(max(2*r.displaced, retryMax), registerMax)
	if !t.Sleep(t.Now().Add(r.displaced)) {
		return false
	}
	known := r.l.image.Load().Controller(r.l.cfg.NodeID)
	if known != nil && known.IncarnationID == r.incarnation {
		return false
	}
	noteRequest(r.l.h.Events, "the registration of this controller", errDisplaced)
	return !r.l.quorum.NamesakeVotes()
}

// register registers once. It reports whether the metadata shows it, or something newer.
func (r *registrar) register(t *task.T) bool {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = r.l.cfg.NodeID, r.incarnation
	for _, a := range r.l.quorum.Endpoints() {
		e := kmsg.NewControllerRegistrationRequestListener()
		e.Name, e.Host, e.Port = a.Name, a.Host, a.Port
		e.SecurityProtocol = int16(r.l.cfg.Protocol(a.Name))
		req.Listeners = append(req.Listeners, e)
	}
	for _, f := range r.l.cfg.Features {
		rf := kmsg.NewControllerRegistrationRequestFeature()
		rf.Name, rf.MinSupportedVersion, rf.MaxSupportedVersion = f.Name, f.Min, f.Max
		req.Features = append(req.Features, rf)
	}
	until := t.Now().Add(registerMax)
	seen := r.l.image.Load().Offset
	resp, _, err := r.l.routes.lifecycle.Propose(t, req, until)
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.ControllerRegistrationResponse).ErrorCode)
	}
	if noteRequest(r.l.h.Events, "ControllerRegistration", err); err != nil {
		return false
	}
	return r.l.quorum.WaitPublished(t, seen+1, until) == task.Woken
}
