package random

import (
	"slices"
	"time"

	h "seedlog/scenarios/harness"
)

type features = []h.Feature

// These lists group related faults. Each string is the name of a fault in package fault.
var (
	crashes      = []string{"kill", "power-loss", "clean-restart", "triggered"}
	races        = []string{"lock-stall", "slow-files", "message-delay", "pause"}
	connections  = []string{"reset", "half-open", "clog", "stalled-reader"}
	files        = []string{"kill-in-recovery", "lost-derived-files", "unreadable-dir", "slow-files"}
	resources    = []string{"disk-full", "no-inodes", "disk-quota", "no-descriptors", "read-only", "foreign-file"}
	leaders      = []string{"leader-flips", "leader-round-trip", "absent-leader", "lagging-node", "isolated-broker", "broker-partition", "message-delay"}
	controllers  = []string{"controller-kill", "controller-pause", "isolated-broker", "broker-partition", "message-delay", "lagging-node"}
	losses       = []string{"kill-several", "power-loss-of-several", "wiped-disk", "outage-with-new-disk", "lost-replica", "flipped-last-offset"}
	coordinators = faults(crashes, races, leaders, []string{"disk-full"})
	stores       = []string{"store-outage", "store-errors-at-start", "bad-download", "stale-successor"}
)

// everywhere lists the features that a run of any profile may have: retention and compaction, changed settings, and
// disk errors.
var everywhere = features{h.Cleanup, h.AdminModels, h.SiteFaults, h.DiskErrors}

func faults(families ...[]string) []string { return slices.Concat(families...) }

