package server

import (
	"testing"

	"seedlog/node/config"
)

// A node must accept the settings that `seedlog dev` writes.
func TestSettingsOfDev(t *testing.T) {
	nodes := []*devNode{
		{id: 1, Dir: "d/node-1", Broker: "127.0.0.1:9092", control: "127.0.0.1:9093"},
		{id: 2, Dir: "d/node-2", Broker: "127.0.0.1:9094", control: "127.0.0.1:9095"},
		{id: 3, Dir: "d/node-3", Broker: "127.0.0.1:9096", control: "127.0.0.1:9097"},
	}
	props, err := config.ParseProperties(nodes[1].properties(nodes, []string{"num.partitions=4", "ssl.key.password=a\\b\nc"}))
	if got := props["ssl.key.password"]; got != "a\\b\nc" {
		t.Errorf("a value of --set is read as %q", got)
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg, unknown, err := config.Parse(props)
	if err != nil || len(unknown) > 0 {
		t.Fatalf("%v, unknown %v", err, unknown)
	}
	if cfg.NodeID != 2 || cfg.NumPartitions != 4 || cfg.LogDirs[0] != "d/node-2/data" || cfg.Topic(nil).MinInsyncReplicas != 2 {
		t.Errorf("the node would run with other settings: %+v", cfg)
	}
}
