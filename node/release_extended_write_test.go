package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeExtendedRelease is like writeRelease, and also stores users, ACLs, a compacted topic,
// transactions and group members.
func writeExtendedRelease(t *testing.T, binary string, old release) {
	settings := []string{"transaction.state.log.num.partitions=2", "log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=0"}
	for name, value := range extendedSettings() {
		settings = append(settings, name+"="+value)
	}
	writeRelease(t, binary, old, settings, func(dir, addr string, nodes int16) {
		connect := func(opts ...kgo.Opt) *kgo.Client {
			client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.MetadataMinAge(50*time.Millisecond))...)
			requireNoError(t, err)
			return client
		}
		client := connect()
		defer client.Close()
		fillSecurity(t, client)
		fillPrices(t, connect, nodes)
		fillLedger(t, connect, nodes)
		groupOfOne(t, client, classicGroup, []byte(classicShare))
		fillConsumerGroup(t, client)
		requireNoError(t, os.WriteFile(filepath.Join(dir, "written-at"), []byte(time.Now().Add(time.Minute).UTC().Format(time.RFC3339)), 0o644))
	})
}

func fillSecurity(t *testing.T, client *kgo.Client) {
	created, err := (&kmsg.CreateACLsRequest{Creations: extendedACLs}).RequestWith(timeout(t), client)
	requireNoError(t, err)
	for _, r := range created.Results {
		requireNoError(t, kerr.ErrorForCode(r.ErrorCode))
	}
	for user, mechanism := range extendedUsers {
		upsert := kadm.UpsertSCRAM{User: user, Mechanism: mechanism, Iterations: 4096, Password: user + passwordSuffix}
		altered, err := kadm.NewClient(client).AlterUserSCRAMs(timeout(t), nil, []kadm.UpsertSCRAM{upsert})
		requireNoError(t, err, altered.Error())
	}
}

// beginTxn writes records in a transaction, and leaves it open.
func beginTxn(t *testing.T, connect func(...kgo.Opt) *kgo.Client, id string, records ...*kgo.Record) *kgo.Client {
	client := connect(kgo.TransactionalID(id), kgo.TransactionTimeout(24*time.Hour))
	t.Cleanup(client.Close)
	requireNoError(t, client.BeginTransaction(), client.ProduceSync(timeout(t), records...).FirstErr())
	return client
}

// awaitStable waits until the last stable offset of the topic's partition 0 equals the given offset.
func awaitStable(t *testing.T, admin *kadm.Client, topic string, end int64) {
	pollUntil(t, "the marker in "+topic, func() error {
		if ends, err := admin.ListCommittedOffsets(timeout(t), topic); ends[topic][0].Offset != end {
			return fmt.Errorf("it ends at %+v (%v), want %d", ends, err, end)
		}
		return nil
	})
}

func fillPrices(t *testing.T, connect func(...kgo.Opt) *kgo.Client, nodes int16) {
	client := connect(kgo.DefaultProduceTopic("prices"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(timeout(t), 1, nodes, map[string]*string{
		"cleanup.policy": kmsg.StringPtr("compact"), "min.cleanable.dirty.ratio": kmsg.StringPtr("0"), "segment.ms": kmsg.StringPtr("1000"),
	}, "prices")
	requireNoError(t, err)
	for round := range priceRounds {
		var records []*kgo.Record
		for i := range priceKeys {
			key := fmt.Sprint("key-", i)
			records = append(records, kgo.KeyStringRecord(key, priceOf(key, round)))
		}
		requireNoError(t, client.ProduceSync(timeout(t), records...).FirstErr())
	}
	requireNoError(t, client.ProduceSync(timeout(t), &kgo.Record{Key: []byte(deletedPrice)}).FirstErr())
	aborted := beginTxn(t, connect, "wrong-price", &kgo.Record{Topic: "prices", Key: []byte("key-1"), Value: []byte("aborted")})
	requireNoError(t, aborted.EndTransaction(timeout(t), kgo.TryAbort))
	awaitStable(t, admin, "prices", lastPrice)
	last := kgo.KeyStringRecord("last", "last")
	last.Timestamp = time.Now().Add(2 * time.Second) // exceeds segment.ms, so the log rolls and the earlier records can be compacted
	requireNoError(t, client.ProduceSync(timeout(t), last).FirstErr())
	pollUntil(t, "compaction of every replica", func() error {
		dirs, err := admin.DescribeAllLogDirs(timeout(t), kadm.TopicsSet{"prices": {0: {}}})
		for _, broker := range dirs {
			if size := broker.Size(); size > 1500 { // about 4,700 bytes before compaction
				err = fmt.Errorf("one has %d bytes", size)
			}
		}
		return err
	})
	checkPrices(t, connect)
}

func fillLedger(t *testing.T, connect func(...kgo.Opt) *kgo.Client, nodes int16) {
	admin := kadm.NewClient(connect())
	defer admin.Close()
	_, err := admin.CreateTopic(timeout(t), 1, nodes, nil, "ledger")
	requireNoError(t, err)
	for i, txn := range ledger {
		client := beginTxn(t, connect, txn.id, &kgo.Record{Topic: "ledger", Value: []byte(txn.id)}, &kgo.Record{Topic: "ledger", Value: []byte(txn.id)})
		if txn.end != "" {
			requireNoError(t, client.EndTransaction(timeout(t), txn.end == "commit"))
			awaitStable(t, admin, "ledger", int64(3*(i+1)))
			continue
		}
		topics, err := admin.ListTopics(timeout(t), "ledger")
		requireNoError(t, err)
		commit := kmsg.NewPtrTxnOffsetCommitRequest()
		commit.TransactionalID, commit.Group = txn.id, pendingGroup
		commit.ProducerID, commit.ProducerEpoch, err = client.ProducerID(timeout(t))
		requireNoError(t, err)
		offsets := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: pendingOffset, LeaderEpoch: -1}}
		commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "ledger", TopicID: topics["ledger"].ID, Partitions: offsets}}
		resp, err := commit.RequestWith(timeout(t), client)
		requireNoError(t, err)
		requireNoError(t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	}
}

func fillConsumerGroup(t *testing.T, client *kgo.Client) {
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group = consumerGroup
	beat.MemberID = consumerMember
	beat.RebalanceTimeoutMillis = 60_000
	beat.SubscribedTopicNames, beat.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	pollUntil(t, "the member's assignment", func() error {
		resp, err := beat.RequestWith(timeout(t), client)
		requireNoError(t, err)
		requireNoError(t, kerr.ErrorForCode(resp.ErrorCode))
		beat.MemberEpoch = resp.MemberEpoch
		if len(beat.Topics) > 0 {
			return nil
		}
		if resp.Assignment != nil {
			for _, topic := range resp.Assignment.Topics {
				beat.Topics = append(beat.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
			}
		}
		return fmt.Errorf("not acknowledged: %+v", resp)
	})
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = consumerGroup
	commit.MemberID = consumerMember
	commit.Generation = beat.MemberEpoch
	offsets := []kmsg.OffsetCommitRequestTopicPartition{{Offset: consumerOffset, LeaderEpoch: -1}}
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: beat.Topics[0].TopicID, Partitions: offsets}}
	resp, err := commit.RequestWith(timeout(t), client)
	requireNoError(t, err)
	requireNoError(t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}
