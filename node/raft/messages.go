package raft

import "time"

// Message is a request from another node or an administrator. The caller of Core (package quorum) converts it
// to and from the wire format, and checks the cluster ID, topic and partition.
type Message interface{ message() }

// Vote (key 52) requests a vote or a pre-vote.
type Vote struct {
	Epoch     int32 // the candidate's epoch; in a pre-vote it has not been incremented yet
	Candidate ReplicaKey
	// Voter is the addressee. Its ID is None in version 0, which lacks the field.
	Voter ReplicaKey
	// EndOffset is the end of the candidate's log, and LastEpoch is the epoch of that log's last record.
	EndOffset int64
	LastEpoch int32
	PreVote   bool
}

// BeginQuorumEpoch (key 53) announces the leader of an epoch.
type BeginQuorumEpoch struct {
	Epoch, LeaderID int32
	Voter           ReplicaKey // the addressee; see Vote.Voter
	Endpoints       []Endpoint // the leader's listeners
}

// EndQuorumEpoch (key 54) announces that the leader resigns. Preferred lists the voters in the order in which
// they should start elections.
type EndQuorumEpoch struct {
	Epoch, LeaderID int32
	Preferred       []ReplicaKey
	Endpoints       []Endpoint
}

// Fetch (key 1) requests the records from Offset on. It acknowledges that the sender's log is durable below
// Offset.
type Fetch struct {
	Epoch   int32      // the sender's current epoch, or -1 to skip the check
	Replica ReplicaKey // the ID is None if the sender is a client
	Offset  int64
	// LastEpoch is the epoch of the last record below Offset.
	LastEpoch int32
	// HighWatermark is the sender's high watermark, or -1 if the request lacks it.
	HighWatermark int64
	// MaxWait is how long the leader may hold the request while it has nothing new.
	MaxWait time.Duration
	// CatchingUp is true if the sender may have lost records or votes, and has not voted for this leader since.
	CatchingUp bool
}

// FetchSnapshot (key 59) asks for a part of a snapshot.
type FetchSnapshot struct {
	Epoch    int32
	Replica  ReplicaKey
	Snapshot SnapshotID
	Position int64
}

// AddVoter (key 80) asks the leader to add a voter. The Voter field lacks the supported range of
// kraft.version, which the leader gets from the new voter with an ApiVersions request.
type AddVoter struct {
	Voter Voter
	// Timeout is how long the requester waits.
	Timeout time.Duration
	// AckWhenAppended requests a response before the change is committed (version 1).
	AckWhenAppended bool
}

// RemoveVoter (key 81) asks the leader to make a voter an observer.
type RemoveVoter struct {
	Voter   ReplicaKey
	Timeout time.Duration
}

// UpdateVoter (key 82) reports a voter's endpoints and range of kraft.version to the leader.
type UpdateVoter struct {
	Epoch int32
	Voter Voter
}

// RaiseVersion asks the leader of Epoch to finalize a level of kraft.version, which must not be below the
// current one. The response does not wait for the commit.
type RaiseVersion struct {
	Epoch   int32
	Version int16
	// ValidateOnly checks the request without writing anything.
	ValidateOnly bool
}

// ApiVersions (key 18) asks a node for its range of kraft.version.
type ApiVersions struct{}

func (Vote) message()             {}
func (BeginQuorumEpoch) message() {}
func (EndQuorumEpoch) message()   {}
func (Fetch) message()            {}
func (FetchSnapshot) message()    {}
func (AddVoter) message()         {}
func (RemoveVoter) message()      {}
func (UpdateVoter) message()      {}
func (RaiseVersion) message()     {}
func (ApiVersions) message()      {}

// Reply is the response to any Message, whether sent or received.
type Reply struct {
	Code int16 // a Kafka error code; 0 is none
	Text string
	// Epoch is the responder's epoch, and LeaderID and Endpoints identify the leader that it knows. If it knows
	// none, LeaderID is None and Endpoints is empty.
	Epoch, LeaderID int32
	Endpoints       []Endpoint
	// Granted is true if the vote or pre-vote was granted.
	Granted bool
	// Provisional is set instead of Granted if the voter may have lost records or votes; see Config.CatchingUp.
	Provisional bool
	// These fields belong to a Fetch response, for voters, observers and clients alike. At most one of Diverging
	// and Snapshot is set. If neither is, the response carries records from the fetch offset on. HighWatermark is
	// -1 while it is unknown.
	Diverging     *EpochEnd
	Snapshot      *SnapshotID
	HighWatermark int64
	LogStart      int64
	// Records is true if a received Fetch response has records. Core never sets it in the replies that it sends.
	Records bool
	// The supported range of kraft.version, in an ApiVersions response.
	MinKRaftVersion, MaxKRaftVersion int16
}
