package raft

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// Core is one node's Raft state machine. The package comment has the overview.
type Core struct {
	cfg   Config
	role  Role // never Observer; Core.Role reports that for a Follower that is not a voter
	state ElectionState
	// stopping is set by the Resign event, and failed by the Failed event. Either keeps the node from starting
	// elections.
	stopping, failed bool

	// sets and levels are the log's voter sets and levels of kraft.version, oldest first. Neither is empty.
	sets   []VoterSet
	levels []Level

	// leaderEndpoints are the leader's listeners, if a leader is known.
	leaderEndpoints []Endpoint
	highWatermark   int64
	// seq is the sequence number of the last Send.
	seq uint64

	// roleDeadline is when the timer of the current role expires. Depending on the role, that timer is the fetch
	// timeout, the election timeout or the back-off after a lost election.
	roleDeadline clock.Instant
	// A refused connection to the leader suggests that it is down, and shortens the fetch timeout. suspectAfter is
	// the earliest time at which the timeout may be shortened again.
	suspectAfter clock.Instant
	// opening is true from the start until the opening pre-vote has ended, or the role has changed otherwise.
	// openingEnds is the first election timeout, after which the usual rules apply.
	opening     bool
	openingEnds clock.Instant
	// backingOff is true while a candidate that lost waits until roleDeadline to try again.
	backingOff bool
	// elections counts the consecutive elections that this node has lost.
	elections         int
	granted, rejected []ReplicaKey
	// provisional counts the votes received from other voters that may have lost records or earlier votes (see
	// Config.CatchingUp). A majority that relies on such votes might not be enough; see Core.conclusive.
	provisional int
	catchingUp  bool
	reported    commitReport
	// preferred are a resigned leader's preferred successors, in order.
	preferred []ReplicaKey

	requests []voterRequest
	fetch    fetchState
	update   updateState
	lead     *leaderState // nil unless the node is the leader
}

// step holds the time, the source of randomness and the accumulated effects of one call of Step.
type step struct {
	now clock.Instant
	rnd *rand.Rand
	out Effects
}

// New returns a node's Raft state machine. The first event passed to Step must be Start.
func New(cfg Config) (*Core, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.check(); err != nil {
		return nil, err
	}
	c := &Core{cfg: cfg, state: cfg.State, highWatermark: cfg.HighWatermark, roleDeadline: clock.Never,
		update: updateState{due: clock.Never}, catchingUp: cfg.CatchingUp}
	if len(cfg.Voters) == 0 || cfg.Voters[0].Offset >= 0 {
		c.sets = []VoterSet{{Offset: -1}} // start with an empty voter set, which applies if a truncation removes all voter sets from the log
	}
	c.sets = append(c.sets, cfg.Voters...)
	c.levels = append([]Level{{-1, cfg.KRaftVersion}}, cfg.Levels...)
	// If the quorum-state file was lost, the log may have a later epoch than cfg.State.
	if _, epoch := cfg.Log.End(); epoch > c.state.Epoch {
		c.state = ElectionState{Epoch: epoch, LeaderID: None, Voted: NoReplica()}
	}
	if c.state.LeaderID == cfg.Self.ID {
		c.role = Resigned
	}
	return c, nil
}

// Role returns the node's current role.
func (c *Core) Role() Role {
	if c.role == Follower && !c.IsVoter() {
		return Observer
	}
	return c.role
}

// Epoch returns the current epoch.
func (c *Core) Epoch() int32 { return c.state.Epoch }

// VotedID returns the node that has this node's vote in the current epoch, or None.
func (c *Core) VotedID() int32 { return c.state.Voted.ID }

// LeaderID returns the leader of the current epoch, or None if it is unknown.
func (c *Core) LeaderID() int32 {
	switch {
	case c.role == Leader:
		return c.cfg.Self.ID
	case (c.role == Follower || c.role == Prospective) && c.state.LeaderID != c.cfg.Self.ID:
		return c.state.LeaderID
	}
	return None
}

