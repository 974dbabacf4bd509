package workload

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/observers/wiretap"
)

// forbiddenName is the name of the resources that the tenant, a user with restricted ACLs, tries to create. No
// prefixed topic ACL matches this name.
const forbiddenName = "0-forbidden"

// forbiddenRequests returns modifying requests that the tenant must be denied. If such a request wrongly adds
// or deletes records, the checks of the clients' history report that. checkNoEffect looks for the other
// effects.
func forbiddenRequests(topic *client.Topic, nowMs int64) []kmsg.Request {
	const timeout = 3 * time.Second
	name := forbiddenName
	batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: nowMs, Key: []byte(name)}})
	return []kmsg.Request{
		client.ProduceRequest(topic, 0, 9, 1, batch),
		client.ProduceRequest(topic, 0, 13, -1, batch),
		&kmsg.FetchRequest{Version: 4, ReplicaID: 1, Topics: []kmsg.FetchRequestTopic{{
			Topic: topic.Name, Partitions: make([]kmsg.FetchRequestTopicPartition, 1),
		}}},
		wire.DeleteRecords(0, 0, topic.Name, 0, -1),
		wire.Commit(8, name, topic.Name, 0, 0),
		&kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}},
		wire.CreateTopic(7, timeout, name, 1, 1),
		wire.DeleteTopic(3, timeout, topic.Name),
		wire.DeleteTopicByID(timeout, topic.ID),
		wire.SetConfigs(0, kmsg.ConfigResourceTypeGroupConfig, name, [2]string{"consumer.session.timeout.ms", "50000"}),
		&kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: tenant, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}},
		quotaChange(name, 1),
	}
}

// deniedAPIs lists the APIs that need a permission on a group, a transactional id or the cluster. The tenant has none,
// and must get the error that Kafka gives for the type of the resource.
var deniedAPIs = []struct {
	err  error
	keys []kmsg.Key
}{
	{kerr.GroupAuthorizationFailed, []kmsg.Key{
		kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.SyncGroup, kmsg.DescribeGroups, kmsg.DeleteGroups,
		kmsg.OffsetDelete, kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe,
		kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.DescribeShareGroupOffsets,
		kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
	}},
	{kerr.TransactionalIDAuthorizationFailed, []kmsg.Key{
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.DescribeTransactions,
	}},
	{kerr.ClusterAuthorizationFailed, []kmsg.Key{
		kmsg.WriteTxnMarkers, kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments,
		kmsg.ListPartitionReassignments, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
		kmsg.DescribeQuorum, kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.ListConfigResources, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
		kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary,
	}},
}

// drawDenied returns a request of deniedAPIs in a version that addr offers, and its error. It returns nil if there is none.
func drawDenied(t *task.T, e *client.Env, addr string) (kmsg.Request, error) {
	apis := oneOf(e.Rand, deniedAPIs[0], deniedAPIs[0], deniedAPIs[1], deniedAPIs[2], deniedAPIs[2])
	key := oneOf(e.Rand, apis.keys...)
	offered, _ := e.Ask(t, addr, &kmsg.ApiVersionsRequest{})
	for _, k := range cmp.Or(offered, &kmsg.ApiVersionsResponse{}).ApiKeys {
		if req := key.Request(); k.ApiKey == req.Key() {
			fill(reflect.ValueOf(req).Elem())
			req.SetVersion(k.MinVersion + int16(e.Rand.IntN(int(min(k.MaxVersion, req.MaxVersion())-k.MinVersion)+1)))
			switch {
			case key == kmsg.AddPartitionsToTxn && req.GetVersion() >= 4: // only brokers send these versions
				return req, kerr.ClusterAuthorizationFailed
			case key == kmsg.DescribeLogDirs: // older versions have no error code
				req.SetVersion(max(req.GetVersion(), 3))
			}
			return req, apis.err
		}
	}
	return nil, nil
}

// fill sets every string in a request to forbiddenName, and gives every list one element.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(forbiddenName)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i))
			}
		}
	}
}

func (w *acls) sendForbidden(t *task.T, e *client.Env, addr string) {
	req, denial := drawDenied(t, e, addr)
	expected := []error{denial}
	if req == nil || e.Rand.IntN(3) == 0 {
		req = oneOf(e.Rand, forbiddenRequests(oneOf(e.Rand, w.r.Topics...), t.UnixMilli())...)
		expected = []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.UnknownTopicID}
	}
	if key := kmsg.Key(req.Key()); (key == kmsg.ConsumerGroupHeartbeat || key == kmsg.ConsumerGroupDescribe) && !hasConsumerProtocol(t, e, addr) {
		expected = append(expected, kerr.UnsupportedVersion) // Kafka checks group.version before the ACLs
	}
	resp := w.asTenant(e).Once(t, addr, req)
	if resp == nil {
		return
	}
	switch kmsg.Key(req.Key()) {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.IncrementalAlterConfigs, kmsg.CreateACLs, kmsg.AlterClientQuotas, kmsg.ElectLeaders,
		kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.UpdateFeatures,
		kmsg.UnregisterBroker, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter:
		// These requests are authorized by the controller. They may fail before that, if the controller is unreachable
		// or has lost its metadata disk.
		expected = append(expected, kerr.RequestTimedOut, kerr.NotController, kerr.KafkaStorageError)
	}
	w.r.Count(checker.Authorization, 1)
	if err := kerr.ErrorForCode(wiretap.FirstError(resp)); !slices.Contains(expected, err) {
		w.r.Failf(checker.ACLsEnforced, addr, "the tenant's %s v%d returned the error %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
}

// hasConsumerProtocol reports whether a broker says that group.version is at least 1.
func hasConsumerProtocol(t *task.T, e *client.Env, addr string) bool {
	resp, _ := e.Ask(t, addr, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "sim", ClientSoftwareVersion: "1"})
	return resp != nil && slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "group.version" && f.MaxVersionLevel >= 1
	})
}

// checkNoEffect checks that the broker at addr has no topic, configuration, group or quota that the tenant
// created.
func (w *acls) checkNoEffect(t *task.T, e *client.Env, addr string) error {
	resources, _ := e.Ask(t, addr, &kmsg.ListConfigResourcesRequest{Version: 1})
	groups, _ := e.Ask(t, addr, &kmsg.ListGroupsRequest{})
	filter := []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "client-id", Match: kmsg.StringPtr(forbiddenName)}}
	limits, _ := e.Ask(t, addr, &kmsg.DescribeClientQuotasRequest{Components: filter})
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
