package scenarios

import "seedlog/scenarios/internal/harness"

// Probes are the places that a campaign of the swarm must reach, by the name of the node's
// event or of the run's own mark.
//
// Not here, because one node cannot come there: log-truncated is a follower's, a stray log is of
// a replica that was moved to another node (log-stray), and an append of a group is refused for
// want of replicas (group-append-refused). Nor can the swarm: it damages
// no stored bytes (log-corrupt, group-record-skipped),
// and its listeners never fail
// (accept-failed). The named scenarios come to some of these.
var Probes = []string{
	// The node's life.
	"loading", "node-state", "checkpoint-failed", "leader-began", "partition-failed",
	// Directories and logs.
	"ballast-released", "descriptors-exhausted", "dir-full", "log-damaged", "dir-writable", "foreign-file",
	"dir-offline", "log-created", "log-cut", "log-deleted",
	"log-compacted", "compaction-interrupted", "retention-applied", "cleanup-policy-changed",
	"index-rebuilt", "log-flushed", "log-offline", "log-recovered", "log-start-moved", "segment-deleted", "segment-rolled",
	"segment-point-stored",
	// Connections and requests.
	"connection-closed", "request-malformed", "authenticated", "authentication-failed", "sasl-session-expired",
	"authorization-denied", "quota-exceeded",
	// The metadata quorum.
	"metadata-snapshot", "quorum-failed", "quorum-leader-elected",
	// Groups.
	"group-member-fenced", "group-member-removed", "group-rebalanced", "group-shard-ended",
	"group-shard-loaded", "group-stable", "group-migrated", "group-offsets-expired",
	// Transactions.
	"txn-committed", "txn-timed-out", "txn-producer-fenced", "txn-id-expired", "txn-epoch-exhausted", "txn-append-refused",
	"txn-late-request", "txn-history-checked", "txn-failover-at-Empty", "txn-failover-at-Ongoing", "txn-failover-at-PrepareCommit",
	"txn-failover-at-PrepareAbort", "txn-failover-at-CompleteCommit", "txn-failover-at-CompleteAbort",
	// Tiered storage.
	"segment-uploaded", "local-segments-evicted", "remote-log-expired", "remote-objects-swept", "tiering-failed", "remote-read-failed",
	"tiering-disabled", "uploads-disabled", "tiering-enabled-again",
	// The run's own.
	"crash-in-recovery", "restart-after-offline",
}

// ClusterProbes are the places that a campaign of clusters must reach, beside those of one
// node: names of events, and marks that the run makes of several.
//
// Not here: empty-epoch-diverged and log-out-of-range need what the named scripts set up, and
// quorum-bad-records, quorum-bad-answer and quorum-truncation-refused a node that is not sound.
var ClusterProbes = []string{
	// The metadata quorum.
	"quorum-prospective", "quorum-candidate", "quorum-leader", "quorum-follower", "quorum-vote-granted", "quorum-quorum-lost", "quorum-diverged",
	"quorum-leader-resigned", "quorum-removed", "quorum-voter-added", "quorum-voter-removed", "quorum-version-raised",
	"metadata-log-truncated", "metadata-snapshot-installed", "election-within-election", "snapshot-installed-on-voter", "snapshot-read",
	"recovery-kept-folder",
	// Brokers.
	"broker-registered", "broker-fenced", "broker-unfenced", "broker-stopping", "feature-level", "rolling-restart",
	"power-loss-in-recovery", "voter-wiped",
	// Partitions.
	"isr-shrunk", "isr-shrunk-to-one", "isr-expanded", "isr-proposal-failed", "leader-recovered", "log-diverged", "follower-began",
	"fetcher-failed", "fetch-refused", "lawful-loss", "log-stray", "log-restarted-from-remote",
	"leader-online", "leader-preferred", "leader-elr", "leader-last-known", "leader-unclean", "leader-none", "leader-re-elected",
	"reassignment-begun", "reassignment-completed", "reassignment-cancelled", "reassignment-replaced", "reassignment-cancelled-after-failover",
}

// ProbesOf are the places that a campaign of a scenario must reach.
func ProbesOf(scenario string) []string {
	switch scenario {
	case "", harness.Swarm:
		return Probes
	case Cluster:
		return append(Probes[:len(Probes):len(Probes)], ClusterProbes...)
	}
	return nil
}
