package main

// The cases of these allowances are steps, followed by their situation in parentheses. Each allowance has a
// sequence in random_examples.txt.

// randomAllowed are the differences after which both brokers have the same state, so that the sequence continues.
var randomAllowed = []allowance{
	{"Produce v*retry*", "Topics[*].LogAppendTime: seedlog=set:false kafka=set:true", appendTimeOfRetry},
	{"ConsumerGroupHeartbeat v* (classic * to classic *)", "ErrorCode: seedlog=UNKNOWN_MEMBER_ID kafka=GROUP_ID_NOT_FOUND",
		"A member that was removed before a downgrade joins again. Kafka's code stops the consumer."},
	{"EndTxn v5*Commit:true (CompleteAbort, epoch -1)", "ErrorCode: seedlog=PRODUCER_FENCED kafka=INVALID_TXN_STATE", fencedAfterAbort},
	{"EndTxn v*Commit:true (CompleteCommit, epoch -1)", "ErrorCode: seedlog=NONE kafka=*PRODUCER*", provenCommit},
	{"ListOffsets v*Timestamp:-3* (" + belowLogStart + ")", "Topics[*].Offset|Timestamp: *", deletedLargestTimestamp},
	{"ListOffsets v*Timestamp:-3* (" + belowLogStart + ")", "Topics[*].LeaderEpoch: seedlog=-1 kafka=0", deletedLargestTimestamp},
	{"ListOffsets v*Timestamp:-3* (" + noTimestamp + ")", "Topics[*].Offset|LeaderEpoch: seedlog=-1 kafka=*",
		"If no record has a timestamp, none has the largest. Kafka takes -1 for a timestamp, and returns the first record."},
	{"ListOffsets v*IsolationLevel:1*Timestamp:-1* (" + belowLogStart + ")", "Topics[*].Offset: *", stableBelowStart},
	{"Fetch v* (" + belowLogStart + ")", "Topics[*].LastStableOffset: *", stableBelowStart},
}

// randomDiverging are the differences after which the brokers' states differ. They end the sequence.
var randomDiverging = []allowance{
	{"IncrementalAlterConfigs v*Op:9*", "Resources[*].ErrorCode: seedlog=* kafka=UNKNOWN_SERVER_ERROR|INVALID_CONFIG",
		"No client has this operation. Kafka fails the whole request with an unhandled exception, unless it meets another error first."},
	{"ConsumerGroupHeartbeat v* (" + repeatedStaticJoin + ")", "ErrorCode: seedlog=NONE kafka=UNRELEASED_INSTANCE_ID", staticJoinRepeated},
	{"Produce v*TransactionID:* (after a lower sequence that was not appended)", "Topics[*].ErrorCode: seedlog=NONE kafka=OUT_OF_ORDER_SEQUENCE_NUMBER",
		"The batch has the producer's next sequence. Kafka refuses it if it has verified a lower one, such as a late retry, without appending it."},
	{"EndTxn v5* (Complete* in version 1, epoch -1)", "ErrorCode: seedlog=PRODUCER_FENCED kafka=NONE|INVALID_TXN_STATE", noRetryInVersion1},
	{"Produce v*TransactionID:* (after a refusal in version 1)", "Topics[*].ErrorCode: seedlog=OUT_OF_ORDER_SEQUENCE_NUMBER kafka=NONE",
		"Both refuse a first sequence above 0 in version 2, and no client starts with one. Kafka skips the check while it remembers a refusal in version 1."},
	{"TxnOffsetCommit v*TransactionalID:''*", "Topics[*].ErrorCode: seedlog=INVALID_REQUEST kafka=*",
		"No client has an empty transactional ID, because InitProducerId refuses it. Kafka ignores the ID once the transaction has offsets."},
	{"InitProducerID v* (Ongoing, epoch -*)", `Then.*.State: seedlog="Ongoing" kafka="CompleteAbort"`, abortsSuccessor},
	{"InitProducerID v* (Ongoing, epoch +1)", "ErrorCode: seedlog=*PRODUCER* kafka=NONE", abortsBeforeCheck},
	{"Produce v* (producer epoch -1)", "Topics[*].ErrorCode: seedlog=INVALID_RECORD kafka=*",
		"No producer is given this epoch with an ID, so no client sends it."},
	{"ConsumerGroupHeartbeat v* (classic * to consumer * with a wrong assignment)", "MemberEpoch: *",
		"Seedlog replaces an assignment that does not fit the subscriptions. Kafka leaves partitions without a reader until the next change."},
	{"ConsumerGroupHeartbeat v*SubscribedTopicNames:[]* (consumer Assigning to consumer * with a wrong assignment)", "Then.Consumer.*.TargetAssignment.*",
		"After a member has joined without a subscription, Kafka may assume that no member has one, and assigns nothing."},
	{"ConsumerGroupHeartbeat v* (classic Empty to consumer *)", "MemberEpoch: *", epochsContinue},
	{"JoinGroup v* (consumer Empty to classic *)", "Attempt*.Generation: *", generationsContinue},
	{"* (consumer * to classic *)", "Then.Classic.Groups[*].ErrorCode: seedlog=GROUP_ID_NOT_FOUND kafka=NONE",
		"Seedlog downgrades a group only once its members have the same epoch, so that each can still commit. Kafka does so at once."},
	{"* (consumer * to classic *)", "Then.Classic.Groups[*].MemberAssignment: *",
		"During the rebalance after a downgrade, Seedlog describes the partitions that a member holds. Kafka describes its target."},
}

const (
	deletedLargestTimestamp = "Kafka searches deleted records until their segment is removed. It then responds as Seedlog does at once."
	stableBelowStart        = "After a deletion inside a batch of an open transaction, Kafka's last stable offset is one that cannot be fetched."
)
