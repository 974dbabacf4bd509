package raft

// This file is the follower's side of replication. The package comment has the overview.

import (
	"seedlog/clock"
)

// fetchState tracks the Fetch requests with which a node replicates the log or discovers the leader.
type fetchState struct {
	seq uint64 // the sequence number of the Fetch in flight, or 0
	// due is when to send the next Fetch, or when the Fetch in flight times out.
	due      clock.Instant
	failures int
	// heard is true if the current leader has responded, and has not resigned or refused a connection since.
	heard bool
	// resigned is true once the current leader has sent EndQuorumEpoch.
	resigned bool
	// appending is true from an Append or Truncate effect until the host passes Synced.
	appending bool
	// leaderHW is the high watermark in the leader's last response.
	leaderHW   int64
	installing *SnapshotID
}

// fetches reports whether the current role sends Fetch requests, either to its leader or to discover one.
func (c *Core) fetches() bool {
	switch c.role {
	case Follower:
		return true
	case Unattached, Resigned:
		return !c.stopping
	}
	return false
}

func (c *Core) fetchDeadline() clock.Instant {
	// A Fetch acknowledges the whole log, so none is sent until the host has synced what it is appending.
	if !c.fetches() || c.fetch.appending || c.fetch.installing != nil {
		return clock.Never
	}
	return c.fetch.due
}

// sendDueFetch sends the next Fetch if it is due. If a Fetch is still in flight at that time, it has timed
// out, and sendDueFetch schedules a retry instead.
func (c *Core) sendDueFetch(s *step) {
	if c.fetchDeadline() > s.now {
		return
	}
	if c.fetch.seq != 0 {
		c.fetchFailed(s)
		return
	}

	end, epoch := c.cfg.Log.End()
	c.seq++
	m := Fetch{Epoch: c.state.Epoch, Replica: c.cfg.Self, Offset: end, LastEpoch: epoch, HighWatermark: c.highWatermark}
	m.CatchingUp = c.catchingUp && (c.role != Follower || c.state.Voted.ID != c.state.LeaderID)
	send := Send{Seq: c.seq, To: NoReplica()}
	if c.role == Follower {
		m.MaxWait = c.cfg.FetchMaxWait
		send.To = c.leaderKey()
		send.Endpoints = c.leaderEndpoints
	}

	send.Body = m
	c.fetch.seq = c.seq
	c.fetch.due = s.now.Add(c.cfg.RequestTimeout + m.MaxWait)
	s.out.Fetch = &send
}

// fetchFailed schedules the next Fetch after a back-off.
func (c *Core) fetchFailed(s *step) {
	c.fetch.due = s.now.Add(c.backoff(c.fetch.failures))
	c.fetch.seq = 0
	c.fetch.failures++
}

// onResponseArriving restarts the timeouts, so that they measure silence. A batch that needs longer than they allow
// could otherwise never cross a slow link, and a download would lose all its earlier chunks.
func (c *Core) onResponseArriving(seq uint64, s *step) {
	awaited := seq == c.fetch.seq && (seq != 0 || c.fetch.installing != nil)
	if c.failed || !awaited {
		return
	}
	c.fetch.due = max(c.fetch.due, s.now.Add(c.cfg.RequestTimeout))

	// The last response of a leader that has resigned must not delay the election of its successor.
	if c.role == Follower && !c.fetch.resigned {
		c.roleDeadline = s.now.Add(c.cfg.FetchTimeout)
	}
}

// onFetchResponse handles a Fetch response. It first takes note of the epoch and leader that the response
// names, and uses the rest only if the response came from the current leader.
func (c *Core) onFetchResponse(r Reply, s *step) {
	c.fetch.seq = 0
	moved := c.observe(r.Epoch, r.LeaderID, r.Endpoints, s)
	fromLeader := r.Epoch == c.state.Epoch && r.LeaderID == c.state.LeaderID
	switch {
	case c.role == Follower && r.Code == 0 && fromLeader:
		c.replicate(r, s)
	case !moved:
		// The node runs, but knows no other leader yet. Nobody tells an observer of the next one, so a growing pause
		// would delay the news by as long as the election took.
		c.fetch.due = s.now.Add(c.cfg.RetryBackoff)
	}
}

// replicate handles a successful Fetch response from the leader. It checks for divergence first, because the
// leader's high watermark does not apply to a log that has diverged.
func (c *Core) replicate(r Reply, s *step) {
	c.heardLeader(s)
	c.fetch.failures = 0
	switch {
	case r.Diverging != nil:
		c.truncate(*r.Diverging, s)
	case r.Snapshot != nil:
		c.install(*r.Snapshot, s)
	case r.Records:
		c.fetch.leaderHW = r.HighWatermark
		c.fetch.appending = true
		s.out.Append = true
	default:
		c.fetch.leaderHW = r.HighWatermark
		c.commitFetched(s)
	}
}

