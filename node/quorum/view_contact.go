package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/peer"
	"seedlog/node/raft"
)

// contactFailuresMax bounds the addresses whose last error is kept.
const contactFailuresMax = 16

// contact holds the outcomes of the latest requests to other members.
type contact struct {
	// leaderUntil is the time of the leader's last Fetch response plus the fetch timeout.
	leaderUntil clock.Instant
	// ledAt is when this node sent the last Fetch that a leader has answered, if wasLed is set. The response's own time
	// would hide a pause of this process during the request.
	ledAt  clock.Instant
	wasLed bool
	// leaderSeenAt is when this node last knew of a working leader, which may have been itself. It begins as the time of the start.
	leaderSeenAt clock.Instant
	// ledFrom is the first ledAt in the leader epoch ledEpoch, or after an outage. longest is the most time between the two since that
	// outage. It is math.MaxInt64 if this node has seen none.
	ledFrom  clock.Instant
	ledEpoch int32
	longest  time.Duration
	failures []contactFailure // oldest first
}

type contactFailure struct {
	addr string
	err  error
}

// newContact returns the state of a node that starts now. A start is no sign of an outage, because it is usually part of a rolling restart.
func newContact(now clock.Instant) contact { return contact{leaderSeenAt: now, longest: math.MaxInt64} }

// noteLed records that the leader of an epoch has answered a Fetch that was sent at the given time.
func (c *contact) noteLed(sent clock.Instant, epoch int32, outageTime time.Duration) {
	outage := sent.Sub(c.leaderSeenAt) > outageTime
	if outage {
		c.longest = 0
	}
	if outage || epoch != c.ledEpoch {
		c.ledFrom = sent
		c.ledEpoch = epoch
	}
	c.longest = max(c.longest, sent.Sub(c.ledFrom))
	c.ledAt = sent
	c.leaderSeenAt = max(c.leaderSeenAt, sent)
	c.wasLed = true
}

func (c *contact) forget(addr string) {
	c.failures = slices.DeleteFunc(c.failures, func(f contactFailure) bool { return f.addr == addr })
}

// reached records the response to a request that was sent to addr at the given time. The leads argument is true if only
// the leader could have sent that response.
func (w *view) reached(t *task.T, addr string, sent clock.Instant, leads bool) {
	now := t.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.contact.forget(addr)
	if leads {
		w.contact.leaderUntil = now.Add(w.fetchTimeout)
		w.contact.noteLed(sent, w.leader.Epoch, w.outageTime)
	}
}

// followedFor implements Host.FollowedFor.
func (w *view) followedFor(now clock.Instant) (longest time.Duration, inOutage bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.contact.longest, !w.contact.wasLed || now.Sub(w.contact.ledAt) > w.outageTime
}

// notReached records that a request to addr got no usable response.
func (w *view) notReached(addr string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := &w.contact
	c.forget(addr)
	if len(c.failures) == contactFailuresMax {
		c.failures = slices.Delete(c.failures, 0, 1)
	}
	c.failures = append(c.failures, contactFailure{addr, err})
}

// explainNoLeader tells an operator why this node has no contact with a leader, or returns "" if it has. It
// implements Host.WithoutLeader.
func (w *view) explainNoLeader(now clock.Instant) string {
	w.mu.Lock()
	inContact := w.leading || w.downloading.Load() || now < w.contact.leaderUntil
	voters := w.voterSet
	failures := slices.Clone(w.contact.failures)
	w.mu.Unlock()
	if inContact {
		return ""
	}
	parts := []string{w.describeVoters(voters)}
	relevant := slices.Clone(w.bootstrap)
	for _, v := range voters {
		relevant = append(relevant, w.self.address(v.Endpoints))
	}
	slices.SortFunc(failures, func(a, b contactFailure) int { return cmp.Compare(a.addr, b.addr) })
	misrouted := false
	refusal := ""
	for _, f := range failures {
		if f.addr != "" && (len(voters) == 0 || slices.Contains(relevant, f.addr)) {
			parts = append(parts, fmt.Sprintf("cannot reach %s: %v", f.addr, f.err))
			misrouted = misrouted || errors.Is(f.err, net.ErrDNS) || errors.Is(f.err, peer.ErrWrongNode)
			refusal = cmp.Or(refusal, refusalRemedy(f.err))
		}
	}

	// After a refusal or a wrong address, the other voters may be intact, so nothing may suggest a recovery.
	if refusal != "" {
		parts = append(parts, refusal)
	} else if why := logStatus(w.logStatus.Load()).explain(); why != "" && !misrouted {
		parts = append(parts, why)
	}
	return strings.Join(parts, "; ")
}

// refusalRemedy says what to do about an error that means that a running controller does not accept this node. For other errors it returns "".
func refusalRemedy(err error) string {
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return "Grant CLUSTER_ACTION to this node's principal, which the controller logs in authorization-denied. " +
			"See docs/secured-cluster.md#a-broker-with-a-principal-of-its-own."
	case errors.Is(err, kerr.InconsistentClusterID):
		return "Check controller.quorum.bootstrap.servers, and that this node was formatted with the ID that seedlog cluster info shows."
	case errors.Is(err, peer.ErrAuthentication), errors.Is(err, net.ErrHandshake):
		return "Check the certificates and the login that this node and the controller use on the controller listener."
	}
	return ""
}

func (w *view) describeVoters(voters []raft.Voter) string {
	if len(voters) == 0 {
		return "no leader was found through controller.quorum.bootstrap.servers=" + strings.Join(w.bootstrap, ",")
	}
	var names []string
	for _, v := range voters {
		names = append(names, fmt.Sprintf("%d@%s", v.Key.ID, w.self.address(v.Endpoints)))
	}
	return fmt.Sprintf("a leader needs %d of the voters %s", len(voters)/2+1, strings.Join(names, ","))
}

func (w *view) setLogStatus(s logStatus) { w.logStatus.Store(int64(s)) }

// setDownloading records whether a snapshot download is running, which counts as contact with the leader.
func (w *view) setDownloading(active bool) {
	if active {
		w.downloading.Store(true)
	} else {
		w.downloading.Store(false)
	}
}
