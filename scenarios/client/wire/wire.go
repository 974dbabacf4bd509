// Package wire builds the requests that several simulated clients send, and reads their responses. Fields that
// a function does not take have the protocol's defaults.
package wire

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Request is a request whose response has the type R. A function that takes one can return an R, so that its callers
// need no type assertion.
type Request[R kmsg.Response] interface {
	kmsg.Request
	RequestWith(context.Context, kmsg.Requestor) (R, error)
}

// Entry returns the first element of *list that matches. If there is none, it appends fresh.
func Entry[T any](list *[]T, fresh T, matches func(T) bool) *T {
	i := slices.IndexFunc(*list, matches)
	if i < 0 {
		i = len(*list)
		*list = append(*list, fresh)
	}
	return &(*list)[i]
}

func ms(d time.Duration) int32 { return int32(d.Milliseconds()) }

// FindCoordinator looks up a group (kind 0), a transactional ID (kind 1) or a share-partition (kind 2).
func FindCoordinator(version int16, kind int8, key string) *kmsg.FindCoordinatorRequest {
	return &kmsg.FindCoordinatorRequest{Version: version, CoordinatorType: kind, CoordinatorKey: key, CoordinatorKeys: []string{key}}
}

// Coordinator returns the address in a FindCoordinator response, or "" if resp is nil or has an error.
func Coordinator(resp kmsg.Response) string {
	r, ok := resp.(*kmsg.FindCoordinatorResponse)
	if ok && len(r.Coordinators) == 1 {
		r.ErrorCode = r.Coordinators[0].ErrorCode
		r.Host = r.Coordinators[0].Host
		r.Port = r.Coordinators[0].Port
	}
	if !ok || r.ErrorCode != 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d", r.Host, r.Port)
}

// NeedsOtherCoordinator reports whether an error code says that the coordinator is elsewhere, or not ready yet.
func NeedsOtherCoordinator(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code || code == kerr.CoordinatorLoadInProgress.Code
}

// Metadata describes the given topics, or all if there are none. It creates none from version 4.
func Metadata(version int16, topics ...string) *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{Version: version}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}

// Fetch reads up to 1 MiB of one partition. It also returns the request's entry for that partition.
func Fetch(version int16, topic string, id [16]byte, index int32, offset int64) (*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition) {
	req := kmsg.NewPtrFetchRequest()
	req.Version = version
	return req, AddFetch(req, topic, id, index, offset)
}

// AddFetch adds a partition to a Fetch, and returns its entry.
func AddFetch(req *kmsg.FetchRequest, topic string, id [16]byte, index int32, offset int64) *kmsg.FetchRequestTopicPartition {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = index
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1 << 20
	sameTopic := func(t kmsg.FetchRequestTopic) bool { return t.Topic == topic && t.TopicID == id }
	rt := Entry(&req.Topics, kmsg.FetchRequestTopic{Topic: topic, TopicID: id}, sameTopic)
	rt.Partitions = append(rt.Partitions, p)
	return &rt.Partitions[len(rt.Partitions)-1]
}

// AddProduce adds a partition's batch to a Produce.
func AddProduce(req *kmsg.ProduceRequest, topic string, id [16]byte, index int32, batch []byte) {
	sameTopic := func(t kmsg.ProduceRequestTopic) bool { return t.Topic == topic && t.TopicID == id }
	rt := Entry(&req.Topics, kmsg.ProduceRequestTopic{Topic: topic, TopicID: id}, sameTopic)
	rt.Partitions = append(rt.Partitions, kmsg.ProduceRequestTopicPartition{Partition: index, Records: batch})
}

// ListOffsets looks up a timestamp in one partition.
func ListOffsets(version int16, topic string, index int32, timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, TimeoutMillis: 30_000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: index, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
}

// EpochEnds is a consumer's OffsetForLeaderEpoch for epochs of one partition. current is the current leader epoch, or -1.
func EpochEnds(version int16, topic string, index, current int32, epochs ...int32) *kmsg.OffsetForLeaderEpochRequest {
	rt := kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic}
	for _, epoch := range epochs {
		rt.Partitions = append(rt.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: index, CurrentLeaderEpoch: current, LeaderEpoch: epoch})
	}
	return &kmsg.OffsetForLeaderEpochRequest{Version: version, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{rt}}
}

// DeleteRecords deletes a partition's records below an offset.
func DeleteRecords(version int16, timeout time.Duration, topic string, index int32, below int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{Version: version, TimeoutMillis: ms(timeout), Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: index, Offset: below}},
	}}}
}

// CreateTopic creates one topic.
func CreateTopic(version int16, timeout time.Duration, topic string, partitions int32, replication int16, configs ...[2]string) *kmsg.CreateTopicsRequest {
	rt := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: partitions, ReplicationFactor: replication}
	for _, kv := range configs {
		rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: kv[0], Value: &kv[1]})
	}
	return &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: ms(timeout), Topics: []kmsg.CreateTopicsRequestTopic{rt}}
}

