package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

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
	failures    []contactFailure // oldest first
}

type contactFailure struct {
	addr string
	err  error
}

func (c *contact) forget(addr string) {
	c.failures = slices.DeleteFunc(c.failures, func(f contactFailure) bool { return f.addr == addr })
}

// reached records a response from addr. The leads argument is true if only the leader could have sent it.
func (w *view) reached(t *task.T, addr string, leads bool) {
	now := t.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.contact.forget(addr)
	if leads {
		w.contact.leaderUntil = now.Add(w.fetchTimeout)
	}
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
