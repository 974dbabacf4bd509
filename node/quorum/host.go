package quorum

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/raft"
	"seedlog/storage"
)

// ClusterMetadata is the name of the metadata topic, which has only partition 0.
const ClusterMetadata = storage.MetadataTopic

// ClusterMetadataID returns the ID of the metadata topic, which is the same in every cluster.
func ClusterMetadataID() meta.UUID { return meta.UUID{15: 1} }

// Errors of a Host.
var (
	// ErrNotLeader means that this node is not the quorum's leader in the given epoch.
	ErrNotLeader = errors.New("not the leader of the metadata quorum")
	// ErrMoved means that the Host has appended a voter change at the offset where the caller of Host.Append meant
	// to append. Host.NextOffset returns the offset for a retry.
	ErrMoved = errors.New("the metadata log's end offset has changed")
	// ErrTimeout means that the deadline passed.
	ErrTimeout = errors.New("timed out waiting for the metadata quorum")
	// ErrStopping means that the node is shutting down.
	ErrStopping = errors.New("the metadata quorum is shutting down")
	// ErrLost means that the metadata log lacks records that are known to be committed.
	ErrLost = errors.New("metadata log is incomplete")
)

// Host is a voter or an observer of the metadata quorum. Its methods are safe for concurrent use, except those
// that must be called before Run.
type Host struct {
	self      *localNode
	bootstrap []meta.Record

	loop      *raftLoop
	inbox     *inbox
	term      *termState
	view      *view
	outage    *outageTracker
	publisher *publisher
	filter    *peerFilter
	server    *server
	joiner    joiner // a template, which each call of AutoJoin copies
}

// Run takes part in the quorum until t's group stops, and then returns nil. It returns an error if the node
// cannot continue, for example because the metadata directory failed. It starts its other tasks in t's group.
func (h *Host) Run(t *task.T) error {
	h.loop.start(t)
	t.Go("quorum clone check", h.filter.checkOwnAddress)
	return h.loop.run(t)
}

// Err returns the error that ended Run, or nil.
func (h *Host) Err() error { return h.term.failure() }

// Resign prepares for shutdown. The node hands over the leadership if it leads, and does not become a
// candidate again. Resign does not wait for a new leader.
func (h *Host) Resign(t *task.T) { h.inbox.post(inbound{event: raft.Resign{}}) }

// AutoJoin asks the leader to add this controller as a voter, and repeats the request once per fetch timeout
// for as long as the controller is not a voter. It returns when t's group stops.
func (h *Host) AutoJoin(t *task.T) {
	j := h.joiner
	j.run(t)
}

// AwaitCloneCheck waits for the startup check that detects whether this node is a copy of one that still runs.
// The check contacts the address that the voter set lists for this node. AwaitCloneCheck returns false if the
// node must stop.
func (h *Host) AwaitCloneCheck(t *task.T) bool { return h.filter.awaitCloneCheck(t) }

// ClusterID returns the cluster's ID.
func (h *Host) ClusterID() string { return h.self.clusterID }

// Endpoints returns this node's advertised controller listeners.
func (h *Host) Endpoints() []raft.Endpoint { return h.self.endpoints }

// Bootstrap returns the records that the first controller appends to an empty log.
func (h *Host) Bootstrap() []meta.Record { return h.bootstrap }

// StoredCredentials returns an image with the SCRAM credentials on this node's disk, committed or not. Voters
// need them to authenticate each other before the first election, when no image has been published. It must be
// called before Run.
func (h *Host) StoredCredentials(t *task.T) (*meta.Image, error) {
	return h.loop.replay.storedCredentials(t, h.bootstrap)
}

// Subscribe registers l to receive every committed metadata change. It must be called before Run.
func (h *Host) Subscribe(l Listener) { h.publisher.subscribe(l) }

// Image returns the newest committed image. It is empty until the log has been replayed, and never nil.
func (h *Host) Image() *meta.Image { return h.publisher.image.Load() }

// KRaftVersion returns the committed level of kraft.version, which is not part of the image.
func (h *Host) KRaftVersion() int16 { return h.publisher.kraftVersion() }

// WaitPublished waits until every listener has seen an image that includes offset.
func (h *Host) WaitPublished(t *task.T, offset int64, until clock.Instant) task.Reason {
	return h.publisher.waitPublished(t, offset, until)
}

// Leader returns the quorum's leader, or -1 if it is unknown, and the current epoch.
func (h *Host) Leader() (id, epoch int32) {
	f := h.view.currentLeader()
	return f.LeaderID, f.Epoch
}

// LeaderAddr is like Leader, and also returns the leader's controller address as "host:port", or "". A leader
// whose committed metadata contradicts this node's counts as unknown.
func (h *Host) LeaderAddr() (id, epoch int32, addr string) { return h.filter.trustedLeader() }

// Leads reports whether this node is the leader. Comparing its ID with the result of [Host.Leader] is not
// enough, because a misconfigured node may have the same ID.
func (h *Host) Leads() bool { return h.view.leads() }

// WithoutLeader returns a message for the operator that explains why this node has no contact with a leader.
// The message lists the voters and the addresses that fail. It is "" if the node leads or hears from the
// leader.
func (h *Host) WithoutLeader(now clock.Instant) string { return h.view.explainNoLeader(now) }

// OtherVoters returns the IDs of the other voters in the log's latest voter set.
func (h *Host) OtherVoters() []int32 { return h.view.otherVoters() }

// Votes reports whether this node is in the log's latest voter set.
func (h *Host) Votes() bool { return h.view.isVoter() }

