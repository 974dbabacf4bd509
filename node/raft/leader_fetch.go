package raft

// This file is the leader's side of replication. The package comment has the overview.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// parkedFetch is a Fetch that waits for new records or a new high watermark.
type parkedFetch struct {
	id    uint64
	fetch Fetch
	until clock.Instant
}

// leaderOnly returns 0 if this node is the leader of epoch, and otherwise the error code for the request. An
// epoch of -1 matches any epoch.
func (c *Core) leaderOnly(epoch int32) int16 {
	switch {
	case epoch >= 0 && epoch < c.state.Epoch:
		return kerr.FencedLeaderEpoch.Code
	case epoch > c.state.Epoch:
		return kerr.UnknownLeaderEpoch.Code
	case c.role != Leader:
		return kerr.NotLeaderForPartition.Code
	}
	return 0
}

// onFetch responds to a Fetch, or parks it if there is nothing new.
func (c *Core) onFetch(id uint64, m Fetch, s *step) {
	logAheadOfEpoch := m.Epoch >= 0 && m.LastEpoch > m.Epoch
	invalidLogEnd := m.Offset < 0 || m.LastEpoch < 0 || logAheadOfEpoch
	if invalidLogEnd || m.MaxWait < 0 || m.Replica.ID == c.cfg.Self.ID {
		c.respondCode(id, kerr.InvalidRequest.Code, s)
		return
	}
	if code := c.leaderOnly(m.Epoch); code != 0 {
		c.respondCode(id, code, s)
		return
	}

	from := m.Replica.Directory
	m.Replica = c.canonical(m.Replica)
	if !c.admits(m, s) {
		c.respondCode(id, kerr.LeaderNotAvailable.Code, s)
		return
	}

	c.unpark(m.Replica, s)
	r := c.fetchReply(m)
	// The sender's log is not known to match this one, so its offset must not count toward a commit.
	if r.Code != 0 || r.Diverging != nil || r.Snapshot != nil {
		c.respond(id, r, s)
		return
	}

	c.replicaFetched(m, from, s)
	if c.role != Leader { // the Fetch advanced the high watermark, which committed this node's removal from the voters
		c.respondCode(id, kerr.NotLeaderForPartition.Code, s)
		return
	}

	p := parkedFetch{id, m, s.now.Add(min(m.MaxWait, c.cfg.FetchTimeout/2))}
	if c.hasUpdate(m) || m.MaxWait == 0 {
		c.respondToFetch(p, s)
		return
	}
	c.lead.parked = append(c.lead.parked, p)
}

// unpark responds to a replica's parked Fetch, if there is one.
func (c *Core) unpark(k ReplicaKey, s *step) {
	if k.ID < 0 {
		return
	}
	c.lead.parked = slices.DeleteFunc(c.lead.parked, func(p parkedFetch) bool {
		if p.fetch.Replica == k {
			c.respondToFetch(p, s)
			return true
		}
		return false
	})
}

// completeParked responds to the parked fetches that have timed out or now have something to return.
func (c *Core) completeParked(s *step) {
	c.lead.parked = slices.DeleteFunc(c.lead.parked, func(p parkedFetch) bool {
		if p.until <= s.now || c.hasUpdate(p.fetch) {
			c.respondToFetch(p, s)
			return true
		}
		return false
	})
}

func (c *Core) respondToFetch(p parkedFetch, s *step) {
	r := c.fetchReply(p.fetch)
	if rep := c.replica(p.fetch.Replica); rep != nil {
		rep.sentHW = r.HighWatermark
	}
	c.respond(p.id, r, s)
}

// hasUpdate reports whether the leader has new records or a new high watermark for the sender of a Fetch.
func (c *Core) hasUpdate(m Fetch) bool {
	if m.Replica.ID < 0 {
		return c.highWatermark > m.Offset
	}
	if end, _ := c.cfg.Log.End(); end > m.Offset {
		return true
	}
	known := m.HighWatermark
	if rep := c.replica(m.Replica); known < 0 && rep != nil {
		known = rep.sentHW
	}
	return c.knownHW() > known
}

// knownHW returns the high watermark for the leader's responses. It is -1 until a record of the leader's epoch
// is committed. Before that, the leader's value may be below what earlier leaders committed, and a starting
// follower would wrongly conclude that it has caught up.
func (c *Core) knownHW() int64 {
	if !c.committedInEpoch() {
		return -1
	}
	return c.highWatermark
}

// fetchReply compares the end of the sender's log with the leader's log. If they do not match, the reply has a
// diverging epoch, a snapshot or an error.
func (c *Core) fetchReply(m Fetch) Reply {
	r := c.reply(0)
	r.HighWatermark = c.knownHW()
	r.LogStart = c.cfg.Log.Start()

	snapshot, has := c.cfg.Log.Snapshot()
	end, known := c.cfg.Log.EpochEnd(m.LastEpoch)
	needsSnapshot := m.Offset == 0 || m.Offset < r.LogStart || !known
	switch {
	case m.Offset == 0 && !has && r.LogStart == 0:
	case has && needsSnapshot:
		r.Snapshot = &snapshot
	case m.Offset < r.LogStart:
		r.Code = kerr.OffsetOutOfRange.Code
	case !known:
		r.Diverging = &EpochEnd{m.LastEpoch, r.LogStart}
	case end.Epoch != m.LastEpoch || end.EndOffset < m.Offset:
		// The offset alone is not enough. If this log lacks the sender's last epoch, the sender's last records differ
		// from this log's, even though its log may be the shorter one.
		r.Diverging = &end
	}
	return r
}

// onFetchSnapshot validates a FetchSnapshot request. If the reply has no error, the caller of Core.Step adds
// the snapshot's bytes.
func (c *Core) onFetchSnapshot(id uint64, m FetchSnapshot, s *step) {
	code := c.leaderOnly(m.Epoch)
	switch {
	case m.Snapshot.EndOffset < 0 || m.Snapshot.Epoch < 0 || m.Replica.ID == c.cfg.Self.ID:
		code = kerr.InvalidRequest.Code
	case code == 0 && m.Position < 0:
		code = kerr.PositionOutOfRange.Code
	}

	// A voter sends no Fetch while it downloads a snapshot. If the download did not count for check-quorum, a leader
	// that needs this voter for its majority would resign during a long one.
	if code == 0 && m.Replica.ID >= 0 {
		c.heardFrom(c.canonical(m.Replica), s)
	}
	c.respondCode(id, code, s)
}