var profiles = []profile{
	{"dense-log", "appends, reads, indexes and recovery", []int{1}, h.Profile{
		Always: features{h.Traffic},
		Maybe:  features{h.ReadModel, h.WriteModel, h.Trimming, h.Extremes, h.TopicChurn, h.SiteFaults},
		Faults: faults(crashes, crashes, files, races), Length: 6 * time.Second,
	}},
	{"dense-disks", "disk errors, full disks, damage and log directories", []int{1, 1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Operators},
		Maybe:  features{h.SeveralDirs, h.Damage, h.SiteFaults, h.DiskErrors, h.TopicChurn, h.Trimming, h.Procedures},
		Faults: faults(crashes, files, resources), Length: 6 * time.Second,
	}},
	{"dense-cleanup", "retention and compaction", []int{1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Cleanup},
		Maybe:  features{h.Trimming, h.SiteFaults, h.Damage, h.LongIdle, h.RecordBackup},
		Faults: faults(crashes, files, leaders, []string{"interrupted-copy"}), Length: 8 * time.Second,
	}},
	{"dense-requests", "connections, fetch sessions, and slow or invalid requests", []int{1}, h.Profile{
		Always: features{h.Traffic, h.ReadModel, h.FetchSessions},
		Maybe:  features{h.WriteModel, h.RudeClient, h.SlowClients, h.Repeater, h.Trimming, h.AdminModels, h.Drills},
		Faults: faults(connections, races), Length: 5 * time.Second,
	}},
	{"dense-admin", "topics, settings, credentials, ACLs and quotas", []int{1, 1, 3}, h.Profile{
		Always: features{h.AdminModels, h.TopicChurn},
		Maybe:  features{h.Traffic, h.Security, h.Quotas, h.Repeater, h.Snapshots},
		Faults: faults(crashes, races, controllers), Length: 6 * time.Second,
	}},
	{"dense-policies", "topic policies and the audit trail", []int{1, 3, 3}, h.Profile{
		Always: features{h.TopicPolicies},
		Maybe:  features{h.Security, h.Snapshots},
		Faults: faults(crashes, races, controllers), Length: 6 * time.Second,
	}},
	{"dense-transactions", "transactions", []int{1, 1, 1, 3}, h.Profile{
		Always: features{h.Transactions},
		Maybe:  features{h.Cleanup, h.RecordBackup},
		Faults: faults(coordinators, files), Length: 8 * time.Second,
	}},
	{"dense-classic-groups", "the classic group protocol and its offsets", []int{1, 1, 1, 1, 1, 3}, h.Profile{
		Always: features{h.GroupModel, h.Members},
		Maybe:  features{h.Traffic, h.Repeater, h.AdminModels, h.LongIdle},
		Faults: coordinators, Length: 10 * time.Second,
	}},
	{"dense-groups", "consumer and streams groups, migration and offset expiry", []int{1, 1, 1, 1, 1, 3}, h.Profile{
		Always: features{h.Groups},
		Maybe:  features{h.Streams},
		Faults: coordinators, Length: 12 * time.Second,
	}},
	{"dense-shares", "share groups and their state", []int{1, 1, 1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Shares},
		Maybe:  features{h.ShareState, h.Trimming, h.Transactions},
		Faults: coordinators, Length: 8 * time.Second,
	}},
	{"dense-replication", "leader changes, truncation and the ISR", []int{3, 3, 3, 4}, h.Profile{
		Always: features{h.Traffic},
		Maybe:  features{h.Trimming, h.ReplicaTrimming, h.FollowerReads, h.WriteModel, h.ReadModel, h.Repeater, h.ProducerFlood},
		Faults: faults(crashes, leaders, leaders, races, []string{"stalled-log", "lost-derived-files", "stale-dns"}), Length: 8 * time.Second,
	}},
	{"dense-repairs", "repairs of damaged segments from other replicas", []int{3}, h.Profile{
		Always: features{h.Traffic, h.Damage},
		Maybe:  features{h.Transactions, h.Cleanup, h.Trimming},
		Faults: faults(crashes, leaders), Length: 8 * time.Second,
	}},
	{"dense-elections", "elections after several replicas fail or lose data", []int{3, 4, 5}, h.Profile{
		Always: features{h.Traffic},
		Maybe:  features{h.Operators, h.Procedures, h.AdminModels, h.RecordBackup, h.UncleanElections},
		Faults: faults(crashes, losses, leaders, []string{"rolling-restart", "stale-dns"}), Length: 8 * time.Second,
	}},
	{"dense-quorum", "the metadata quorum, its voters, snapshots and feature levels", []int{3, 3, 4, 5}, h.Profile{
		Always: features{h.Operators, h.TopicChurn},
		Maybe:  features{h.Traffic, h.MixedBuilds, h.VoterChanges, h.Snapshots, h.AutoJoin, h.Repeater},
		Faults: faults(crashes, controllers, controllers, []string{"power-loss-of-several", "wiped-disk", "swapped-addresses", "stale-dns"}),
		Length: 10 * time.Second,
	}},
	{"dense-moves", "reassignments and planned moves", []int{4, 4, 5}, h.Profile{
		Always: features{h.Traffic, h.Operators},
		Maybe:  features{h.PlannedMoves, h.SeveralDirs, h.Procedures},
		Faults: faults(crashes, leaders), Length: 6 * time.Second,
	}},
	{"dense-tiering", "tiered storage", []int{1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Tiering},
		Maybe:  features{h.Trimming, h.ReadModel, h.Transactions, h.RecordBackup},
		Faults: faults(crashes, stores, leaders), Length: 8 * time.Second,
	}},
	{"drills", "the time that a calm cluster takes to react to one failure", []int{3, 3, 4, 5}, h.Profile{
		Always: features{h.Traffic, h.Drills},
		Faults: crashes, Length: time.Second / 2,
	}},
	{"restores", "a restore from the object store", []int{1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Tiering, h.Restore},
		Maybe:  features{h.Trimming, h.Transactions},
		Faults: faults(crashes, stores, leaders), Length: 4 * time.Second,
	}},
	{"rollbacks", "disks or an object store that are older than the other", []int{1, 1, 3}, h.Profile{
		Always: features{h.Traffic, h.Tiering, h.Rollback},
		Maybe:  features{h.Trimming, h.Transactions},
		Faults: faults(crashes, stores, leaders), Length: 4 * time.Second,
	}},
	{"quorum-recoveries", "recovery from the loss of most voters", []int{3, 3, 4, 5}, h.Profile{
		Always: features{h.Traffic, h.QuorumRecovery},
		Maybe:  features{h.Operators, h.TopicChurn, h.Tiering, h.AutoJoin, h.SeveralDirs, h.Cleanup, h.Repeater},
		Faults: faults(crashes, leaders), Length: 4 * time.Second,
	}},
}