// CatchingUp reports whether this node started without its log or its vote, and has not caught up with a leader
// since. Such a node cannot take the place of a stopped voter.
func (h *Host) CatchingUp() bool { return logStatus(h.view.logStatus.Load()) == catchingUp }

// NamesakeVotes reports whether the voter set has an entry with this node's ID but a different directory ID.
func (h *Host) NamesakeVotes() bool { return h.view.hasVoterWithOtherDirectory() }

// AwaitTerm waits until this node is the leader in an epoch later than the given one, and has replayed the
// records of all earlier epochs.
func (h *Host) AwaitTerm(t *task.T, past int32) (Term, error) { return h.term.awaitTerm(t, past) }

// Outage returns what this node has learned about outages of the quorum as a follower.
func (h *Host) Outage(now clock.Instant) Outage { return h.outage.known(now) }

// SettleOutage passes the controller's report on to this leader's followers. While no report holds, a successor gets [UnsettledOutage].
func (h *Host) SettleOutage(s Settlement) { h.outage.settle(s) }

// Append queues records as one batch at offset base, if this node still leads in epoch, and returns the
// batch's last offset. It does not wait for the disk; use WaitCommitted for that.
//
// Only one caller may append in a Term, and it tracks base itself. The Host also appends voter changes. If one
// has taken offset base, Append returns ErrMoved. The caller must then call NextOffset and rebuild any records
// that depend on their offset.
func (h *Host) Append(unixMilli int64, epoch int32, base int64, records []meta.Record) (last int64, err error) {
	return h.term.enqueue(unixMilli, epoch, base, records)
}

// NextOffset returns the base offset for the next Append. It returns ErrNotLeader unless this node still leads
// in the given epoch and its [Term] has begun (see AwaitTerm).
func (h *Host) NextOffset(epoch int32) (int64, error) { return h.term.nextOffset(epoch) }

// WaitCommitted waits until offset is committed while this node leads in epoch. After ErrNotLeader, ErrTimeout
// or ErrStopping, the record may or may not be committed later.
func (h *Host) WaitCommitted(t *task.T, epoch int32, offset int64, until clock.Instant) error {
	return h.term.waitCommitted(t, epoch, offset, until)
}

// HighWatermark returns the end offset of the records that are committed and replayed.
func (h *Host) HighWatermark() int64 { return h.term.highWatermark() }

// RaiseVersion finalizes a level of kraft.version, and appends the voter set if the log has none yet
// (KIP-853). It returns once the records are in this node's log, so a later NextOffset accounts for them. With
// validateOnly it only checks the request.
//
// A rejection is returned as a Kafka error code and message. Unless this node still leads in the given epoch
// and its [Term] has begun, RaiseVersion does nothing and returns ErrNotLeader.
func (h *Host) RaiseVersion(t *task.T, epoch int32, level int16, validateOnly bool) (code int16, why string, err error) {
	return h.server.raiseVersion(t, epoch, level, validateOnly)
}

// Vote handles a Vote request that arrived on listener.
func (h *Host) Vote(t *task.T, req *kmsg.VoteRequest, listener string) *kmsg.VoteResponse {
	return h.server.vote(t, req, listener)
}

// BeginQuorumEpoch handles a BeginQuorumEpoch request that arrived on listener.
func (h *Host) BeginQuorumEpoch(t *task.T, req *kmsg.BeginQuorumEpochRequest, listener string) *kmsg.BeginQuorumEpochResponse {
	return h.server.beginQuorumEpoch(t, req, listener)
}

// EndQuorumEpoch handles an EndQuorumEpoch request that arrived on listener.
func (h *Host) EndQuorumEpoch(t *task.T, req *kmsg.EndQuorumEpochRequest, listener string) *kmsg.EndQuorumEpochResponse {
	return h.server.endQuorumEpoch(t, req, listener)
}

// Fetch handles a Fetch request for the metadata log that arrived on listener. It waits up to the request's
// maximum wait time for new records or a new high watermark.
func (h *Host) Fetch(t *task.T, req *kmsg.FetchRequest, listener string) *kmsg.FetchResponse {
	return h.server.fetch(t, req, listener)
}

// FetchSnapshot handles a FetchSnapshot request that arrived on listener.
func (h *Host) FetchSnapshot(t *task.T, req *kmsg.FetchSnapshotRequest, listener string) *kmsg.FetchSnapshotResponse {
	return h.server.fetchSnapshot(t, req, listener)
}

// Describe handles a DescribeQuorum request. Any node but the leader responds with NOT_LEADER_OR_FOLLOWER.
func (h *Host) Describe(t *task.T, req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	return h.server.describe(t, req)
}

// AddVoter handles an AddRaftVoter request.
func (h *Host) AddVoter(t *task.T, req *kmsg.AddRaftVoterRequest) *kmsg.AddRaftVoterResponse {
	return h.server.addVoter(t, req)
}

// RemoveVoter handles a RemoveRaftVoter request.
func (h *Host) RemoveVoter(t *task.T, req *kmsg.RemoveRaftVoterRequest) *kmsg.RemoveRaftVoterResponse {
	return h.server.removeVoter(t, req)
}

// UpdateVoter handles an UpdateRaftVoter request that arrived on listener.
func (h *Host) UpdateVoter(t *task.T, req *kmsg.UpdateRaftVoterRequest, listener string) *kmsg.UpdateRaftVoterResponse {
	return h.server.updateVoter(t, req, listener)
}
