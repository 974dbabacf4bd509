package workload

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/internal/dial"
)

// forbiddenName is the name of the resources that the tenant, a user with restricted ACLs, tries to create. No
// prefixed topic ACL matches this name.
const forbiddenName = "0-forbidden"

// forbiddenRequests returns modifying requests that the tenant must be denied. If such a request wrongly adds
// or deletes records, the checks of the clients' history report that. checkNoEffect looks for the other
// effects.
func forbiddenRequests(topic *client.Topic, nowMs int64) []kmsg.Request {
	const timeoutMs = 3000
	name := forbiddenName
	batch := client.Encode(client.BatchSpec{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, []client.Record{{Timestamp: nowMs, Key: []byte(name)}})
	return []kmsg.Request{
		client.ProduceRequest(topic, 0, 9, 1, batch),
		client.ProduceRequest(topic, 0, 13, -1, batch),
		&kmsg.FetchRequest{Version: 4, ReplicaID: 1, Topics: []kmsg.FetchRequestTopic{{Topic: topic.Name, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}},
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic.Name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}},
		&kmsg.OffsetCommitRequest{Version: 8, Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic.Name, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}},
		&kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}},
		&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: timeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}},
		&kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: timeoutMs, TopicNames: []string{topic.Name}},
		&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.ID}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: kmsg.StringPtr("50000")}},
		}}},
		&kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: tenant, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}},
		quotaChange(name, 1),
	}
}

func (w *acls) sendForbidden(t *task.T, e *client.Env, addr string) {
	req := oneOf(e.Rand, forbiddenRequests(oneOf(e.Rand, w.r.Topics...), t.UnixMilli())...)
	resp := dial.Once(t, w.asTenant(e), addr, req)
	if resp == nil {
		return
	}
	expected := []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.UnknownTopicID}
	switch kmsg.Key(req.Key()) {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.IncrementalAlterConfigs, kmsg.CreateACLs, kmsg.AlterClientQuotas:
		// These requests are authorized by the controller. They may fail before that, if the controller is unreachable
		// or has lost its metadata disk.
		expected = append(expected, kerr.RequestTimedOut, kerr.NotController, kerr.KafkaStorageError)
	}
	w.r.Count(checker.Authorization, 1)
	if err := kerr.ErrorForCode(firstErrorCode(reflect.ValueOf(resp).Elem())); !slices.Contains(expected, err) {
		w.r.Failf(checker.ACLsEnforced, addr, "the tenant's %s v%d returned the error %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
}

// firstErrorCode returns the first non-zero ErrorCode in a response, or 0. It searches the top level and,
// recursively, the first element of each list.
func firstErrorCode(v reflect.Value) (code int16) {
	if f := v.FieldByName("ErrorCode"); f.IsValid() {
		code = int16(f.Int())
	}
	for i := 0; code == 0 && i < v.NumField(); i++ {
		if f := v.Field(i); f.Kind() == reflect.Slice && f.Len() > 0 && f.Index(0).Kind() == reflect.Struct {
			code = firstErrorCode(f.Index(0))
		}
	}
	return code
}

// checkNoEffect checks that the broker at addr has no topic, configuration, group or quota that the tenant
// created.
func (w *acls) checkNoEffect(t *task.T, e *client.Env, addr string) error {
	resources, _ := dial.Once(t, e, addr, &kmsg.ListConfigResourcesRequest{Version: 1}).(*kmsg.ListConfigResourcesResponse)
	groups, _ := dial.Once(t, e, addr, &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse)
	filter := []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "client-id", Match: kmsg.StringPtr(forbiddenName)}}
	limits, _ := dial.Once(t, e, addr, &kmsg.DescribeClientQuotasRequest{Components: filter}).(*kmsg.DescribeClientQuotasResponse)
	switch {
	case resources == nil, groups == nil, limits == nil:
		return errors.New("no response")
	case len(limits.Entries) > 0,
		slices.ContainsFunc(groups.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == forbiddenName }),
		slices.ContainsFunc(resources.ConfigResources, func(r kmsg.ListConfigResourcesResponseConfigResource) bool { return r.Name == forbiddenName }):
		return fmt.Errorf("a denied request created %s: %v %v %v", forbiddenName, resources.ConfigResources, groups.Groups, limits.Entries)
	}
	return nil
}