// LeaderEndpoints returns the leader's listeners, or nil.
func (c *Core) LeaderEndpoints() []Endpoint {
	if c.LeaderID() == None {
		return nil
	}
	return c.leaderEndpoints
}

// HighWatermark returns the end offset of the records known to be committed.
func (c *Core) HighWatermark() int64 { return c.highWatermark }

// HasLeadersHighWatermark reports whether this node is a follower whose high watermark equals the one in the leader's
// last response.
func (c *Core) HasLeadersHighWatermark() bool {
	return c.role == Follower && c.highWatermark > 0 && c.fetch.leaderHW == c.highWatermark
}

// Step handles an event and returns the effects that the host must perform. They are valid until the next
// step. rnd randomizes election timeouts.
func (c *Core) Step(e Event, now clock.Instant, rnd *rand.Rand) Effects {
	s := &step{now: now, rnd: rnd, out: Effects{HighWatermark: -1}}
	c.dispatch(e, s)
	if !c.failed {
		c.expire(s)
		c.sendDueRequests(s)
		c.sendDueFetch(s)
		c.sendDueUpdate(s)
	}
	return s.out
}

func (c *Core) dispatch(e Event, s *step) {
	switch e := e.(type) {
	case Start:
		c.start(s)
	case Synced:
		c.onSynced(e, s)
	case VotersChanged:
		c.onVotersChanged(e, s)
	case KRaftVersionChanged:
		c.levels = append(c.levels, Level(e))
	case Request:
		c.onRequest(e.ID, e.Body, s)
	case Response:
		c.onResponse(e.Seq, e.Reply, s)
	case NoResponse:
		c.onNoResponse(e.Seq, s)
	case ConnectionRefused:
		c.onConnectionRefused(e.Seq, s)
	case ResponseArriving:
		c.onResponseArriving(e.Seq, s)
	case SnapshotPart:
		c.onSnapshotPart(e, s)
	case SnapshotInstalled:
		c.onSnapshotInstalled(e, s)
	case SnapshotFailed:
		c.onSnapshotFailed(e.ID, s)
	case AppendFailed:
		c.fetch.appending = false
		c.fetchFailed(s)
	case CommitReported:
		c.onCommitReported(e, s)
	case Resign:
		c.shutdown(s)
	case Failed:
		c.fail(s)
	}
}

// start enters the role that follows from the stored election state.
func (c *Core) start(s *step) {
	switch {
	case c.canCampaign() && c.IsVoter() && len(c.Voters()) == 1:
		c.becomeProspective(s) // a sole voter need not wait for an election timeout
	case c.role == Resigned:
		// This node led the stored epoch, and must win a new one to lead again. If it has lost records that it
		// appended, it would otherwise write different ones with the same epoch and offsets.
		c.roleDeadline = c.electionTimeout(s)
		c.scheduleOpening(s)
	case c.state.LeaderID != None && len(c.endpointsOf(c.state.LeaderID)) > 0:
		c.follow(c.state.Epoch, c.state.LeaderID, nil, s)
	default:
		c.becomeUnattached(c.state.Epoch, s)
		c.scheduleOpening(s)
	}
}

// onSynced continues replication after the host has made the log durable.
func (c *Core) onSynced(e Synced, s *step) {
	if c.role == Leader {
		c.lead.end = max(c.lead.end, e.End)
		c.advanceHighWatermark(s)
		return
	}
	if c.fetch.appending {
		c.fetch.appending = false
		// Logs are truncated at batch boundaries, so more records may be gone than Effects.Truncate asked for. Forget
		// the voter sets and kraft.version levels among them.
		if end, _ := c.cfg.Log.End(); c.levels[len(c.levels)-1].Offset >= end {
			c.truncateVoters(end, s)
		}
		c.commitFetched(s)
	}
}

