package node

import (
	"seedlog/node/config"
	"seedlog/node/quorum"
)

// Stopped describes a node for a recovery of the quorum.
func Stopped(cfg *config.Config) quorum.StoppedNode {
	n := quorum.StoppedNode{
		NodeID: cfg.NodeID, LogDirs: cfg.LogDirs, MetadataLogDir: cfg.MetadataLogDir, Broker: cfg.IsBroker,
		StaticVoters: (&life{cfg: cfg}).quorumConfig().StaticVoters,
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