// CreateAssigned creates one topic, with the given replicas for each partition.
func CreateAssigned(version int16, timeout time.Duration, topic string, assignment [][]int32, configs ...[2]string) *kmsg.CreateTopicsRequest {
	req := CreateTopic(version, timeout, topic, -1, -1, configs...)
	rt := &req.Topics[0]
	for i, replicas := range assignment {
		rt.ReplicaAssignment = append(rt.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	return req
}

// DeleteTopic deletes a topic by its name.
func DeleteTopic(version int16, timeout time.Duration, topic string) *kmsg.DeleteTopicsRequest {
	topics := []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}
	return &kmsg.DeleteTopicsRequest{Version: version, TimeoutMillis: ms(timeout), TopicNames: []string{topic}, Topics: topics}
}

// DeleteTopicByID deletes a topic by its ID.
func DeleteTopicByID(timeout time.Duration, id [16]byte) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: ms(timeout), Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
}

// CreatePartitions raises a topic's number of partitions to count.
func CreatePartitions(version int16, timeout time.Duration, topic string, count int32) *kmsg.CreatePartitionsRequest {
	topics := []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}
	return &kmsg.CreatePartitionsRequest{Version: version, TimeoutMillis: ms(timeout), Topics: topics}
}

// Reassign moves partitions to the target replicas, or cancels their moves if target is nil.
func Reassign(timeout time.Duration, topic string, target []int32, indexes ...int32) *kmsg.AlterPartitionAssignmentsRequest {
	req := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: ms(timeout), AllowReplicationFactorChange: true}
	for _, index := range indexes {
		AddReassignment(req, topic, index, target)
	}
	return req
}

// AddReassignment adds a partition's target replicas to an AlterPartitionReassignments.
func AddReassignment(req *kmsg.AlterPartitionAssignmentsRequest, topic string, index int32, target []int32) {
	sameTopic := func(t kmsg.AlterPartitionAssignmentsRequestTopic) bool { return t.Topic == topic }
	rt := Entry(&req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}, sameTopic)
	rt.Partitions = append(rt.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: index, Replicas: target})
}

// Elect asks for a preferred (kind 0) or unclean (kind 1) election.
func Elect(version int16, timeout time.Duration, kind int8, topic string, index int32) *kmsg.ElectLeadersRequest {
	topics := []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{index}}}
	return &kmsg.ElectLeadersRequest{Version: version, TimeoutMillis: ms(timeout), ElectionType: kind, Topics: topics}
}

// MoveReplica moves a broker's replica to one of its log directories.
func MoveReplica(version int16, topic string, index int32, dir string) *kmsg.AlterReplicaLogDirsRequest {
	return &kmsg.AlterReplicaLogDirsRequest{Version: version, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{index}}},
	}}}
}

// SetConfigs sets settings of one resource.
func SetConfigs(version int16, kind kmsg.ConfigResourceType, name string, settings ...[2]string) *kmsg.IncrementalAlterConfigsRequest {
	res := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, kv := range settings {
		res.Configs = append(res.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: kv[0], Value: &kv[1]})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Version: version, Resources: []kmsg.IncrementalAlterConfigsRequestResource{res}}
}

// ChangeConfig sets one setting of a resource, or removes it if value is nil.
func ChangeConfig(version int16, kind kmsg.ConfigResourceType, resource, name string, value *string) *kmsg.IncrementalAlterConfigsRequest {
	req := &kmsg.IncrementalAlterConfigsRequest{Version: version}
	AddConfigChange(req, kind, resource, name, value)
	return req
}

// AddConfigChange is like ChangeConfig, but adds the change to a request.
func AddConfigChange(req *kmsg.IncrementalAlterConfigsRequest, kind kmsg.ConfigResourceType, resource, name string, value *string) {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	same := func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
		return r.ResourceType == kind && r.ResourceName == resource
	}
	res := Entry(&req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}, same)
	res.Configs = append(res.Configs, change)
}

// DescribeProducers describes the producers of one partition.
func DescribeProducers(topic string, index int32) *kmsg.DescribeProducersRequest {
	return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{index}}}}
}

// DescribeTopicConfigs describes the named settings of a topic, or all if there are no names.
func DescribeTopicConfigs(version int16, topic string, names ...string) *kmsg.DescribeConfigsRequest {
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names}}
	return &kmsg.DescribeConfigsRequest{Version: version, Resources: resources}
}

// UpdateFeature sets a feature's level. kind is the upgrade type.
func UpdateFeature(version int16, timeout time.Duration, feature string, level int16, kind int8) *kmsg.UpdateFeaturesRequest {
	return &kmsg.UpdateFeaturesRequest{Version: version, TimeoutMillis: ms(timeout), FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{
		Feature: feature, MaxVersionLevel: level, UpgradeType: kind,
	}}}
}

// DescribeQuorum describes the metadata quorum.
func DescribeQuorum(version int16) *kmsg.DescribeQuorumRequest {
	return &kmsg.DescribeQuorumRequest{Version: version, Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}
}

// AddVoter adds a voter whose listener is called CONTROLLER.
func AddVoter(timeout time.Duration, id int32, directory [16]byte, host string, port uint16) *kmsg.AddRaftVoterRequest {
	return &kmsg.AddRaftVoterRequest{
		TimeoutMillis: ms(timeout), VoterID: id, VoterDirectoryID: directory, AckWhenCommitted: true,
		Listeners: []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: host, Port: port}},
	}
}