// onRequest dispatches a request. The response may follow in a later step.
func (c *Core) onRequest(id uint64, m Message, s *step) {
	if c.failed {
		c.respondCode(id, kerr.KafkaStorageError.Code, s)
		return
	}
	switch m := m.(type) {
	case Vote:
		c.onVote(id, m, s)
	case BeginQuorumEpoch:
		c.onBegin(id, m, s)
	case EndQuorumEpoch:
		c.onEnd(id, m, s)
	case Fetch:
		c.onFetch(id, m, s)
	case FetchSnapshot:
		c.onFetchSnapshot(id, m, s)
	case AddVoter:
		c.onAddVoter(id, m, s)
	case RemoveVoter:
		c.onRemoveVoter(id, m, s)
	case UpdateVoter:
		c.onUpdateVoter(id, m, s)
	case RaiseVersion:
		c.onRaiseVersion(id, m, s)
	case ApiVersions:
		r := c.reply(0)
		r.MinKRaftVersion, r.MaxKRaftVersion = c.cfg.MinKRaftVersion, c.cfg.MaxKRaftVersion
		c.respond(id, r, s)
	}
}

// reply returns a Reply with an error code and this node's view of the epoch and its leader.
func (c *Core) reply(code int16) Reply {
	return Reply{Code: code, Epoch: c.state.Epoch, LeaderID: c.LeaderID(), Endpoints: c.LeaderEndpoints(), HighWatermark: -1, LogStart: -1}
}

func (c *Core) respond(id uint64, r Reply, s *step) {
	s.out.Answers = append(s.out.Answers, Answer{id, r})
}

func (c *Core) respondCode(id uint64, code int16, s *step) { c.respond(id, c.reply(code), s) }

func (c *Core) note(kind NoteKind, replica ReplicaKey, offset int64, s *step) {
	s.out.Notes = append(s.out.Notes, Note{Kind: kind, Replica: replica, Epoch: c.state.Epoch, Offset: offset})
}

// expire handles the deadlines that have passed.
func (c *Core) expire(s *step) {
	if c.roleDeadline <= s.now {
		c.roleExpired(s)
	}
	if c.role == Leader {
		c.expireLeader(s)
	}
}

// roleExpired handles the expiry of roleDeadline.
func (c *Core) roleExpired(s *step) {
	switch {
	case c.role == Leader:
		c.roleDeadline = clock.Never
	case c.role == Prospective && !c.opening:
		c.lostPreVote(s)
	case c.role == Candidate && !c.backingOff:
		c.lostElection(s)
	case c.canCampaign():
		c.becomeProspective(s)
	case c.role == Follower:
		c.rediscoverLeader(s)
	default:
		c.roleDeadline = clock.Never
	}
}

// NextDeadline returns when the host must pass Tick, unless another event comes first.
func (c *Core) NextDeadline() clock.Instant {
	if c.failed {
		return clock.Never
	}
	next := min(c.roleDeadline, c.fetchDeadline(), c.update.due)
	for i := range c.requests {
		if !c.requests[i].done {
			next = min(next, c.requests[i].due)
		}
	}
	if c.role == Leader {
		next = min(next, c.leaderDeadline())
	}
	return next
}

// electionTimeout returns a random deadline between one and two election timeouts from now.
func (c *Core) electionTimeout(s *step) clock.Instant {
	d := c.cfg.ElectionTimeout
	return s.now.Add(d + time.Duration(s.rnd.Int64N(int64(d))))
}

// persist changes the election state. The host makes it durable before it sends this step's messages.
func (c *Core) persist(next ElectionState, s *step) {
	if c.state != next {
		c.state = next
		s.out.Persist = &next
	}
}

// fail takes the node out of the quorum because its log is unusable.
func (c *Core) fail(s *step) {
	c.stopLeading(kerr.KafkaStorageError.Code, s)
	c.cancelInstall(s)
	c.role = Resigned
	c.failed = true
	c.requests = nil
}
