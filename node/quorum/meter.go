package quorum

import (
	"time"

	"seedlog/clock"
	"seedlog/node/metrics"
	"seedlog/node/raft"
)

// voterSilentAfter is the time without a Fetch after which a voter counts as silent, as in `seedlog cluster health`.
const voterSilentAfter = 9 * time.Second //fixed: only a metric depends on it

// meter keeps the quorum's metrics up to date. Only the Raft loop's task uses it.
type meter struct {
	*metrics.Quorum
	uncommitted   []timedWrite // in the order of their offsets
	electing      bool
	electingSince clock.Instant
	countAt       clock.Instant // when the leader next counts the silent voters
}

// timedWrite is a write of the leader to its log.
type timedWrite struct {
	end   int64
	began clock.Instant
}

// appended notes that the leader has written the records from base up to end.
func (m *meter) appended(base, end int64, began clock.Instant) {
	m.Appended.Add(end - base)
	m.uncommitted = append(m.uncommitted, timedWrite{end, began})
}

// observe publishes the core's state, and times the commits and the election that have ended since the last call.
func (m *meter) observe(core *raft.Core, logEnd int64, now clock.Instant) {
	role := core.Role()
	m.Role.Store(int64(role))
	m.Epoch.Store(int64(core.Epoch()))
	m.Leader.Store(int64(core.LeaderID()))
	if role == raft.Leader {
		m.Vote.Store(int64(core.LeaderID())) // the stored state no longer has the vote with which the leader won
	} else {
		m.Vote.Store(int64(core.VotedID()))
	}
	m.countSilentVoters(core, now)
	m.LogEnd.Store(logEnd)
	m.HighWatermark.Store(core.HighWatermark())

	if role != raft.Leader {
		m.uncommitted = nil // another leader may replace these records
	}
	for len(m.uncommitted) > 0 && m.uncommitted[0].end <= core.HighWatermark() {
		m.Commit.Observe(now.Sub(m.uncommitted[0].began))
		m.uncommitted = m.uncommitted[1:]
	}

	stands := role == raft.Prospective || role == raft.Candidate
	switch {
	case stands && !m.electing:
		m.electing = true
		m.electingSince = now
	case !stands && m.electing && core.LeaderID() != raft.None:
		m.electing = false
		m.Election.Observe(now.Sub(m.electingSince))
	}
}

// countSilentVoters counts once a second, because the description that it needs lists all observers too.
func (m *meter) countSilentVoters(core *raft.Core, now clock.Instant) {
	if core.Role() == raft.Leader && now < m.countAt {
		return
	}
	m.countAt = now.Add(time.Second)
	q, _ := core.Describe(now) // only the leader lists any voters
	silent := int64(0)
	for _, v := range q.Voters {
		if v.LastFetch == clock.Never || now.Sub(v.LastFetch) > voterSilentAfter {
			silent++
		}
	}
	m.SilentVoters.Store(silent)
}
