package raft

// A new voter set takes effect as soon as it is in the log. If it has no live majority, the change is never
// committed, and no leader can be elected to undo it. A leader therefore adds or removes a voter only after a
// majority of the resulting set has fetched since the change was requested.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// proposeVoters starts waiting for fetches from a majority of the proposed voter set.
func (c *Core) proposeVoters(voters []Voter, s *step) {
	ch := c.lead.change
	ch.proposed = voters
	for _, v := range voters {
		c.unpark(v.Key, s) // answer the voter's waiting Fetch now, so that the voter shows it is alive by fetching again
	}
	c.confirmVoter(c.cfg.Self, s)
}

// confirmVoter counts replica k as alive, and appends the proposed voter set once a majority of that set is
// alive.
func (c *Core) confirmVoter(k ReplicaKey, s *step) {
	ch := c.lead.change
	if ch == nil || ch.proposed == nil || ch.submitted {
		return
	}

	// Only the proposed voters can commit the change, so a voter that is being removed does not count. Exactly half of
	// them is no majority.
	if isIn(ch.proposed, k) && !slices.Contains(ch.alive, k.ID) {
		ch.alive = append(ch.alive, k.ID)
	}
	if len(ch.alive) > len(ch.proposed)/2 {
		c.appendChange(ch.proposed, s)
	}
}

// noMajority returns the error message for a proposed voter set without a live majority.
func (ch *change) noMajority() string {
	var all, silent []string
	for _, v := range ch.proposed {
		id := strconv.Itoa(int(v.Key.ID))
		all = append(all, id)
		if !slices.Contains(ch.alive, v.Key.ID) {
			silent = append(silent, id)
		}
	}
	return fmt.Sprintf(
		"the change would leave the quorum without a live majority: the voters would be %s, and the leader got no fetch from %s; start or remove the voters that are down first",
		strings.Join(all, ","), strings.Join(silent, ","))
}
