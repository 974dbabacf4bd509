package raft

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// change is the voter change in progress (KIP-853). There is at most one. Its stages are:
//
//  1. The leader sends ApiVersions to the new voter, and checks that it has caught up.
//  2. The leader waits until a majority of the new voter set has fetched.
//  3. The host appends the set (Effects.Change) and passes VotersChanged.
//  4. The set is committed.
//
// AddVoter starts at stage 1, RemoveVoter at stage 2, and UpdateVoter and RaiseVersion at stage 3.
type change struct {
	id    uint64 // the ID of the Request
	kind  NoteKind
	voter Voter
	until clock.Instant // when the request times out
	early bool          // respond after the append, without waiting for the commit
	// seq is the sequence number of the ApiVersions request in flight, or 0.
	seq uint64
	// proposed is the voter set after an addition or a removal. alive lists its voters that have fetched since it
	// was proposed.
	proposed []Voter
	alive    []int32
	// submitted is true once Effects.Change has asked the Core's caller to append the new voter set to the log.
	// offset is where the set was appended, or -1 until then.
	submitted bool
	offset    int64
	// responded is true once the response has been sent. This change still blocks other voter changes until it is
	// committed.
	responded bool
}

// checkCanChange returns the error for a voter change that cannot start now, or 0. level is the lowest
// kraft.version that the change needs.
func (c *Core) checkCanChange(level int16) (code int16, text string) {
	// The majorities of two voter sets are sure to overlap only if the sets differ by one voter. So a change waits
	// until the previous one is committed. It also waits for a commit in this epoch, which rules out that an earlier
	// leader's uncommitted change, unknown to this leader, still takes effect. The package comment has the overview of
	// commits.
	switch {
	case c.lead.change != nil:
		return kerr.RequestTimedOut.Code, "another voter change is in progress"
	case !c.committedInEpoch():
		return kerr.RequestTimedOut.Code, "the leader has not committed anything in its epoch"
	case c.KRaftVersion() < level:
		return kerr.UnsupportedVersion.Code, fmt.Sprintf("kraft.version is %d, so the quorum is static: upgrade kraft.version first", c.KRaftVersion())
	case c.lastSet().Offset >= c.highWatermark:
		return kerr.RequestTimedOut.Code, fmt.Sprintf("the voters at offset %d are not committed", c.lastSet().Offset)
	}
	return 0, ""
}

// startChange runs the checks common to all changes, and returns the new change. If a check fails, it responds
// to the request and returns nil. Every change but RaiseVersion needs a dynamic quorum.
func (c *Core) startChange(id uint64, epoch int32, kind NoteKind, v Voter, timeout time.Duration, s *step) *change {
	code := c.leaderOnly(epoch)
	text := ""
	level := int16(1)
	if kind == VersionRaised {
		level = 0
	}
	if code == 0 {
		code, text = c.checkCanChange(level)
	}
	if code != 0 {
		c.respondText(id, code, text, s)
		return nil
	}
	if timeout <= 0 || timeout > time.Hour { //fixed: only caps the timeout of a request
		timeout = c.cfg.RequestTimeout
	}
	return &change{id: id, kind: kind, voter: v, until: s.now.Add(timeout), offset: -1}
}

func (c *Core) respondText(id uint64, code int16, text string, s *step) {
	r := c.reply(code)
	r.Text = text
	c.respond(id, r, s)
}

// onAddVoter validates an AddVoter request and sends ApiVersions to the new voter. The change continues in
// onJoinerResponse when that voter responds.
func (c *Core) onAddVoter(id uint64, m AddVoter, s *step) {
	k := m.Voter.Key
	if k.ID < 0 || k.Directory == [16]byte{} || len(m.Voter.Endpoints) == 0 {
		c.respondText(id, kerr.InvalidRequest.Code, "a voter needs a node id, a directory id and endpoints", s)
		return
	}
	ch := c.startChange(id, -1, VoterAdded, m.Voter, m.Timeout, s)
	if ch == nil {
		return
	}
	for _, v := range c.Voters() {
		if v.Key.ID == k.ID {
			c.respondText(id, kerr.DuplicateVoter.Code, fmt.Sprintf("node %d is already a voter", k.ID), s)
			return
		}
	}
	c.seq++
	ch.seq = c.seq
	ch.early = m.AckWhenAppended
	c.lead.change = ch
	s.out.Sends = append(s.out.Sends, Send{Seq: ch.seq, To: k, Endpoints: m.Voter.Endpoints, Body: ApiVersions{}})
}

// onJoinerResponse handles the new voter's ApiVersions response. It proposes the new set if that voter
// supports the finalized kraft.version and has caught up.
func (c *Core) onJoinerResponse(r Reply, s *step) {
	ch := c.lead.change
	ch.seq = 0
	level := c.KRaftVersion()
	switch {
	case r.Code != 0:
		c.finishChange(kerr.RequestTimedOut.Code, fmt.Sprintf("node %d answered with error %d", ch.voter.Key.ID, r.Code), s)
	case r.MinKRaftVersion > level || r.MaxKRaftVersion < level:
		c.finishChange(kerr.InvalidRequest.Code, fmt.Sprintf("node %d supports kraft.version %d to %d, and %d is finalized",
			ch.voter.Key.ID, r.MinKRaftVersion, r.MaxKRaftVersion, level), s)
	case !c.caughtUp(ch.voter.Key, s):
		c.finishChange(kerr.RequestTimedOut.Code, fmt.Sprintf("node %d has not caught up with the log", ch.voter.Key.ID), s)
	default:
		ch.voter.MinKRaftVersion, ch.voter.MaxKRaftVersion = r.MinKRaftVersion, r.MaxKRaftVersion
		c.proposeVoters(c.withVoter(ch.voter), s)
	}
}

