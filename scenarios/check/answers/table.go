package answers

// This file has a row for each API that a node serves. The errors of a row are those that Kafka 4.4 documents in the API's response
// class and schema, or that its handler returns.

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/coordinator"
)

// api holds the rules for the responses of one API.
type api struct {
	refusals refusals
	// role, if set, checks a result without an error: the node must have had the role to give it.
	role func(*result) error
	// content, if set, checks the lists and lookups of the response.
	content func(*answer)
	// answersAll means that each partition of the request must have a result.
	answersAll bool
	// forwarded means that a controller decides, so that the broker's own metadata does not bound the answer.
	forwarded bool
}

// content adapts a check of one API's messages to api.content.
func content[Q kmsg.Request, R kmsg.Response](check func(*answer, Q, R)) func(*answer) {
	return func(a *answer) { check(a, a.Request.(Q), a.Response.(R)) }
}

var apis = mergeRows(partitionAPIs, groupAPIs, transactionAPIs, shareAPIs, brokerAPIs, adminAPIs, nodeAPIs)

func mergeRows(tables ...map[kmsg.Key]*api) map[kmsg.Key]*api {
	all := map[kmsg.Key]*api{}
	for _, table := range tables {
		maps.Copy(all, table)
	}
	return all
}

// ofReads are the errors of the APIs that read records, which may be in the object store.
var ofReads = refusals{kerr.KafkaStorageError: either(storageFailed, storeConfigured)}

var partitionAPIs = map[kmsg.Key]*api{
	kmsg.Produce: {role: leads, content: content(produced), answersAll: true, refusals: join(ofReplicas,
		defective(kerr.CorruptMessage, kerr.InvalidRecord, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidTimestamp, kerr.InvalidRequiredAcks,
			kerr.InvalidTopicException, kerr.UnsupportedCompressionType, kerr.TransactionalIDAuthorizationFailed),
		because(ofProducer, kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.InvalidTxnState, kerr.ThrottlingQuotaExceeded),
		because(inTransaction, kerr.InvalidProducerIDMapping, kerr.ConcurrentTransactions, kerr.TransactionAbortable, kerr.InvalidRequest),
		refusals{
			kerr.RequestTimedOut:              timedOut,
			kerr.NotEnoughReplicasAfterAppend: tooFewInSync,
			// Producers retry this error, so it also stands for an unavailable coordinator or a producer whose state is not yet known.
			kerr.NotEnoughReplicas: either(tooFewInSync, ofProducer),
		})},
	kmsg.Fetch: {role: inAskedEpoch(mayServeFetch), content: content(fetched), refusals: join(ofReplicas, ofLeaderEpochs, ofReads,
		because(inSession, kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch, kerr.FetchSessionTopicIDError, kerr.InconsistentTopicID),
		defective(kerr.UnsupportedCompressionType),
		refusals{
			kerr.NotLeaderForPartition:      either(notLeader, notFollower),
			kerr.UnknownLeaderEpoch:         either(epochUnknown, notFollower),
			kerr.OffsetOutOfRange:           outOfRange,
			kerr.OffsetNotAvailable:         following,
			kerr.OffsetMovedToTieredStorage: storeConfigured,
		})},
	kmsg.ListOffsets: {role: inAskedEpoch(mayListOffsets), content: content(offsetsListed), answersAll: true, refusals: join(ofReplicas, ofLeaderEpochs,
		ofReads, defective(kerr.InvalidRequest, kerr.UnsupportedVersion),
		because(newLeader, kerr.OffsetNotAvailable, kerr.LeaderNotAvailable),
		refusals{kerr.RequestTimedOut: storeConfigured})},
	kmsg.OffsetForLeaderEpoch: {role: inAskedEpoch(leads), content: content(epochsEnded), answersAll: true, refusals: join(ofReplicas, ofLeaderEpochs)},
	kmsg.DeleteRecords: {role: leads, answersAll: true, refusals: join(ofReplicas,
		defective(kerr.OffsetOutOfRange, kerr.PolicyViolation, kerr.InvalidTopicException),
		// Kafka says OFFSET_OUT_OF_RANGE instead of LEADER_NOT_AVAILABLE, which a client does not retry.
		refusals{kerr.LeaderNotAvailable: newLeader},
		inMemory(kerr.RequestTimedOut))}, // also if the controller changes while it records the deletion
	kmsg.DescribeProducers: {role: hosts, answersAll: true, refusals: join(ofReplicas, defective(kerr.InvalidTopicException))},
	kmsg.WriteTxnMarkers: {role: leads, answersAll: true, refusals: join(ofReplicas, denied(kerr.ClusterAuthorizationFailed),
		defective(kerr.InvalidRequest),
		inMemory(kerr.InvalidProducerEpoch, kerr.TransactionCoordinatorFenced, kerr.RequestTimedOut),
		because(tooFewInSync, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend),
		refusals{
			kerr.NotLeaderForPartition:   either(notLeader, markerOfOtherEpoch, groupCoordinatorRefuses),
			kerr.UnknownTopicOrPartition: following, // as in Kafka, also if only other brokers have the partition
		})},
}

