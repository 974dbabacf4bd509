package node_test

// The tests in this file run a dedicated controller and two brokers, each role with its own settings.

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/config"
	"seedlog/node/meta"
)

// startDedicated starts controller 1 and the brokers 2 and 3.
func startDedicated(t *testing.T, onController, onBrokers map[string]string) *cluster {
	c := newCluster(t, 1, false, nil)
	controller := c.members[0]
	delete(controller.settings, "num.partitions")
	delete(controller.settings, "default.replication.factor")
	for i, addr := range freePorts(t, 2) {
		maps.Copy(c.addBroker(int32(2+i), addr).settings, onBrokers)
	}
	maps.Copy(controller.settings, onController)
	controller.settings["process.roles"] = "controller"
	controller.settings["listeners"] = "CONTROLLER://" + controller.control
	c.start()
	return c
}

func (c *cluster) raw(addr string) *raw { return (&running{t: c.t, addr: addr}).raw() }

// autoCreate has broker 2 create a topic, unless that exists, and returns its partitions.
func (c *cluster) autoCreate(version int16, topic string) (partitions []kmsg.MetadataResponseTopicPartition) {
	w := c.raw(c.members[1].broker)
	c.await("topic "+topic+" described", func() bool {
		req := &kmsg.MetadataRequest{Version: version, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		partitions = w.ask(req).(*kmsg.MetadataResponse).Topics[0].Partitions
		return len(partitions) > 0
	})
	return partitions
}

func setOnNode(id int, name, value string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
}

func TestAnAutomaticTopicGetsTheLargerDefaultsOfBothRoles(t *testing.T) {
	large := map[string]string{"num.partitions": "4", "default.replication.factor": "2"}
	small := map[string]string{"num.partitions": "2", "default.replication.factor": "1"}
	for name, files := range map[string][2]map[string]string{
		"only the brokers": {nil, large}, "only the controller": {large, nil},
		"larger on the brokers": {small, large}, "larger on the controller": {large, small},
	} {
		t.Run(name, func(t *testing.T) {
			got := startDedicated(t, files[0], files[1]).autoCreate(12, "orders")
			if len(got) != 4 || len(got[0].Replicas) != 2 {
				t.Errorf("%d partitions of %d replicas, want 4 of 2", len(got), len(got[0].Replicas))
			}
		})
	}
}

func TestBrokersWarnIfTheControllersMinISROverridesTheirs(t *testing.T) {
	for onController, want := range map[string]int{"1": 2, "2": 0} {
		t.Run(onController, func(t *testing.T) {
			c := startDedicated(t, map[string]string{"min.insync.replicas": onController}, map[string]string{"min.insync.replicas": "2"})
			if got := c.events.count("min-isr-overridden"); got != want {
				t.Errorf("%d warnings, want %d", got, want)
			}
		})
	}
}

func TestADedicatedControllerHasItsOwnDynamicSettings(t *testing.T) {
	c := startDedicated(t, nil, nil)
	w := c.raw(c.members[0].control)
	c.await("the setting accepted", func() bool { // the controller registers in the background
		return w.ask(setOnNode(1, "max.connections", "5000")).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0
	})
	describe := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{"max.connections"}},
	}}
	c.await("the setting applied", func() bool {
		return *w.ask(describe).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value == "5000"
	})
	w.wantCodes(setOnNode(9, "max.connections", "5000"), kerr.BrokerIDNotRegistered.Code)

	// A broker's TLS settings pass the controller, which cannot check them.
	c.raw(c.members[1].broker).wantCodes(setOnNode(2, "listener.name.other.ssl.keystore.type", "PEM"), 0)
}

func TestACordonByPathNeedsNoPeriodicHeartbeat(t *testing.T) {
	rare := map[string]string{"broker.heartbeat.interval.ms": "3600000", "broker.session.timeout.ms": "36000000"}
	c := startDedicated(t, rare, rare)
	broker := c.members[1]
	w := c.raw(broker.broker)
	w.wantCodes(&kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: 60_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: meta.MetadataVersionFeature, MaxVersionLevel: meta.MetadataVersion43IV0, UpgradeType: 1},
	}}, 0)
	creationGets := func(code int16) func() bool {
		req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "orders", NumPartitions: 1, ReplicationFactor: 2},
		}}
		return func() bool { return w.ask(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode == code }
	}
	w.wantCodes(setOnNode(2, config.CordonedLogDirs, broker.dir), 0)
	c.await("the cordon obeyed", creationGets(kerr.InvalidReplicationFactor.Code))
	w.wantCodes(setOnNode(2, config.CordonedLogDirs, ""), 0)
	c.await("the cordon lifted", creationGets(0))
}

func TestAFollowerLooksUpOffsetsOnlyForDebuggingClients(t *testing.T) {
	c := startDedicated(t, nil, map[string]string{"default.replication.factor": "2"})
	follower := c.autoCreate(12, "orders")[0].Replicas[1]
	w := c.raw(c.members[follower-1].broker)
	lookUp := func(replica, epoch int32, timestamp int64) kmsg.Request {
		return &kmsg.ListOffsetsRequest{Version: 8, ReplicaID: replica, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: epoch, Timestamp: timestamp}}},
		}}
	}
	c.await("the follower's log end", func() bool {
		return w.ask(lookUp(-2, -1, -1)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
	for _, timestamp := range []int64{0, -2, -3, -4} {
		w.wantCodes(lookUp(-2, -1, timestamp), 0)
		w.wantCodes(lookUp(-2, 0, timestamp), 0)
		w.wantCodes(lookUp(-1, 0, timestamp), kerr.NotLeaderForPartition.Code)
	}
	w.wantCodes(lookUp(-2, 0, -1), kerr.NotLeaderForPartition.Code) // a mirror's query
}

func TestMetadataVersion0OmitsReplicasThatAreDown(t *testing.T) {
	c := startDedicated(t, nil, map[string]string{"default.replication.factor": "2"})
	c.autoCreate(12, "orders")
	if err := c.members[2].stop(); err != nil {
		t.Fatal(err)
	}
	c.await("broker 3 fenced", func() bool { return len(c.autoCreate(12, "orders")[0].OfflineReplicas) == 1 })
	if p := c.autoCreate(0, "orders")[0]; p.ErrorCode != kerr.ReplicaNotAvailable.Code || !slices.Equal(p.Replicas, []int32{2}) {
		t.Errorf("version 0: %+v", p)
	}
	if p := c.autoCreate(1, "orders")[0]; p.ErrorCode != 0 || len(p.Replicas) != 2 {
		t.Errorf("version 1: %+v", p)
	}
}

func TestDescribeQuorumHasEmptyMessagesOnSuccess(t *testing.T) {
	c := startDedicated(t, nil, nil)
	resp := c.raw(c.members[1].broker).ask(&kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}).(*kmsg.DescribeQuorumResponse)
	for _, message := range []*string{resp.ErrorMessage, resp.Topics[0].Partitions[0].ErrorMessage} {
		if message == nil || *message != "" {
			t.Errorf("a message is not empty: %+v", resp)
		}
	}
}