func (c *Core) onJoinerNoResponse(s *step) {
	c.finishChange(kerr.RequestTimedOut.Code, fmt.Sprintf("node %d does not answer", c.lead.change.voter.Key.ID), s)
}

// caughtUp reports whether a replica had the whole log within the last fetch timeout. Only such a replica may
// become a voter, because a voter that is far behind could hold back the high watermark.
func (c *Core) caughtUp(k ReplicaKey, s *step) bool {
	r := c.replica(k)
	return r != nil && r.caughtUp != clock.Never && s.now.Sub(r.caughtUp) <= c.cfg.FetchTimeout
}

// onRemoveVoter handles a RemoveVoter request, which may name the leader itself.
func (c *Core) onRemoveVoter(id uint64, m RemoveVoter, s *step) {
	ch := c.startChange(id, -1, VoterRemoved, Voter{Key: m.Voter}, m.Timeout, s)
	if ch == nil {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(c.Voters()), func(v Voter) bool { return v.Key == m.Voter })
	switch {
	case len(voters) == len(c.Voters()):
		c.respondText(id, kerr.VoterNotFound.Code, fmt.Sprintf("%v is not a voter", m.Voter), s)
	case len(voters) == 0:
		c.respondText(id, kerr.InvalidRequest.Code, "the last voter cannot be removed", s)
	default:
		c.lead.change = ch
		c.proposeVoters(voters, s)
	}
}

// onUpdateVoter records a voter's endpoints and its supported range of kraft.version.
func (c *Core) onUpdateVoter(id uint64, m UpdateVoter, s *step) {
	if c.role == Leader && c.KRaftVersion() < 1 {
		c.onStaticVoter(id, m, s)
		return
	}
	ch := c.startChange(id, m.Epoch, VoterUpdated, m.Voter, 0, s)
	if ch == nil {
		return
	}
	level := c.KRaftVersion()
	at := slices.IndexFunc(c.Voters(), func(v Voter) bool { return v.Key == m.Voter.Key })
	switch {
	case len(m.Voter.Endpoints) == 0:
		c.respondText(id, kerr.InvalidRequest.Code, "a voter needs at least one endpoint", s)
	case at < 0:
		c.respondText(id, kerr.VoterNotFound.Code, fmt.Sprintf("%v is not a voter", m.Voter.Key), s)
	case m.Voter.MinKRaftVersion > level || m.Voter.MaxKRaftVersion < level:
		c.respondText(id, kerr.InvalidRequest.Code, fmt.Sprintf("the voter does not support the finalized kraft.version %d", level), s)
	case c.Voters()[at].equal(m.Voter):
		c.respondCode(id, 0, s)
	default:
		c.lead.change = ch
		c.appendChange(c.withVoter(m.Voter), s)
	}
}

// withVoter returns a copy of the voter set that includes v. If the set has a voter with the same ID, v
// replaces that voter.
func (c *Core) withVoter(v Voter) []Voter {
	voters := slices.Clone(c.Voters())
	for i := range voters {
		if voters[i].Key.ID == v.Key.ID {
			voters[i] = v
			return voters
		}
	}
	voters = append(voters, v)
	slices.SortFunc(voters, func(a, b Voter) int { return int(a.Key.ID - b.Key.ID) })
	return voters
}

func (c *Core) appendChange(voters []Voter, s *step) {
	c.lead.change.submitted = true
	s.out.Change = &Change{Epoch: c.state.Epoch, Voters: voters, KRaftVersion: -1}
}

// changeAppended records that the new voter set is in the log. In Raft, a voter set takes effect as soon as it
// is appended, before it is committed.
func (c *Core) changeAppended(offset int64, s *step) {
	ch := c.lead.change
	ch.offset = offset
	c.note(ch.kind, ch.voter.Key, offset, s)
	if ch.early {
		c.respondToChange(ch, 0, "", s)
	}
}

// changeCommitted completes the current change if its voter set is committed.
func (c *Core) changeCommitted(s *step) {
	if ch := c.lead.change; ch != nil && ch.offset >= 0 && ch.offset < c.highWatermark {
		c.finishChange(0, "", s)
	}
}

// expireChange responds with an error if the current change has timed out. A change that is already in the log
// may still be committed, so it keeps blocking the next one.
func (c *Core) expireChange(s *step) {
	ch := c.lead.change
	if ch == nil || ch.until > s.now {
		return
	}
	switch {
	case ch.submitted:
		c.respondToChange(ch, kerr.RequestTimedOut.Code, "the change is not committed yet", s)
		ch.until = clock.Never
	case ch.proposed != nil:
		c.finishChange(kerr.InvalidRequest.Code, ch.noMajority(), s)
	default:
		c.finishChange(kerr.RequestTimedOut.Code, "the new voter did not respond in time", s)
	}
}

func (c *Core) finishChange(code int16, text string, s *step) {
	c.respondToChange(c.lead.change, code, text, s)
	c.lead.change = nil
}

// abandonChange responds to a pending change when the leadership ends. The next leader may still commit a
// change that is in the log, so that case gets REQUEST_TIMED_OUT, which means an unknown outcome.
func (c *Core) abandonChange(ch *change, code int16, s *step) {
	if ch.submitted {
		c.respondToChange(ch, kerr.RequestTimedOut.Code, "the leadership ended before the change was committed", s)
		return
	}
	c.respondToChange(ch, code, "", s)
}

// respondToChange sends the response to a change, unless it has already been sent.
func (c *Core) respondToChange(ch *change, code int16, text string, s *step) {
	if !ch.responded {
		ch.responded = true
		c.respondText(ch.id, code, text, s)
	}
}