// metadataFetch is the row of Fetch on a controller listener. Unlike Kafka, a leader may refuse a node whose log it cannot admit yet.
var metadataFetch = api{refusals: join(ofQuorum, inMemory(kerr.OffsetOutOfRange, kerr.LeaderNotAvailable), defective(kerr.UnknownTopicID))}

// ofCommits are the errors of both APIs that commit offsets.
var ofCommits = join(ofGroups, unknownTopics, denied(kerr.TopicAuthorizationFailed),
	defective(kerr.OffsetMetadataTooLarge, kerr.InvalidCommitOffsetSize, kerr.UnsupportedVersion),
	groups.decides(kerr.RebalanceInProgress, kerr.FencedInstanceID),
	because(otherGeneration, kerr.IllegalGeneration, kerr.StaleMemberEpoch),
	refusals{kerr.UnknownMemberID: unknownMember, kerr.GroupIDNotFound: lacksGroup(func(g coordinator.Group) bool { return isClassic(g) || g.Consumer })})

// ofClassicMembers are the errors of the classic group protocol.
var ofClassicMembers = join(ofGroups, groups.decides(kerr.RebalanceInProgress, kerr.FencedInstanceID, kerr.UnknownMemberID),
	refusals{kerr.IllegalGeneration: otherGeneration})

// ofHeartbeats are the errors that the heartbeats of consumer, streams and share groups have in common.
var ofHeartbeats = join(ofGroups, denied(kerr.TopicAuthorizationFailed), defective(kerr.InvalidRequest, kerr.UnsupportedVersion),
	groups.decides(kerr.GroupMaxSizeReached), refusals{kerr.UnknownMemberID: unknownMember, kerr.FencedMemberEpoch: otherGeneration})

// withoutFeature is the error for a kind of group that the cluster has not enabled.
var withoutFeature = inMemory(kerr.UnsupportedVersion)

// describing returns the row of an API that describes groups of one kind.
func describing(kind func(coordinator.Group) bool) *api {
	return &api{role: groups.coordinates, refusals: join(ofGroups, denied(kerr.TopicAuthorizationFailed),
		refusals{kerr.GroupIDNotFound: lacksGroup(kind)}, withoutFeature)}
}

