package main

import (
	"fmt"
	"log"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	plainUsers = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw" ` +
		`user_admin="pw" user_allowed="pw" user_denied="pw" user_unknown="pw" user_limited="pw";`

	authorizerSettings = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
listeners=BROKER://$address,CONTROLLER://$controller
inter.broker.listener.name=BROKER
listener.security.protocol.map=BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
listener.name.broker.plain.sasl.jaas.config=` + plainUsers + `
listener.name.controller.plain.sasl.jaas.config=` + plainUsers
)

var authorizationAllowed = []allowance{
	{"AlterShareGroupOffsets v0: broker, no TOPIC*", "*TopicID: seedlog=set:false kafka=set:true",
		"Kafka reveals the id of a topic that the client may not see."},
	{"DescribeDelegationToken v3: controller*", "ErrorCode: seedlog=* kafka=UNKNOWN_SERVER_ERROR",
		"A Kafka controller lists this API but fails it for everyone."},
	{"DescribeUserSCRAMCredentials v0: controller*", "ErrorCode: seedlog=* kafka=UNKNOWN_SERVER_ERROR",
		"A Kafka controller lists this API but fails it for everyone."},
}

func user(name string) login { return login{user: name, password: "pw"} }

// An apiCall is a request whose response shows whether it was authorized. Where possible it
// changes nothing, so that every principal meets the same state.
type apiCall struct {
	key     kmsg.Key
	version int16
	body    string
	skip    string // response fields not to compare, because Kafka and Seedlog differ in them for every principal
}

const (
	partitionStructs = ` Topics:[{Topic:~a TopicID:$id-a Partitions:[{Partition:0}]} {Topic:~none TopicID:none Partitions:[{Partition:0}]}]`
	knownID          = ` Topics:[{TopicID:$id-a Partitions:[{Partition:0}]}]`
	unknownID        = ` Topics:[{TopicID:none Partitions:[{Partition:0}]}]`
	partitionLists   = ` Topics:[{Topic:~a Partitions:[0]} {Topic:~none Partitions:[0]}]`
	staleProducer    = `TransactionalID:~x ProducerID:999999 `
	configResources  = `Resources:[{ResourceType:2 ResourceName:~a} {ResourceType:2 ResourceName:~none} ` +
		`{ResourceType:4 ResourceName:1} {ResourceType:32 ResourceName:~g}]`
	anyACL         = `ResourceType:1 ResourcePatternType:1 Operation:1 PermissionType:1 `
	staleBroker    = `BrokerID:1 BrokerEpoch:999999`
	withOperations = ` IncludeClusterAuthorizedOperations:true IncludeTopicAuthorizedOperations:true`
)

var brokerCalls = []apiCall{
	{kmsg.Produce, 9, `Acks:1 Topics:[{Topic:~a Partitions:[{Records:$batch}]} {Topic:~none Partitions:[{Records:$batch}]}]`, ""},
	{kmsg.Produce, 13, `Acks:1 Topics:[{TopicID:$id-a Partitions:[{Records:$batch}]}]`, ""},
	{kmsg.Produce, 11, `TransactionID:~x Acks:-1 Topics:[{Topic:~a Partitions:[{Records:$txnBatch}]}]`, ""},
	{kmsg.Fetch, 12, `ReplicaID:-1` + partitionStructs, ""},
	{kmsg.Fetch, 17, knownID, ""},
	{kmsg.Fetch, 17, unknownID, ""},
	{kmsg.Fetch, 12, `ReplicaID:7` + partitionStructs, ""},
	{kmsg.ListOffsets, 7, `ReplicaID:-1 Topics:[{Topic:~a Partitions:[{Timestamp:-1}]} {Topic:~none Partitions:[{Timestamp:-1}]}]`, ""},
	{kmsg.Metadata, 10, withOperations, ""},
	{kmsg.Metadata, 9, `Topics:[{Topic:~a} {Topic:~none}]` + withOperations, ""},
	{kmsg.Metadata, 12, `Topics:[{TopicID:$id-a}]`, ""},
	{kmsg.Metadata, 12, `Topics:[{TopicID:none}]`, ""},
	{kmsg.Metadata, 11, `AllowAutoTopicCreation:true Topics:[{Topic:~in/valid}]`, ""},
	{kmsg.OffsetCommit, 8, `Group:~g` + partitionStructs, ""},
	{kmsg.OffsetCommit, 10, `Group:~g` + knownID, ""},
	{kmsg.OffsetCommit, 10, `Group:~g` + unknownID, ""},
	{kmsg.OffsetFetch, 1, `Group:~g` + partitionLists, ""},
	{kmsg.OffsetFetch, 7, `Group:~g`, ""},
	{kmsg.OffsetFetch, 10, `Groups:[{Group:~g Topics:[{TopicID:$id-a Partitions:[0]}]}]`, ""},
	{kmsg.FindCoordinator, 3, `CoordinatorKey:~g`, ""},
	{kmsg.FindCoordinator, 4, `CoordinatorType:1 CoordinatorKeys:[~x]`, ""},
	{kmsg.JoinGroup, 9, `Group:~g SessionTimeoutMillis:1`, ""},
	{kmsg.Heartbeat, 4, `Group:~g MemberID:m`, ""},
	{kmsg.LeaveGroup, 5, `Group:~g Members:[{MemberID:m}]`, ""},
	{kmsg.SyncGroup, 4, `Group:~g MemberID:m`, ""},
	{kmsg.DescribeGroups, 5, `Groups:[~g] IncludeAuthorizedOperations:true`, ""},
	{kmsg.ListGroups, 3, ``, ""},
	{kmsg.DeleteRecords, 2, `Topics:[{Topic:~a Partitions:[{Offset:0}]} {Topic:~none Partitions:[{Offset:0}]}]`, ""},
	{kmsg.InitProducerID, 4, ``, ""},
	{kmsg.InitProducerID, 5, `TransactionalID:~x TransactionTimeoutMillis:-1`, ""},
	{kmsg.OffsetForLeaderEpoch, 4, `Topics:[{Topic:~a Partitions:[{Partition:0}]} {Topic:~none Partitions:[{Partition:0}]}]`, ""},
	{kmsg.AddPartitionsToTxn, 3, staleProducer + partitionLists, ""},
	{kmsg.AddPartitionsToTxn, 4, `Transactions:[{` + staleProducer + partitionLists + `}]`, ""},
	{kmsg.AddPartitionsToTxn, 2, staleProducer + `Topics:[{Topic:__consumer_offsets Partitions:[0]}]`, ""},
	{kmsg.AddOffsetsToTxn, 3, staleProducer + `Group:~g`, ""},
	{kmsg.EndTxn, 3, staleProducer, ""},
	{kmsg.WriteTxnMarkers, 1, `Markers:[{ProducerID:1 Topics:[{Topic:~none Partitions:[0]}]}]`, ""},
	{kmsg.TxnOffsetCommit, 3, staleProducer + `Group:~g` + partitionStructs, ""},
	{kmsg.AlterReplicaLogDirs, 2, `Dirs:[{Dir:/~none Topics:[{Topic:~a Partitions:[0]}]}]`, ""},
	{kmsg.DescribeLogDirs, 4, `Topics:[]`, ""},
	{kmsg.DeleteGroups, 2, `Groups:[~none]`, ""},
	{kmsg.OffsetDelete, 0, `Group:~g Topics:[{Topic:~a Partitions:[{Partition:1}]} {Topic:~none Partitions:[{Partition:0}]}]`, ""},
	{kmsg.DescribeClientQuotas, 1, ``, ""},
	{kmsg.DescribeCluster, 1, `IncludeClusterAuthorizedOperations:true`, ""},
	{kmsg.DescribeProducers, 0, partitionLists, ""},
	{kmsg.DescribeTransactions, 0, `TransactionalIDs:[~x]`, "StartTimestamp"},
	{kmsg.ListTransactions, 1, ``, ""},
	{kmsg.ConsumerGroupHeartbeat, 1, `Group:~c MemberID:other MemberEpoch:1 SubscribedTopicNames:[~a]`, ""},
	{kmsg.ConsumerGroupDescribe, 1, `Groups:[~c] IncludeAuthorizedOperations:true`, "Members State Epoch AssignmentEpoch"},
	{kmsg.StreamsGroupHeartbeat, 1, `Group:~c MemberID:m` + joining(`{SourceTopics:[~a]}`), ""},
	{kmsg.StreamsGroupDescribe, 1, `Groups:[~c]`, ""},
	{kmsg.StreamsGroupTopologyDescriptionUpdate, 0, `Group:~c MemberID:m`, ""},
	{kmsg.ShareGroupHeartbeat, 1, `GroupID:~queue MemberID:other MemberEpoch:1 SubscribedTopicNames:[~a]`, ""},
	{kmsg.ShareGroupDescribe, 1, `GroupIDs:[~queue] IncludeAuthorizedOperations:true`, "Members GroupEpoch AssignmentEpoch"},
	{kmsg.ShareFetch, 2, fetchIdle, ""},
	{kmsg.ShareAcknowledge, 2,
		`GroupID:~idle MemberID:m ShareSessionEpoch:-1 Topics:[{TopicID:$id-empty Partitions:[{AcknowledgementBatches:[{AcknowledgeTypes:[1]}]}]}]`, ""},
	{kmsg.DescribeShareGroupOffsets, 1, `Groups:[{GroupID:~queue} {GroupID:~none` + partitionLists + `}]`, ""},
	{kmsg.AlterShareGroupOffsets, 0, `GroupID:~reset Topics:[{Topic:~a Partitions:[{}]} {Topic:~none Partitions:[{}]}]`, ""},
	{kmsg.DeleteShareGroupOffsets, 0, `GroupID:~idle Topics:[{Topic:~a} {Topic:~none}]`, ""},
	{kmsg.ListConfigResources, 1, `ResourceTypes:[4]`, ""},
	{kmsg.DescribeTopicPartitions, 0, `Topics:[{Topic:~a} {Topic:~none}]`, ""},
	{kmsg.DescribeTopicPartitions, 0, ``, ""},
	{kmsg.FindCoordinator, 6, `CoordinatorType:2 CoordinatorKeys:[invalid]`, ""},
	{kmsg.InitializeShareGroupState, 0, `GroupID:~s` + unknownID, ""},
	{kmsg.ReadShareGroupState, 0, `GroupID:~s` + unknownID, ""},
	{kmsg.WriteShareGroupState, 0, `GroupID:~s` + unknownID, ""},
	{kmsg.DeleteShareGroupState, 0, `GroupID:~s` + unknownID, ""},
	{kmsg.ReadShareGroupStateSummary, 0, `GroupID:~s` + unknownID, ""},
}

// sharedCalls are the requests that both the broker listener and the controller listener serve.
var sharedCalls = []apiCall{
	{kmsg.ApiVersions, 0, ``, "ApiKeys"},
	{kmsg.SASLAuthenticate, 2, ``, ""},
	{kmsg.CreateDelegationToken, 3, `OwnerPrincipalType:User OwnerPrincipalName:none`, ""},
	{kmsg.RenewDelegationToken, 2, `HMAC:none`, ""},
	{kmsg.ExpireDelegationToken, 2, `HMAC:none`, ""},
	{kmsg.DescribeDelegationToken, 3, ``, ""},
	{kmsg.CreateTopics, 6,
		`ValidateOnly:true Topics:[{Topic:~new NumPartitions:1 ReplicationFactor:1} {Topic:~a NumPartitions:1 ReplicationFactor:1}]`, "Configs"},
	{kmsg.DeleteTopics, 6, `Topics:[{Topic:~none}]`, ""},
	{kmsg.DeleteTopics, 6, `Topics:[{TopicID:none}]`, ""},
	{kmsg.DescribeACLs, 3, anyACL + `Principal:'User:none'`, ""},
	{kmsg.CreateACLs, 3, `Creations:[{ResourceType:4 ResourceName:wrong Principal:'User:none' Host:* Operation:2 PermissionType:3}]`, ""},
	{kmsg.DeleteACLs, 3, `Filters:[{` + anyACL + `Principal:'User:none'}]`, ""},
	{kmsg.DescribeConfigs, 4, configResources, "Configs"},
	{kmsg.AlterConfigs, 2, `ValidateOnly:true ` + configResources, ""},
	{kmsg.IncrementalAlterConfigs, 1, configResources, ""},
	{kmsg.CreatePartitions, 3, `ValidateOnly:true Topics:[{Topic:~a Count:3} {Topic:~none Count:3}]`, ""},
	{kmsg.ElectLeaders, 2, partitionLists, ""},
	{kmsg.AlterPartitionAssignments, 0, `Topics:[{Topic:~a Partitions:[{Partition:0}]}]`, ""},
	{kmsg.ListPartitionReassignments, 0, ``, ""},
	{kmsg.AlterClientQuotas, 1, `ValidateOnly:true Entries:[{Entity:[{Type:user}] Ops:[{Key:request_percentage Value:1}]}]`, ""},
	{kmsg.DescribeUserSCRAMCredentials, 0, `Users:[{Name:none}]`, ""},
	{kmsg.AlterUserSCRAMCredentials, 0, `Deletions:[{Name:none Mechanism:1}]`, ""},
	{kmsg.DescribeQuorum, 1, `Topics:[{Topic:__cluster_metadata Partitions:[{Partition:0}]}]`, "Topics"},
	{kmsg.UpdateFeatures, 2, `ValidateOnly:true FeatureUpdates:[{Feature:none MaxVersionLevel:1 UpgradeType:1}]`, ""},
	{kmsg.UnregisterController, 0, `ControllerID:$active`, ""},
	{kmsg.UnregisterBroker, 0, `BrokerID:99`, ""},
	{kmsg.AddRaftVoter, 0, `ClusterID:other TimeoutMillis:30000`, ""},
	{kmsg.RemoveRaftVoter, 0, `ClusterID:other`, ""},
	{kmsg.SASLHandshake, 1, `Mechanism:PLAIN`, ""},
}

var controllerCalls = []apiCall{
	{kmsg.Fetch, 17, `ClusterID:other`, ""},
	{kmsg.Vote, 1, `ClusterID:other`, ""},
	{kmsg.BeginQuorumEpoch, 1, `ClusterID:other`, ""},
	{kmsg.EndQuorumEpoch, 1, `ClusterID:other`, ""},
	{kmsg.FetchSnapshot, 1, `ClusterID:other`, ""},
	{kmsg.UpdateRaftVoter, 0, `ClusterID:other`, ""},
	{kmsg.AlterPartition, 3, staleBroker + knownID, ""},
	{kmsg.BrokerRegistration, 3, `BrokerID:99 ClusterID:other`, ""},
	{kmsg.BrokerHeartbeat, 1, staleBroker, ""},
	{kmsg.AllocateProducerIDs, 0, staleBroker, ""},
	{kmsg.AssignReplicasToDirs, 0, staleBroker, ""},
	{kmsg.ControllerRegistration, 0, `ControllerID:99 Features:[{Name:metadata.version MinSupportedVersion:1 MaxSupportedVersion:99}]`, ""},
	{kmsg.DescribeCluster, 1, `EndpointType:2 IncludeClusterAuthorizedOperations:true`, "Brokers"},
	{kmsg.Envelope, 0, `RequestData:$forwarded RequestPrincipal:$principal ClientHostAddress:$host`, ""},
	{kmsg.Envelope, 0, `RequestData:$forwarded RequestPrincipal:x ClientHostAddress:$host`, ""},
}

// grant returns ACLs, as the text of CreateACLs entries, that allow or deny the named user one operation on
// all resources of the given types.
func grant(name string, permission kmsg.ACLPermissionType, op kmsg.ACLOperation, types ...kmsg.ACLResourceType) (acls string) {
	for _, t := range types {
		resource := "*"
		if t == kmsg.ACLResourceTypeCluster {
			resource = "kafka-cluster"
		}
		acls += fmt.Sprintf(`{ResourceType:%d ResourceName:%s Principal:'User:%s' Host:* Operation:%d PermissionType:%d}`, t, resource, name, op, permission)
	}
	return acls
}

// setACLs replaces all ACLs.
func (p *pair) setACLs(acls string) {
	p.as(user("admin"))
	p.each(func(b *broker) {
		b.retry(kmsg.DeleteACLs, 3, `Filters:[{`+anyACL+`}]`)
		b.retry(kmsg.CreateACLs, 3, `Creations:[`+acls+`]`)
		b.settle()
	})
}

// authorization calls every API of the broker and controller listeners as an allowed, a denied and an unknown
// principal, and then as a principal that is allowed only one ACL operation at a time.
func authorization(p *pair) {
	const allow, deny, all = kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny, kmsg.ACLOperationAll
	types := []kmsg.ACLResourceType{kmsg.ACLResourceTypeCluster, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId}
	prepareResources(p)
	p.setACLs(grant("allowed", allow, all, types...) + grant("denied", allow, all, types...) + grant("denied", deny, all, types...))
	for _, name := range []string{"allowed", "denied", "unknown"} {
		callEverything(p, name, "everything")
	}
	for op := kmsg.ACLOperationRead; op <= kmsg.ACLOperationIdempotentWrite; op++ {
		p.setACLs(grant("limited", allow, op, types[0]))
		callEverything(p, "limited", op.String()+" on the cluster")
		p.setACLs(grant("limited", allow, op, types[1:]...))
		callEverything(p, "limited", op.String()+" on the rest")
	}
	for _, t := range types[1:] {
		p.setACLs(grant("limited", allow, all, types[1:]...) + grant("limited", deny, all, t))
		callEverything(p, "limited", "no "+t.String())
	}
}

// prepareResources creates the topic ~a, the groups ~g and ~c, and the open transaction ~x.
func prepareResources(p *pair) {
	p.create("a", 2, "")
	prepareShareGroups(p)
	p.set("$batch", batch())
	p.set("$txnBatch", batch(attributes(16), producedBy(999999, 0, 0)))
	inner := &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"none"}, TimeoutMillis: 30000}
	p.set("$forwarded", kmsg.NewRequestFormatter().AppendRequest(nil, inner, 7)[4:])
	p.set("$principal", []byte("\x00\x00\x05User\x08unknown\x00\x00"))
	p.set("$host", []byte{127, 0, 0, 1})
	p.each(func(b *broker) {
		b.retry(kmsg.OffsetCommit, 8, `Group:~g Topics:[{Topic:~a Partitions:[{Offset:0}]}]`)
		b.retry(kmsg.FindCoordinator, 3, `CoordinatorType:1 CoordinatorKey:~x`)
		b.retry(kmsg.InitProducerID, 4, `TransactionalID:~x TransactionTimeoutMillis:900000`)
		b.retry(kmsg.AddPartitionsToTxn, 3, `TransactionalID:~x ProducerID:$producer ProducerEpoch:$epoch Topics:[{Topic:~a Partitions:[1]}]`)
	})
}

const (
	joinQueue = `GroupID:~queue MemberID:m SubscribedTopicNames:[~a]`
	fetchIdle = `GroupID:~idle MemberID:m MaxWaitMillis:100 MaxBytes:1 MaxRecords:1 Topics:[{TopicID:$id-empty Partitions:[{}]}]`
)

// prepareShareGroups creates three share groups: "~queue", with a member that has been assigned partitions,
// and "~idle" and "~reset", without members.
func prepareShareGroups(p *pair) {
	p.create("empty", 1, "")
	p.each(func(b *broker) {
		b.await("an assignment", func() bool { return len(only(flatten(b.do(kmsg.ShareGroupHeartbeat, 1, joinQueue)), "TopicID")) > 0 })
		for _, g := range []string{"~idle", "~reset"} {
			b.retry(kmsg.AlterShareGroupOffsets, 0, `GroupID:`+g+` Topics:[{Topic:~empty Partitions:[{}]}]`)
		}
		// Poll, because Kafka leaves a partition out of its ShareFetch responses until it has loaded the group's
		// state.
		b.await("share state", func() bool { return len(only(flatten(b.do(kmsg.ShareFetch, 2, fetchIdle)), "TopicID")) > 0 })
		b.do(kmsg.ShareAcknowledge, 2, `GroupID:~idle MemberID:m ShareSessionEpoch:-1`)
	})
}

func callEverything(p *pair, name, rights string) {
	p.as(user("admin"))
	p.each(func(b *broker) {
		b.retry(kmsg.ConsumerGroupHeartbeat, 1, `Group:~c MemberID:m RebalanceTimeoutMillis:60000 SubscribedTopicNames:[~a] Topics:[]`)
		b.retry(kmsg.ShareGroupHeartbeat, 1, joinQueue)
		b.do(kmsg.CreateTopics, 7, `Topics:[{Topic:~byname NumPartitions:1 ReplicationFactor:1} {Topic:~byid NumPartitions:1 ReplicationFactor:1}]`)
	})
	l := user(name)
	p.as(l)
	p.change("existing, "+rights, kmsg.DeleteTopics, 6, `Topics:[{Topic:~byname}]`)
	p.change("by id, "+rights, kmsg.DeleteTopics, 6, `Topics:[{TopicID:$id-byid}]`)
	callListener(p, "broker, "+rights, slices.Concat(brokerCalls, sharedCalls))
	l.controller = true
	p.as(l)
	callListener(p, "controller, "+rights, slices.Concat(controllerCalls, sharedCalls))
}

// callListener sends the given requests to both brokers and compares the responses. It exits the program if
// Seedlog's ApiVersions response lists an API for which no request is given.
func callListener(p *pair, name string, calls []apiCall) {
	for _, api := range p.seedlog.do(kmsg.ApiVersions, 0, ``).(*kmsg.ApiVersionsResponse).ApiKeys {
		if !slices.ContainsFunc(calls, func(c apiCall) bool { return c.key.Int16() == api.ApiKey }) {
			log.Fatalf("%s: no call for %s", name, kmsg.NameForKey(api.ApiKey))
		}
	}
	for _, c := range calls {
		p.send(name, c.key, c.version, c.body, strings.Fields(c.skip)...)
	}
}
