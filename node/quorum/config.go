package quorum

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
	"seedlog/node/event"
	"seedlog/node/health/watchdog"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/peer"
	"seedlog/node/quorum/offline"
	"seedlog/node/raft"
	"seedlog/storage"
)

// Env holds the dependencies of a Host.
type Env struct {
	RT   task.Runtime
	Disk disk.Disk
	// Net connects to the other members. It may be nil if there are none.
	Net    net.Network
	Rand   *rand.Rand // for election timeouts
	Events event.Sink // may be nil
	// LeaderMoved, if set, is called when the result of Host.Leader has changed. It must not wait.
	LeaderMoved func()
	// Credentials secure the connections to other members; nil is PLAINTEXT.
	Credentials peer.Credentials
	// DiskFull, if set, reports whether disk space is short. The Host then takes snapshots more often, to keep the
	// log small.
	DiskFull func() bool
	// HeldBack, if set, reports whether a [Listener] is receiving metadata deltas but not applying them yet. A
	// starting broker does that until it hosts its partitions. While HeldBack returns true, the Host takes no
	// snapshot and remembers all topic deletions, so that a crash cannot make the Listener miss a deletion.
	HeldBack func() bool
	// DiskCalls, if set, tracks the Raft loop's steps that may write to the metadata directory, so that the
	// watchdog can detect a hung disk.
	DiskCalls *watchdog.DiskCalls
	// TagFetch, if set, may add tagged fields to each Fetch request. It must not wait.
	TagFetch func(*kmsg.Tags)
	// DataDirs, if set, lists the log directories that do not hold the metadata log. In each of them the Host
	// keeps a file that records which metadata is committed.
	DataDirs func() []*storage.Dir
	// Metrics receives the node's state in the quorum. It may be nil.
	Metrics *metrics.Quorum
}

// Config holds the settings of a Host.
type Config struct {
	NodeID        int32
	Identity      offline.Identity // the identity of the metadata log directory, as returned by Load or Format
	SnapshotBytes int64            // metadata.log.max.record.bytes.between.snapshots
	// SnapshotInterval is metadata.log.max.snapshot.interval.ms; with 0, only SnapshotBytes counts.
	SnapshotInterval time.Duration
	// Retention limits how much of the older snapshots and log is kept. If nil, the newest two snapshots stay.
	Retention *Retention
	// FetchMaxBytes and FetchSnapshotMaxBytes limit the size of the leader's responses; 0 is 1 MiB.
	FetchMaxBytes, FetchSnapshotMaxBytes int32
	// ReplayMaxBytes is how much of the log is replayed before waiting messages are handled; 0 is 1 MiB.
	ReplayMaxBytes int32
	// Observer is true if the node is not a controller. It then replicates the log and never votes.
	Observer bool
	// StaticVoters is controller.quorum.voters. It applies if the directories were formatted without voters
	// (kraft.version 0). Static voters have no directory IDs.
	StaticVoters []raft.Voter
	// Bootstrap is controller.quorum.bootstrap.servers, as "host:port". A node that knows no leader discovers it
	// through these servers and the voters.
	Bootstrap []string
	// Features are the feature levels that this node supports; nil means all that the build supports. The Host
	// fails if any other level is finalized.
	Features meta.Levels
	// EnforcesACLs is true if the node has an authorizer. A node without one refuses to start if the metadata
	// contains ACLs.
	EnforcesACLs bool
	// Listener is the name of the listener through which the members reach each other: the
	// first of controller.listener.names.
	Listener string
	// Endpoints are this node's advertised controller listeners.
	Endpoints []raft.Endpoint
	// Guessed is true if the host names in Endpoints were not configured. In that case, if the voter set lists
	// this node with the same ports, the Host uses the host names from the voter set.
	Guessed bool

	// These are controller.quorum.{election.timeout, election.backoff.max, fetch.timeout, request.timeout,
	// retry.backoff}.ms. Zero selects Kafka's default.
	ElectionTimeout, ElectionBackoffMax, FetchTimeout, RequestTimeout, RetryBackoff time.Duration
	// OutageTime is how long the quorum must have no leader before that counts as an outage; see [Host.Outage].
	OutageTime time.Duration
	// FastFailover starts a pre-vote as soon as the leader's port refuses connections.
	FastFailover bool
}

// Log is the part of *storage.Log that a Host uses.
type Log interface {
	Append(t *task.T, leaderEpoch int32, batches []byte, origin storage.Origin) (storage.AppendInfo, error)
	AppendFollower(t *task.T, batches []byte) (storage.AppendInfo, error)
	ReadInto(t *task.T, offset int64, max int32, bound storage.Bound, minOne bool, dst []byte) ([]byte, error)
	LogStartOffset() int64
	LogEndOffset() int64
	SetHighWatermark(hw int64) int64
	TruncateTo(t *task.T, offset int64) error
	TruncateFullyAt(t *task.T, offset int64) error
	Roll(t *task.T) error
	// AdmitTemporary fails if the disk has no room for a file of that size, such as a snapshot.
	AdmitTemporary(t *task.T, bytes int64) error
	Syncer() *storage.Syncer
	Epochs() *storage.LeaderEpochs
	Cleanup() *storage.Cleanup
}
