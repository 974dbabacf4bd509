package node

import (
	"slices"

	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/quorum/offline"
	"seedlog/node/raft"
	"seedlog/storage"
)

// quorumConfig derives the metadata quorum's settings from c. It leaves the fields Identity and Endpoints
// unset.
func quorumConfig(c *config.Config) quorum.Config {
	cfg := quorum.Config{
		NodeID: c.NodeID, SnapshotBytes: c.MetadataSnapshotBytes,
		Features: c.Features, Observer: !c.IsController, Bootstrap: c.BootstrapServers,
		ElectionTimeout: millis(c.ControllerElectionTimeoutMs), ElectionBackoffMax: millis(c.ControllerElectionBackoffMs),
		FetchTimeout: millis(c.ControllerFetchTimeoutMs), RequestTimeout: millis(c.ControllerRequestTimeoutMs),
		OutageTime:   c.OutageTime(),
		EnforcesACLs: c.Authorizer.Enabled,
		FastFailover: c.FastFailover,
		RetryBackoff: millis(c.ControllerRetryBackoffMs),
	}
	log := c.MetadataLog()
	cfg.SnapshotInterval = millis(log.SnapshotIntervalMs)
	cfg.FetchMaxBytes = log.FetchMaxBytes
	cfg.FetchSnapshotMaxBytes = log.FetchSnapshotMaxBytes
	if log.RetentionSet {
		cfg.Retention = &quorum.Retention{Bytes: log.RetentionBytes, Ms: log.RetentionMs}
	}
	cfg.Guessed = slices.ContainsFunc(c.AdvertisedControllers(), config.Listener.Everywhere)
	if names := c.ControllerListeners; len(names) > 0 {
		cfg.Listener = names[0]
	}
	for _, v := range c.Voters {
		at := []config.Listener{{Name: cfg.Listener, Host: v.Host, Port: v.Port}}
		cfg.StaticVoters = append(cfg.StaticVoters, raft.Voter{
			Key: raft.ReplicaKey{ID: v.ID}, Endpoints: endpoints(at), MaxKRaftVersion: meta.KRaftVersion,
		})
	}
	return cfg
}

func endpoints(list []config.Listener) []raft.Endpoint {
	var out []raft.Endpoint
	for _, l := range list {
		out = append(out, raft.Endpoint{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return out
}

// metadataLogConfig returns the log settings that Kafka uses for the metadata log.
func metadataLogConfig(c config.MetadataLog) storage.Config {
	return storage.Config{
		SegmentBytes: int32(c.SegmentBytes), MaxMessageBytes: 8 << 20,
		SegmentMs: c.SegmentMs, RetentionMs: -1, RetentionBytes: -1,
	}
}

// Stopped returns the settings in cfg that offline.ExportNode and offline.ApplyRecovery need to work on the node
// while it is not running.
func Stopped(cfg *config.Config) offline.StoppedNode {
	n := offline.StoppedNode{
		NodeID: cfg.NodeID, LogDirs: cfg.LogDirs, MetadataLogDir: cfg.MetadataLogDir, Broker: cfg.IsBroker,
		StaticVoters: quorumConfig(cfg).StaticVoters,
	}
	if !cfg.IsController {
		return n
	}
	listeners := cfg.AdvertisedControllers()
	for i := range listeners {
		if listeners[i].Everywhere() {
			listeners[i].Host = ""
		}
	}
	n.Endpoints = endpoints(listeners)
	return n
}
