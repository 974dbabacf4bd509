package container

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/declared"
)

func TestOnlyALoneTestContainerLowersItsReplicas(t *testing.T) {
	const transactions, shares = "transaction.state.log.replication.factor", "share.coordinator.state.topic.replication.factor"
	for _, c := range []struct{ voters, offsetReplicas, txnReplicas, wantTxnReplicas, wantShareReplicas string }{
		{"1@localhost:9093", "1", "", "1", "1"},
		{"1@localhost:9093", "", "", "", ""},
		{"1@localhost:9093", "3", "", "", ""},
		{"1@kafka:9093", "1", "", "", "1"},
		{"1@kafka:9093", "1", "3", "3", ""},
		{"1@kafka:9093", "", "", "", ""},
		{"1@kafka:9093,2@other:9093", "1", "", "", ""},
	} {
		settings := map[string]string{
			"node.id": "1", "process.roles": "broker,controller", "controller.quorum.voters": c.voters,
			"listeners": "PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093", "controller.listener.names": "CONTROLLER",
		}
		if c.offsetReplicas != "" {
			settings["offsets.topic.replication.factor"] = c.offsetReplicas
		}
		if c.txnReplicas != "" {
			settings[transactions] = c.txnReplicas
		}
		var node testContainer
		node.flags.Settings.Base = settings
		node.adapt(&imageInputs{Settings: settings})
		if settings[transactions] != c.wantTxnReplicas || settings[shares] != c.wantShareReplicas {
			t.Errorf("%+v: got %v", c, settings)
		}
	}
}

// secondBrokerAt describes a cluster that a second broker joins at the given time.
type secondBrokerAt time.Time

func (at secondBrokerAt) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	brokers := make([]kmsg.DescribeClusterResponseBroker, 2)
	if time.Now().Before(time.Time(at)) {
		brokers = brokers[:1]
	}
	return &kmsg.DescribeClusterResponse{Brokers: brokers}, nil
}

func TestDeclaredTopicsKeepTheirReplicasIfABrokerJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]int16{10 * time.Second: 3, time.Hour: 1} {
			var log strings.Builder
			d := declarations{fitAfter: new(joinTimeout), file: &declared.File{Topics: []declared.Topic{{Name: "orders", Replicas: 3}}}}
			d.fitIfAlone(t.Context(), secondBrokerAt(time.Now().Add(delay)), slog.New(slog.NewTextHandler(&log, nil)))
			if got := d.file.Topics[0].Replicas; got != want || strings.Contains(log.String(), "one replica") != (want == 1) {
				t.Errorf("with a second broker after %v: %d replicas, and the log %q", delay, got, &log)
			}
		}
	})
}