var groupAPIs = map[kmsg.Key]*api{
	kmsg.OffsetCommit: {role: ofPartitions(groups.coordinates), answersAll: true, refusals: ofCommits},
	kmsg.TxnOffsetCommit: {role: ofPartitions(groups.coordinates), answersAll: true, refusals: join(ofCommits,
		denied(kerr.TransactionalIDAuthorizationFailed), defective(kerr.InvalidRequest),
		// The transaction coordinator, which is often another broker, decides on these.
		inMemory(kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState, kerr.TransactionAbortable,
			kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable))},
	kmsg.OffsetFetch: {role: ofPartitions(groups.coordinates), content: content(allOffsetsFetched), refusals: join(ofGroups, unknownTopics,
		denied(kerr.TopicAuthorizationFailed),
		refusals{kerr.UnknownMemberID: unknownMember, kerr.StaleMemberEpoch: otherGeneration, kerr.UnstableOffsetCommit: offsetPending})},
	kmsg.OffsetDelete: {role: groups.coordinates, answersAll: true, refusals: join(ofGroups, unknownTopics, denied(kerr.TopicAuthorizationFailed),
		because(mayHaveMembers, kerr.NonEmptyGroup, kerr.GroupSubscribedToTopic),
		refusals{kerr.GroupIDNotFound: lacksGroup(func(g coordinator.Group) bool { return isClassic(g) || g.Consumer })})},
	kmsg.DeleteGroups: {role: groups.coordinates, refusals: join(ofGroups,
		refusals{kerr.NonEmptyGroup: mayHaveMembers, kerr.GroupIDNotFound: lacksGroup(exists)},
		// As in Kafka, the deletion of a share group passes on the error of the share coordinator.
		because(either(groups.cannotCommit, groupEver(func(_ *result, g coordinator.Group) bool { return isShare(g) })), kerr.CoordinatorNotAvailable))},
	kmsg.ListGroups: {content: content(groupsListed), refusals: groups.listRefusals()},
	kmsg.DescribeGroups: {role: groups.coordinates, content: content(groupsDescribed),
		refusals: join(ofGroups, refusals{kerr.GroupIDNotFound: lacksGroup(isClassic)})},

	kmsg.JoinGroup: {role: groups.coordinates, refusals: join(ofClassicMembers, defective(kerr.InvalidSessionTimeout),
		groups.decides(kerr.MemberIDRequired, kerr.InconsistentGroupProtocol, kerr.GroupMaxSizeReached, kerr.GroupIDNotFound))},
	kmsg.SyncGroup: {role: groups.coordinates, refusals: join(ofClassicMembers, groups.decides(kerr.InconsistentGroupProtocol),
		// The Java consumer does not retry COORDINATOR_LOAD_IN_PROGRESS here, so a coordinator that loads says NOT_COORDINATOR.
		refusals{kerr.NotCoordinator: groups.loading})},
	kmsg.Heartbeat:  {role: groups.coordinates, refusals: ofClassicMembers},
	kmsg.LeaveGroup: {role: groups.coordinates, refusals: join(ofGroups, groups.decides(kerr.UnknownMemberID, kerr.FencedInstanceID))},

	kmsg.ConsumerGroupHeartbeat: {role: groups.coordinates, refusals: join(ofHeartbeats, defective(kerr.UnsupportedAssignor, kerr.InvalidRegularExpression),
		groups.decides(kerr.UnreleasedInstanceID, kerr.FencedInstanceID), refusals{kerr.GroupIDNotFound: lacksGroup(isConsumer)})},
	kmsg.ConsumerGroupDescribe: describing(isConsumer),
	kmsg.StreamsGroupHeartbeat: {role: groups.coordinates, refusals: join(ofHeartbeats,
		defective(kerr.StreamsInvalidTopology, kerr.StreamsInvalidTopologyEpoch),
		groups.decides(kerr.StreamsTopologyFenced, kerr.UnreleasedInstanceID, kerr.FencedInstanceID), refusals{kerr.GroupIDNotFound: lacksGroup(isStreams)})},
	kmsg.StreamsGroupDescribe: describing(isStreams),
	kmsg.StreamsGroupTopologyDescriptionUpdate: {refusals: join(denied(kerr.GroupAuthorizationFailed),
		defective(kerr.UnsupportedVersion, kerr.InvalidRequest))},
}

var transactionAPIs = map[kmsg.Key]*api{
	kmsg.InitProducerID: {role: transactions.coordinates, refusals: join(ofTransactions, denied(kerr.ClusterAuthorizationFailed),
		defective(kerr.InvalidTransactionTimeout),
		inMemory(kerr.CoordinatorLoadInProgress))}, // also while the broker has no producer IDs left
	kmsg.AddPartitionsToTxn: {role: ofPartitions(transactions.coordinates), answersAll: true, refusals: join(ofTransactions, unknownTopics,
		denied(kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed), defective(kerr.OperationNotAttempted),
		transactions.decides(kerr.InvalidTxnState, kerr.TransactionAbortable))},
	kmsg.AddOffsetsToTxn: {role: transactions.coordinates, refusals: join(ofTransactions, denied(kerr.GroupAuthorizationFailed),
		refusals{kerr.CoordinatorLoadInProgress: either(transactions.loading, lacksOffsetsTopic)})},
	kmsg.EndTxn: {role: transactions.coordinates, refusals: join(ofTransactions, refusals{kerr.InvalidTxnState: notOngoing})},
	kmsg.DescribeTransactions: {role: transactions.coordinates, refusals: join(transactions.refusals(),
		denied(kerr.TransactionalIDAuthorizationFailed), defective(kerr.InvalidRequest), refusals{kerr.TransactionalIDNotFound: unknownTransaction})},
	kmsg.ListTransactions: {content: content(transactionsListed), refusals: join(transactions.listRefusals(), defective(kerr.InvalidRegularExpression))},
}

