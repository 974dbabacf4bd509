package raft

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file converts a static quorum to a dynamic one (kraft.version 0 to 1, KIP-853). Each static voter sends
// its directory ID, endpoints and supported versions to every new leader. The leader keeps these details in
// memory, because level 0 has no record for them. When the level is raised, the leader appends the level and
// the voter set in one batch, so no log has only one of the two. The static and the dynamic voter set contain
// the same nodes, so it is safe for some nodes to use one set while others still use the other.

// onStaticVoter handles UpdateVoter in a static quorum, by keeping the voter's entry in memory.
func (c *Core) onStaticVoter(id uint64, m UpdateVoter, s *step) {
	code := c.leaderOnly(m.Epoch)
	text := ""
	switch {
	case code != 0:
	case m.Voter.Key.Directory == [16]byte{} || len(m.Voter.Endpoints) == 0:
		code = kerr.InvalidRequest.Code
		text = "a voter needs a directory id and endpoints"
	case c.voter(m.Voter.Key) == nil:
		code = kerr.VoterNotFound.Code
		text = fmt.Sprintf("%v is not a voter", m.Voter.Key)
	default:
		other := func(v Voter) bool { return v.Key.ID == m.Voter.Key.ID }
		c.lead.staticVoters = append(slices.DeleteFunc(c.lead.staticVoters, other), m.Voter)
	}
	c.respondText(id, code, text, s)
}

// onRaiseVersion appends a new level of kraft.version together with the voter set.
func (c *Core) onRaiseVersion(id uint64, m RaiseVersion, s *step) {
	ch := c.startChange(id, m.Epoch, VersionRaised, Voter{Key: c.cfg.Self}, 0, s)
	if ch == nil {
		return
	}
	voters, why := c.votersForLevel(m.Version)
	switch {
	case why != "":
		c.respondText(id, kerr.InvalidUpdateVersion.Code, why, s)
	case m.ValidateOnly || m.Version == c.KRaftVersion():
		c.respondCode(id, 0, s)
	default:
		ch.early = true
		c.lead.change = ch
		c.appendChange(voters, s)
		s.out.Change.KRaftVersion = m.Version
	}
}

// votersForLevel returns the voter set to write with a level of kraft.version, or the reason why that level
// cannot be finalized.
func (c *Core) votersForLevel(level int16) (voters []Voter, why string) {
	if level < c.KRaftVersion() {
		return nil, fmt.Sprintf("kraft.version cannot be lowered from %d", c.KRaftVersion())
	}
	for _, v := range c.Voters() {
		if v.Key.Directory == [16]byte{} {
			v, why = c.reportedVoter(v)
			if why != "" {
				return nil, why
			}
		}
		if level < v.MinKRaftVersion || level > v.MaxKRaftVersion {
			return nil, fmt.Sprintf("voter %d supports kraft.version %d to %d", v.Key.ID, v.MinKRaftVersion, v.MaxKRaftVersion)
		}
		voters = append(voters, v)
	}
	return voters, ""
}

// reportedVoter returns the entry that a static voter has reported, or the reason why it is missing or
// unusable.
func (c *Core) reportedVoter(v Voter) (out Voter, why string) {
	for _, reported := range append([]Voter{c.self()}, c.lead.staticVoters...) {
		if v.Key.Matches(reported.Key) {
			out = reported
			break
		}
	}
	r := c.replica(v.Key)
	switch {
	case out.Key.Directory == [16]byte{}:
		return out, fmt.Sprintf("the directory id of voter %d is not known", v.Key.ID)
	case len(out.Endpoints) == 0:
		return out, fmt.Sprintf("the endpoints of voter %d are not known", v.Key.ID)
	case r != nil && r.directory != out.Key.Directory && r.directory != [16]byte{}:
		return out, fmt.Sprintf("voter %d fetches with a different directory id than it reported", v.Key.ID)
	}
	return out, ""
}

// rekeyReplicas moves the leader's replication progress for each static voter to the voter's new key, which
// includes a directory ID. The progress is dropped if the voter fetched with a different directory ID than the
// new voter set lists.
func (c *Core) rekeyReplicas() {
	for i := range c.lead.replicas {
		r := &c.lead.replicas[i]
		named := ReplicaKey{r.key.ID, r.directory}
		if c.voter(r.key) != nil || c.voter(named) == nil {
			continue
		}
		for j, k := range c.lead.fetched {
			if k == r.key {
				c.lead.fetched[j] = named
			}
		}
		r.key = named
	}
	c.lead.replicas = slices.DeleteFunc(c.lead.replicas, func(r replica) bool { return r.key.Directory == [16]byte{} && c.voter(r.key) == nil })
}
