package server

import (
	"testing"

	"seedlog/cmd/seedlog/internal/image"
)

func TestOnlyALoneTestContainerLowersItsReplicas(t *testing.T) {
	for _, c := range []struct{ voters, offsetReplicas, wantShareReplicas string }{
		{"1@localhost:9093", "", "1"},
		{"1@kafka:9093", "1", "1"},
		{"1@kafka:9093", "", ""},
		{"1@localhost:9093", "3", ""},
		{"1@kafka:9093,2@other:9093", "1", ""},
	} {
		var node testContainer
		node.base = map[string]string{
			"node.id": "1", "process.roles": "broker,controller", "controller.quorum.voters": c.voters,
			"listeners": "PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093", "controller.listener.names": "CONTROLLER",
		}
		if c.offsetReplicas != "" {
			node.base["offsets.topic.replication.factor"] = c.offsetReplicas
		}
		node.adapt(&image.Inputs{Settings: node.base})
		if got := node.base["share.coordinator.state.topic.replication.factor"]; got != c.wantShareReplicas {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