// ofShareSessions are the errors of the two APIs with which a member gets and acknowledges records. A leader also needs the share
// coordinator, and reports its failures as NOT_LEADER_OR_FOLLOWER.
var ofShareSessions = join(ofReplicas, denied(kerr.GroupAuthorizationFailed), defective(kerr.InvalidRequest, kerr.UnsupportedVersion),
	inMemory(kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.ShareSessionLimitReached, kerr.InvalidRecordState, kerr.NotLeaderForPartition,
		kerr.CoordinatorNotAvailable, kerr.OffsetNotAvailable),
	refusals{kerr.UnknownTopicOrPartition: either(unknownTopic, isAcknowledgement)})

// ofShareOffsets are the errors of the APIs for a share group's offsets, which pass on those of the share coordinator.
var ofShareOffsets = join(ofGroups, denied(kerr.TopicAuthorizationFailed), defective(kerr.InvalidRequest), withoutFeature,
	inMemory(kerr.UnknownTopicOrPartition, kerr.CoordinatorNotAvailable),
	refusals{kerr.GroupIDNotFound: lacksGroup(isShare), kerr.NonEmptyGroup: mayHaveMembers})

// ofShareWrites are the errors of the requests that change the state of a share-partition.
var ofShareWrites = join(ofShareState, shares.decides(kerr.FencedLeaderEpoch, kerr.FencedStateEpoch))

var shareAPIs = map[kmsg.Key]*api{
	kmsg.ShareGroupHeartbeat: {role: groups.coordinates, refusals: join(ofHeartbeats, refusals{kerr.GroupIDNotFound: lacksGroup(isShare)})},
	kmsg.ShareGroupDescribe:  describing(isShare),
	kmsg.ShareFetch:          {refusals: join(ofShareSessions, ofReads)},
	kmsg.ShareAcknowledge:    {refusals: ofShareSessions},

	kmsg.DescribeShareGroupOffsets: {refusals: ofShareOffsets},
	kmsg.AlterShareGroupOffsets:    {role: ofPartitions(groups.coordinates), refusals: ofShareOffsets},
	kmsg.DeleteShareGroupOffsets:   {refusals: ofShareOffsets},

	kmsg.InitializeShareGroupState:  {role: shares.coordinates, refusals: ofShareWrites},
	kmsg.ReadShareGroupState:        {role: shares.coordinates, refusals: ofShareWrites},
	kmsg.WriteShareGroupState:       {role: shares.coordinates, refusals: ofShareWrites},
	kmsg.DeleteShareGroupState:      {role: shares.coordinates, refusals: ofShareWrites},
	kmsg.ReadShareGroupStateSummary: {role: shares.coordinates, refusals: ofShareState},
}

// ofCluster are the errors of a request about the whole cluster.
var ofCluster = join(denied(kerr.ClusterAuthorizationFailed), defective(kerr.InvalidRequest, kerr.UnsupportedVersion))

