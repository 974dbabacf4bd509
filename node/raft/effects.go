package raft

// Effects are the actions that the host (the caller of Core.Step) must perform after a step, before it passes the next
// event. It performs them in the order of the fields, except that Resigned comes first and CancelInstall precedes
// Install. If an action fails, the host skips the rest.
type Effects struct {
	// Persist, if set, must be made durable before any other effect except Resigned.
	Persist *ElectionState
	// CaughtUp tells the host to record durably that Config.CatchingUp is now false.
	CaughtUp bool
	// Resigned is true if the node stopped leading. The host must append nothing more in that epoch, and must sync
	// its earlier appends before it performs the remaining effects.
	Resigned bool
	// Truncate, if set, is the offset to which the host durably truncates the log. The host then passes Synced to
	// Core.Step. Core.Voters already excludes the truncated voter sets.
	Truncate *int64
	// Append tells the host to append and sync the records of this step's Response. They must be whole batches
	// with valid checksums that start at the log's end and have no epoch above Core.Epoch. The host then passes
	// KRaftVersionChanged and VotersChanged for their control records, in order, followed by Synced. If the
	// records are invalid, it passes AppendFailed instead.
	Append bool
	// Install, if set, is a snapshot that the host downloads in the background and installs durably. The host then
	// passes SnapshotInstalled or SnapshotFailed to Core.Step. A later Install replaces an unfinished one.
	Install *Install
	// CancelInstall tells the host to abandon the current download.
	CancelInstall bool
	// Follow, if set, is the new leader and epoch, which the host publishes to the rest of the node.
	Follow *Follow
	// Begin is set if the node became the leader. The host appends a LeaderChange record and any Begin.Change in
	// one batch, and syncs it. It then passes VotersChanged for the change, and Synced.
	Begin *Begin
	// Change, if set, is a voter set that the host appends in a control batch. The host then passes VotersChanged
	// and Synced to Core.Step.
	Change *Change
	// HighWatermark is the new high watermark, or -1 if it has not changed.
	HighWatermark int64
	// Answers are the replies to Request events.
	Answers []Answer
	// Sends are requests to current and future voters. The host keeps at most one in flight to each replica. A new
	// request replaces one that has not been sent yet.
	Sends []Send
	// Fetch, if set, is the Fetch request to send. It replaces any Fetch in flight, whose response is ignored.
	Fetch *Send
	// Notes are decisions for the host to log.
	Notes []Note
}

// Follow identifies the leader of an epoch. LeaderID is None if the leader is unknown.
type Follow struct {
	Epoch, LeaderID int32
	Endpoints       []Endpoint
}

// Begin describes the start of this node's leadership. The Granting field lists the voters that elected the
// node.
type Begin struct {
	Epoch            int32
	Voters, Granting []ReplicaKey
	// Change, if set, is a voter set to write after the LeaderChange record. It is needed if the log has no voter
	// set yet, or if the set describes this node with outdated endpoints or versions.
	Change *Change
}

// Change is a voter set to append. If KRaftVersion ≥ 0, the host writes a record that sets kraft.version to
// that level just before the voter set, in the same batch.
type Change struct {
	Epoch        int32
	Voters       []Voter
	KRaftVersion int16
}

// Answer is the reply to the Request with the same ID. If the reply to a Fetch has no error, divergence or
// snapshot, the host adds the records from the fetch offset on.
type Answer struct {
	ID    uint64
	Reply Reply
}

// Send is a request to another node. The host reports the outcome in a Response or NoResponse with the same
// Seq.
type Send struct {
	Seq uint64
	// To is the destination. If its ID is None, the host rotates through the bootstrap servers and the voters.
	To ReplicaKey
	// Endpoints are the destination's listeners, if known.
	Endpoints []Endpoint
	Body      Message
}

// Install is a snapshot to fetch and install.
type Install struct {
	To        ReplicaKey // the leader to download from; its directory ID may be unknown
	Endpoints []Endpoint
	Epoch     int32 // the current leader epoch, for the FetchSnapshot requests
	ID        SnapshotID
}

// Note describes a decision of [Core], for the host to log.
type Note struct {
	Kind NoteKind
	// The meanings of Replica and Offset depend on Kind. They are negative where they do not apply.
	Replica ReplicaKey
	Epoch   int32
	Offset  int64
}

// NoteKind is the type of a Note.
type NoteKind uint8

const (
	// BecameProspective means that the node started a pre-vote. Replica is the previous leader, if any.
	BecameProspective NoteKind = iota
	// BecameCandidate means that the node started the election of Epoch.
	BecameCandidate
	// BecameLeader means that the node won the election of Epoch.
	BecameLeader
	// BecameFollower means that the node now follows Replica.
	BecameFollower
	// QuorumLost means that the leader resigned because no majority fetched in time (check-quorum).
	QuorumLost
	// Removed means that the leader resigned because its removal from the voter set was committed.
	Removed
	// Diverged means that the node truncates its log to Offset, because the log has diverged from the leader's.
	Diverged
	// TruncationRefused means that the node ignored a truncation or a snapshot from the leader, because it would
	// have removed committed records or its offset was invalid. Note.Replica is the leader.
	TruncationRefused
	// VoterAdded, VoterRemoved and VoterUpdated mean that the leader has appended a voter set in which a voter was
	// added, removed or updated.
	VoterAdded
	VoterRemoved
	VoterUpdated
	// VersionRaised means that the leader has appended a higher level of kraft.version.
	VersionRaised
	// VoteGranted means that the node voted for Replica in Epoch.
	VoteGranted
)

func (k NoteKind) String() string {
	return [...]string{"prospective", "candidate", "leader", "follower", "quorum-lost", "removed", "diverged", "truncation-refused",
		"voter-added", "voter-removed", "voter-updated", "version-raised", "vote-granted"}[k]
}
