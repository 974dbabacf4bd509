package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/raft"
)

// contactFailuresMax bounds the addresses whose last error is kept.
const contactFailuresMax = 16

// contact is how the last requests to other members went. It is only reported, and decides nothing.
type contact struct {
	// leaderUntil is when the leader's last response to a Fetch is a fetch timeout old.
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

// reached notes a response. leads tells that only the leader could have sent it.
func (h *Host) reached(t *task.T, addr string, leads bool) {
	now := t.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.contact.forget(addr)
	if leads {
		h.contact.leaderUntil = now.Add(h.cfg.FetchTimeout)
	}
}

// notReached notes that a request got no usable response.
func (h *Host) notReached(addr string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &h.contact
	c.forget(addr)
	if len(c.failures) == contactFailuresMax {
		c.failures = slices.Delete(c.failures, 0, 1)
	}
	c.failures = append(c.failures, contactFailure{addr, err})
}

// WithoutLeader tells an operator why this node is not in contact with a leader of the quorum: who the
// voters are, and which addresses fail. It returns "" if the node leads, or hears from the leader.
func (h *Host) WithoutLeader(now clock.Instant) string {
	h.mu.Lock()
	inContact := h.leading || h.wanted != nil || now < h.contact.leaderUntil
	voters, failures := h.known, slices.Clone(h.contact.failures)
	h.mu.Unlock()
	if inContact {
		return ""
	}
	parts, relevant := []string{h.describeVoters(voters)}, slices.Clone(h.cfg.Bootstrap)
	for _, v := range voters {
		relevant = append(relevant, h.address(v.Endpoints))
	}
	slices.SortFunc(failures, func(a, b contactFailure) int { return cmp.Compare(a.addr, b.addr) })
	for _, f := range failures {
		if f.addr != "" && (len(voters) == 0 || slices.Contains(relevant, f.addr)) {
			parts = append(parts, fmt.Sprintf("cannot reach %s: %v", f.addr, f.err))
		}
	}
	if why := standing(h.standing.Load()).explain(); why != "" {
		parts = append(parts, why)
	}
	return strings.Join(parts, "; ")
}

func (h *Host) describeVoters(voters []raft.Voter) string {
	if len(voters) == 0 {
		return "no leader was found through controller.quorum.bootstrap.servers=" + strings.Join(h.cfg.Bootstrap, ",")
	}
	var names []string
	for _, v := range voters {
		names = append(names, fmt.Sprintf("%d@%s", v.Key.ID, h.address(v.Endpoints)))
	}
	return fmt.Sprintf("a leader needs %d of the voters %s", len(voters)/2+1, strings.Join(names, ","))
}
