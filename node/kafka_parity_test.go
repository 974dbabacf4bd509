package node_test

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The tests in this file expect the results that Kafka 4.4 gives. testdata/e2e/interop/go/differential sends
// similar requests to a real Kafka.

// allErrorCodes returns the values of all ErrorCode fields in the struct v and its nested lists, in wire
// order.
func allErrorCodes(v reflect.Value) (codes []int16) {
	for field, value := range v.Fields() {
		if field.Name == "ErrorCode" {
			codes = append(codes, int16(value.Int()))
		} else if value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			for i := range value.Len() {
				codes = append(codes, allErrorCodes(value.Index(i))...)
			}
		}
	}
	return codes
}

func (w *raw) wantCodes(req kmsg.Request, want ...int16) {
	w.t.Helper()
	if got := allErrorCodes(reflect.ValueOf(w.ask(req)).Elem()); !slices.Equal(got, want) {
		w.t.Errorf("%s: %d error codes %.40s, want %d: %.40s", kmsg.NameForKey(req.Key()), len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// wantOnlyTopic checks that the cluster has one topic with one partition, and returns its id.
func (w *raw) wantOnlyTopic(name string) [16]byte {
	w.t.Helper()
	topics := w.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics
	if len(topics) != 1 || *topics[0].Topic != name || len(topics[0].Partitions) != 1 {
		w.t.Fatalf("want only %s with one partition, got %+v", name, topics)
	}
	return topics[0].TopicID
}

func TestAdminRequestsWithoutATimeout(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	w, timedOut := r.raw(), kerr.RequestTimedOut.Code
	for _, ms := range []int32{0, -1} {
		w.wantCodes(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: ms,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "y", NumPartitions: 1, ReplicationFactor: 1}}}, timedOut)
		w.wantCodes(&kmsg.CreatePartitionsRequest{TimeoutMillis: ms, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "x", Count: 2}}}, timedOut)
		w.wantCodes(&kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: ms, TopicNames: []string{"x"}}, timedOut)
		w.wantCodes(&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: ms}, 0)
		w.wantCodes(&kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: ms, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "eligible.leader.replicas.version", MaxVersionLevel: 1, UpgradeType: 1}}}, 0)
		w.wantOnlyTopic("x")
	}
}

func TestDuplicateEntriesInARequest(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	w := r.raw()
	invalid := kerr.InvalidRequest.Code
	ms := int32(stepTimeout.Milliseconds())
	topic := kmsg.CreateTopicsRequestTopic{Topic: "x", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "retention.ms", Value: new("100000")}, {Name: "retention.ms", Value: new("200000")}}}
	w.wantCodes(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: ms, Topics: []kmsg.CreateTopicsRequestTopic{topic, topic}}, invalid)
	w.wantCodes(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: ms, Topics: []kmsg.CreateTopicsRequestTopic{topic}}, 0)
	w.wantCodes(&kmsg.CreatePartitionsRequest{TimeoutMillis: ms,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "x", Count: 2}, {Topic: "x", Count: 2}}}, invalid)

	byName, byID := kmsg.DeleteTopicsRequestTopic{Topic: new("x")}, kmsg.DeleteTopicsRequestTopic{TopicID: w.wantOnlyTopic("x")}
	w.wantCodes(&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: ms, TopicNames: []string{"x", "x"}}, invalid)
	for _, list := range [][]kmsg.DeleteTopicsRequestTopic{{byName, byName, byName}, {byID, byID}, {byName, byID}, {byID, byName}} {
		w.wantCodes(&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: ms, Topics: list}, invalid)
	}
	w.wantOnlyTopic("x")

	w.wantCodes(&kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "x", Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 2)}}}, invalid)
	w.wantCodes(&kmsg.DeleteRecordsRequest{
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "x", Partitions: make([]kmsg.DeleteRecordsRequestTopicPartition, 2)}}}, 0)
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "x"}
	w.wantCodes(&kmsg.AlterConfigsRequest{Version: 1, Resources: []kmsg.AlterConfigsRequestResource{resource, resource}}, invalid, invalid)
	got := w.ask(&kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "x", ConfigNames: []string{"segment.ms"}},
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "x", ConfigNames: []string{"retention.ms"}},
	}}).(*kmsg.DescribeConfigsResponse).Resources
	if len(got) != 2 || *got[1].Configs[0].Value != "200000" {
		t.Errorf("want two results, the second with the last retention.ms: %+v", got)
	}
}

func TestInvalidDescribeTopicPartitionsCursor(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	for _, cursor := range []kmsg.DescribeTopicPartitionsRequestCursor{{Topic: "x", Partition: -1}, {Topic: "y"}} {
		r.raw().wantCodes(&kmsg.DescribeTopicPartitionsRequest{
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "x"}}, Cursor: &cursor}, kerr.InvalidRequest.Code)
	}
}

func TestRequestsForManyTopics(t *testing.T) {
	fullOnly(t)
	const topics = 60_000
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	describe, metadata := &kmsg.DescribeConfigsRequest{Version: 4}, &kmsg.MetadataRequest{Version: 12}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: int32(stepTimeout.Milliseconds())}
	for i := range topics {
		name := fmt.Sprintf("production.orders.payment-events.v1.%05d", i)
		describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		metadata.Topics = append(metadata.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		remove.TopicNames = append(remove.TopicNames, name)
	}
	w, unknown := r.raw(), slices.Repeat([]int16{kerr.UnknownTopicOrPartition.Code}, topics)
	w.wantCodes(describe, unknown...)
	w.wantCodes(remove, unknown...)
	w.wantCodes(metadata, append(unknown, 0)...) // the top-level code comes last
}

// A protocol string has at most 32,767 bytes. An error message must fit even if it quotes a name of that
// length.
func TestErrorMessagesFitIntoAString(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	w, name := r.raw(), strings.Repeat("x", math.MaxInt16)
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
	configs := w.ask(&kmsg.DescribeConfigsRequest{Version: 2, Resources: resources})
	users := w.ask(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: name}}})
	updates := []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: name, MaxVersionLevel: 1, UpgradeType: 1}}
	features := w.ask(&kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: 30_000, FeatureUpdates: updates})
	voter := w.ask(&kmsg.RemoveRaftVoterRequest{ClusterID: &name})
	for api, message := range map[string]*string{
		"DescribeConfigs":              configs.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorMessage,
		"DescribeUserScramCredentials": users.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].ErrorMessage,
		"UpdateFeatures":               features.(*kmsg.UpdateFeaturesResponse).ErrorMessage,
		"RemoveRaftVoter":              voter.(*kmsg.RemoveRaftVoterResponse).ErrorMessage,
	} {
		if message == nil || len(*message) > math.MaxInt16 {
			t.Errorf("%s has no error message that a string can hold", api)
		}
	}
}