// brokerAPIs are those that any broker answers from its own metadata and state.
var brokerAPIs = map[kmsg.Key]*api{
	kmsg.ApiVersions:      {refusals: join(defective(kerr.UnsupportedVersion, kerr.InvalidRequest), inMemory(kerr.RebootstrapRequired))},
	kmsg.SASLHandshake:    {refusals: inMemory(kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState)},
	kmsg.SASLAuthenticate: {refusals: inMemory(kerr.SaslAuthenticationFailed, kerr.IllegalSaslState)},

	kmsg.Metadata: {content: content(metadataListed), refusals: join(unknownTopics, denied(kerr.TopicAuthorizationFailed),
		defective(kerr.InvalidRequest, kerr.InvalidTopicException),
		because(unknownTopic, kerr.InvalidReplicationFactor, kerr.PolicyViolation), // from the automatic creation of a topic
		refusals{kerr.LeaderNotAvailable: leaderless, kerr.ReplicaNotAvailable: func(r *result) bool { return r.Request.GetVersion() == 0 }})},
	kmsg.DescribeTopicPartitions: {content: content(topicsDescribed), refusals: join(unknownTopics, denied(kerr.TopicAuthorizationFailed),
		defective(kerr.InvalidRequest, kerr.InvalidTopicException))},
	kmsg.DescribeCluster: {content: content(clusterDescribed), refusals: join(ofCluster, defective(kerr.MismatchedEndpointType, kerr.UnsupportedEndpointType))},
	kmsg.FindCoordinator: {content: content(coordinatorsFound), refusals: join(ofCluster,
		denied(kerr.GroupAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed), refusals{kerr.CoordinatorNotAvailable: noCoordinator})},
	kmsg.DescribeConfigs: {content: content(configsDescribed), refusals: join(ofCluster, unknownTopics,
		denied(kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed), defective(kerr.InvalidTopicException))},
	kmsg.ListConfigResources: {content: content(configResourcesListed), refusals: ofCluster},

	kmsg.DescribeLogDirs: {content: content(logDirsDescribed), refusals: join(ofCluster, refusals{kerr.KafkaStorageError: storageFailed})},
	kmsg.AlterReplicaLogDirs: {answersAll: true, refusals: join(ofCluster, unknownTopics, defective(kerr.LogDirNotFound, kerr.InvalidTopicException),
		inMemory(kerr.InvalidReplicaAssignment), refusals{kerr.ReplicaNotAvailable: following, kerr.KafkaStorageError: storageFailed})},

	kmsg.DescribeACLs:                 {refusals: join(ofCluster, refusals{kerr.SecurityDisabled: withoutAuthorizer})},
	kmsg.DescribeClientQuotas:         {content: content(quotasDescribed), refusals: ofCluster},
	kmsg.DescribeUserSCRAMCredentials: {refusals: join(ofCluster, defective(kerr.DuplicateResource), inMemory(kerr.ResourceNotFound))},
	kmsg.DescribeDelegationToken:      {refusals: ofTokens},
}

// ofController are the errors of any request to the active controller.
var ofController = join(ofCluster, inMemory(kerr.NotController, kerr.RequestTimedOut))

// ofTopicChanges are the errors that the requests to change topics have in common.
var ofTopicChanges = join(ofController, unknownTopics, denied(kerr.TopicAuthorizationFailed), inMemory(kerr.PolicyViolation, kerr.ThrottlingQuotaExceeded))

var ofTokens = join(ofController, denied(kerr.DelegationTokenAuthorizationFailed), defective(kerr.InvalidPrincipalType),
	inMemory(kerr.DelegationTokenAuthDisabled, kerr.DelegationTokenRequestNotAllowed, kerr.DelegationTokenNotFound,
		kerr.DelegationTokenOwnerMismatch, kerr.DelegationTokenExpired))

var ofSettings = join(ofTopicChanges, denied(kerr.GroupAuthorizationFailed), defective(kerr.InvalidConfig, kerr.InvalidTopicException),
	inMemory(kerr.BrokerIDNotRegistered))

var ofVoterChanges = join(ofController, defective(kerr.InconsistentClusterID), inMemory(kerr.NotLeaderForPartition, kerr.DuplicateVoter, kerr.VoterNotFound))

// forwarded returns the row of an API that brokers forward to the active controller.
func forwarded(lists ...refusals) *api { return &api{forwarded: true, refusals: join(lists...)} }

// with adds a check of the response's content to a row.
func (row *api) with(check func(*answer)) *api {
	row.content = check
	return row
}

