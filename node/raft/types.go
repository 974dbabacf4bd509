package raft

import (
	"errors"
	"fmt"
	"slices"
)

// ErrConfig means that the configuration or the voter set is invalid.
var ErrConfig = errors.New("metadata quorum")

// None is the node ID that stands for no leader or no vote.
const None = -1

// ReplicaKey identifies a replica of the metadata log by its node ID and directory ID. A node with a new
// directory is a different replica (KIP-853). Directory is zero if unknown, as for static voters.
type ReplicaKey struct {
	ID        int32
	Directory [16]byte
}

// NoReplica returns the key that stands for no replica.
func NoReplica() ReplicaKey { return ReplicaKey{ID: None} }

// Matches reports whether the voter k is the replica o. A voter without a directory ID matches by node ID
// alone.
func (k ReplicaKey) Matches(o ReplicaKey) bool {
	return k.ID == o.ID && (k.Directory == o.Directory || k.Directory == [16]byte{})
}

// Endpoint is the name and address of a voter's listener.
type Endpoint struct {
	Name, Host string
	Port       uint16
}

// Voter is a member of the voter set.
type Voter struct {
	Key       ReplicaKey
	Endpoints []Endpoint
	// The range of kraft.version that the voter supports.
	MinKRaftVersion, MaxKRaftVersion int16
}

func (v Voter) equal(o Voter) bool {
	return v.Key == o.Key && slices.Equal(v.Endpoints, o.Endpoints) &&
		v.MinKRaftVersion == o.MinKRaftVersion && v.MaxKRaftVersion == o.MaxKRaftVersion
}

// VoterSet is the set of voters that applies from Offset on. Offset is -1 for static voters, and the
// snapshot's last offset for voters from a snapshot.
type VoterSet struct {
	Offset int64
	Voters []Voter
}

// Level is the level of kraft.version that applies from Offset on.
type Level struct {
	Offset  int64
	Version int16
}

// SnapshotID identifies the snapshot of all records below EndOffset. Epoch is the epoch of the last of them.
type SnapshotID struct {
	EndOffset int64
	Epoch     int32
}

// EpochEnd is an epoch and the offset after its last record.
type EpochEnd struct {
	Epoch     int32
	EndOffset int64
}

// ElectionState is the content of the quorum-state file. It must be durable before the node acts on it.
type ElectionState struct {
	Epoch    int32
	LeaderID int32      // None if unknown
	Voted    ReplicaKey // the ID is None if the node has not voted in this epoch
}

// NoElection returns the election state of a new node.
func NoElection() ElectionState {
	return ElectionState{LeaderID: None, Voted: NoReplica()}
}

// Role is a node's Raft state in the current epoch.
type Role uint8

const (
	// An Unattached node knows no leader. It may have voted for a candidate.
	Unattached Role = iota
	// Follower is a voter that fetches from a known leader.
	Follower
	// A Prospective node is requesting pre-votes (KIP-996).
	Prospective
	// A Candidate node is requesting votes.
	Candidate
	Leader
	// A Resigned node was the leader of the current epoch, and has stepped down or restarted.
	Resigned
	// Observer is a follower that is not a voter.
	Observer
)

func (r Role) String() string {
	return [...]string{"unattached", "follower", "prospective", "candidate", "leader", "resigned", "observer"}[r]
}

func (k ReplicaKey) String() string {
	if k.Directory == [16]byte{} {
		return fmt.Sprint(k.ID)
	}
	return fmt.Sprintf("%d/%x", k.ID, k.Directory[:4])
}