// heardLeader restarts the fetch timeout. A response that EndQuorumEpoch has overtaken does not count, because it would delay the
// election of the successor.
func (c *Core) heardLeader(s *step) {
	if !c.fetch.resigned {
		c.roleDeadline = s.now.Add(c.cfg.FetchTimeout)
		c.fetch.heard = true
	}
}

// commitFetched raises the high watermark to the leader's, up to the log's end, and schedules the next Fetch.
func (c *Core) commitFetched(s *step) {
	end, _ := c.cfg.Log.End()
	if hw := min(c.fetch.leaderHW, end); hw > c.highWatermark {
		c.highWatermark = hw
		s.out.HighWatermark = hw
		c.forgetOldSets()
	}

	// The node's vote counts fully only once its log reaches both the leader's high watermark and what the node knew to
	// be committed before it lost records. With a shorter log, it could help to elect a candidate that lacks
	// committed metadata.
	if c.fetch.leaderHW > 0 && end >= max(c.fetch.leaderHW, c.cfg.Required.EndOffset) {
		c.endCatchUp(s)
	}
	c.fetch.due = s.now
}

// truncate removes the records that the leader does not have: those in epochs after diverging.Epoch, and those
// at or above diverging.EndOffset.
func (c *Core) truncate(diverging EpochEnd, s *step) {
	at := c.cfg.Log.Start()
	if own, ok := c.cfg.Log.EpochEnd(diverging.Epoch); ok {
		// The logs can agree only up to the lower of the two ends. Above this log's own end of the epoch are later
		// epochs that the leader lacks, and above the leader's end are records of the epoch that it never got.
		at = min(own.EndOffset, diverging.EndOffset)
	}

	if end, _ := c.cfg.Log.End(); at < max(c.highWatermark, c.cfg.Committed) || at >= end {
		c.note(TruncationRefused, c.leaderKey(), at, s)
		c.fetchFailed(s)
		return
	}

	// A voter set counts only while it is in the log. Otherwise this node would count majorities among the wrong
	// voters.
	c.truncateVoters(at, s)
	c.fetch.leaderHW = -1
	c.fetch.appending = true
	s.out.Truncate = &at
	c.note(Diverged, c.leaderKey(), at, s)
}

// install starts to download the leader's snapshot, because the leader's log no longer reaches back to this
// log's end.
func (c *Core) install(id SnapshotID, s *step) {
	// A snapshot replaces the whole log. One that ends below what this node knows to be committed comes from a leader
	// that has lost metadata, and installing it would lose that metadata here too.
	if id.EndOffset <= 0 || id.Epoch < 0 || id.EndOffset < max(c.highWatermark, c.cfg.Committed) {
		c.note(TruncationRefused, c.leaderKey(), id.EndOffset, s)
		c.fetchFailed(s)
		return
	}
	c.fetch.installing = &id
	s.out.Install = &Install{To: c.leaderKey(), Endpoints: c.leaderEndpoints, Epoch: c.state.Epoch, ID: id}
}

// onSnapshotPart restarts the fetch timeout, since a FetchSnapshot response shows that the leader is alive.
func (c *Core) onSnapshotPart(e SnapshotPart, s *step) {
	if c.fetch.installing == nil || c.observe(e.Reply.Epoch, e.Reply.LeaderID, e.Reply.Endpoints, s) {
		return
	}
	if e.Reply.Code == 0 && e.Reply.Epoch == c.state.Epoch {
		c.heardLeader(s)
	}
}

// onSnapshotInstalled adopts the snapshot's voters and end offset, and resumes fetching.
func (c *Core) onSnapshotInstalled(e SnapshotInstalled, s *step) {
	// The snapshot replaces the log, and may cover voter changes that this node has never fetched.
	if e.Voters != nil {
		c.sets = []VoterSet{{Offset: e.ID.EndOffset - 1, Voters: e.Voters}}
	} else {
		c.sets = c.sets[:1]
	}
	c.levels = []Level{{e.ID.EndOffset - 1, e.KRaftVersion}}
	c.update.due = min(c.update.due, s.now)

	if e.ID.EndOffset > c.highWatermark {
		c.highWatermark = e.ID.EndOffset
		s.out.HighWatermark = e.ID.EndOffset
	}
	c.fetch.installing = nil
	c.fetch.due = s.now
}

func (c *Core) onSnapshotFailed(id SnapshotID, s *step) {
	if c.fetch.installing != nil && *c.fetch.installing == id {
		c.fetch.installing = nil
		c.fetchFailed(s)
	}
}

func (c *Core) cancelInstall(s *step) {
	if c.fetch.installing != nil {
		c.fetch.installing = nil
		s.out.CancelInstall = true
	}
}