var adminAPIs = map[kmsg.Key]*api{
	kmsg.CreateTopics: forwarded(ofSettings, defective(kerr.InvalidPartitions), inMemory(kerr.InvalidReplicationFactor, kerr.InvalidReplicaAssignment),
		refusals{kerr.TopicAlreadyExists: topicExists}).with(content(topicsCreated)),
	kmsg.DeleteTopics: forwarded(ofTopicChanges, inMemory(kerr.TopicDeletionDisabled)).with(content(topicsDeleted)),
	kmsg.CreatePartitions: forwarded(ofTopicChanges,
		inMemory(kerr.InvalidPartitions, kerr.InvalidReplicationFactor, kerr.InvalidReplicaAssignment)).with(content(partitionsCreated)),
	kmsg.AlterConfigs:            forwarded(ofSettings),
	kmsg.IncrementalAlterConfigs: forwarded(ofSettings),
	kmsg.ElectLeaders: forwarded(ofController, unknownTopics, refusals{kerr.ElectionNotNeeded: electionNotNeeded},
		because(electionNeeded, kerr.PreferredLeaderNotAvailable, kerr.EligibleLeadersNotAvailable)),
	kmsg.AlterPartitionAssignments: forwarded(ofTopicChanges, inMemory(kerr.InvalidReplicaAssignment, kerr.InvalidReplicationFactor),
		refusals{kerr.NoReassignmentInProgress: notReassigning}),
	kmsg.ListPartitionReassignments: {forwarded: true, content: content(reassignmentsListed), refusals: ofController},
	kmsg.UpdateFeatures:             forwarded(ofController, inMemory(kerr.InvalidUpdateVersion, kerr.FeatureUpdateFailed)),
	kmsg.UnregisterBroker:           forwarded(ofController, inMemory(kerr.BrokerIDNotRegistered)),
	kmsg.UnregisterController:       forwarded(ofController, inMemory(kerr.ControllerIDNotRegistered)),

	kmsg.CreateACLs:        forwarded(ofController, refusals{kerr.SecurityDisabled: withoutAuthorizer}).with(content(aclsCreated)),
	kmsg.DeleteACLs:        forwarded(ofController, refusals{kerr.SecurityDisabled: withoutAuthorizer}),
	kmsg.AlterClientQuotas: forwarded(ofController),
	kmsg.AlterUserSCRAMCredentials: forwarded(ofController, inMemory(kerr.ResourceNotFound),
		defective(kerr.UnacceptableCredential, kerr.UnsupportedSaslMechanism, kerr.DuplicateResource)),
	kmsg.CreateDelegationToken: forwarded(ofTokens),
	kmsg.RenewDelegationToken:  forwarded(ofTokens),
	kmsg.ExpireDelegationToken: forwarded(ofTokens),

	kmsg.DescribeQuorum:  forwarded(ofController, defective(kerr.UnknownTopicOrPartition), inMemory(kerr.NotLeaderForPartition)),
	kmsg.AddRaftVoter:    forwarded(ofVoterChanges),
	kmsg.RemoveRaftVoter: forwarded(ofVoterChanges),
}

// ofQuorum are the errors of the Raft protocol, which the model of the quorum judges.
var ofQuorum = join(ofCluster, defective(kerr.UnknownTopicOrPartition, kerr.InconsistentClusterID),
	inMemory(kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.NotLeaderForPartition, kerr.BrokerNotAvailable, kerr.InvalidVoterKey),
	refusals{kerr.KafkaStorageError: storageFailed}) // Kafka's process would have ended

// ofBrokers are the errors of a registered broker's requests to the active controller.
var ofBrokers = join(ofController, inMemory(kerr.StaleBrokerEpoch, kerr.BrokerIDNotRegistered))

// nodeAPIs are those that only nodes send, to a controller listener.
var nodeAPIs = map[kmsg.Key]*api{
	kmsg.Vote:             {refusals: ofQuorum},
	kmsg.BeginQuorumEpoch: {refusals: ofQuorum},
	kmsg.EndQuorumEpoch:   {refusals: ofQuorum},
	kmsg.FetchSnapshot:    {refusals: join(ofQuorum, inMemory(kerr.SnapshotNotFound, kerr.PositionOutOfRange))},
	kmsg.UpdateRaftVoter:  {refusals: join(ofQuorum, ofVoterChanges)},

	kmsg.Envelope: {refusals: join(ofController, defective(kerr.PrincipalDeserializationFailure))},
	kmsg.BrokerRegistration: {refusals: join(ofBrokers, defective(kerr.InconsistentClusterID),
		inMemory(kerr.DuplicateBrokerRegistration, kerr.InvalidRegistration))},
	kmsg.ControllerRegistration: {refusals: ofController},
	kmsg.BrokerHeartbeat:        {refusals: ofBrokers},
	kmsg.AllocateProducerIDs:    {refusals: ofBrokers},
	kmsg.AssignReplicasToDirs:   {answersAll: true, refusals: join(ofBrokers, unknownTopics, inMemory(kerr.NotLeaderForPartition))},
	kmsg.AlterPartition: {answersAll: true, refusals: join(ofBrokers, unknownTopics,
		inMemory(kerr.FencedLeaderEpoch, kerr.InvalidUpdateVersion, kerr.IneligibleReplica, kerr.NewLeaderElected, kerr.OperationNotAttempted))},
}
