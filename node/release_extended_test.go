package node_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Except for those of 0.1.0, the archives also hold the data that these constants describe. writeExtendedRelease
// writes that additional data.
const (
	// The topic "prices" is compacted. Round r writes priceOf(key, r) for each key.
	priceKeys, priceRounds = 5, 12
	deletedPrice           = "key-0"

	openTxn        = "open"
	pendingGroup   = "pending" // the group for which the open transaction commits pendingOffset
	pendingOffset  = 7
	classicGroup   = "classic-members"
	classicShare   = "assignment of the member"
	consumerGroup  = "consumer-members"
	consumerMember = "member-of-consumer-group"
	consumerOffset = 11
	passwordSuffix = "-secret" // a password is the user's name with this suffix
)

// ledger lists the transactions in the topic "ledger", and how each ends. Each transaction writes two records
// that contain its transactional ID.
var ledger = []struct{ id, end string }{{"first", "commit"}, {"mistake", "abort"}, {"second", "commit"}, {openTxn, ""}}

var extendedUsers = map[string]kadm.ScramMechanism{"alice": kadm.ScramSha256, "bob": kadm.ScramSha512}

var extendedACLs = []kmsg.CreateACLsRequestCreation{
	{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "ledger", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow},
	{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "pri", ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
		Principal: "User:bob", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow},
	{ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: "*", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:bob", Host: "192.0.2.1", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny},
}

// extendedSettings returns the settings for both writing and opening the archives.
func extendedSettings() map[string]string {
	return map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		"transaction.max.timeout.ms": "86400000", "group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000",
	}
}

func priceOf(key string, round int) string { return fmt.Sprintf("%s costs %040d", key, round) }

// Release 0.4.0 records a DeleteRecords in the metadata log. Without their checkpoints of the log start offset,
// the replicas know of the deletion only from that record.
func TestAppliesDeletionsThatAReleaseRecorded(t *testing.T) {
	t.Parallel()
	folder := findRelease(t, "0.4.0").folder()
	for _, name := range []string{"single", "single-killed"} {
		t.Run(name, func(t *testing.T) {
			dir := unpackRelease(t, folder, name)
			requireNoError(t, os.Remove(filepath.Join(dir, "written-at")), os.Remove(filepath.Join(dir, "log-start-offset-checkpoint")))
			r := start(t, dir, extendedSettings(), nil)
			defer r.stop()
			client := r.client(kgo.ConsumeTopics("orders", "accounts"), kgo.FetchMaxWait(100*time.Millisecond))
			defer client.Close()
			checkReleaseRecords(t, client, releaseRecords)
		})
	}
}

// testExtendedRelease opens each archive of a release and checks its contents. It then adds records,
// commits the open transaction, restarts the nodes and checks again.
func testExtendedRelease(t *testing.T, old release) {
	open := func(t *testing.T, name string) (dir string, settings map[string]string) {
		dir = unpackRelease(t, old.folder(), name)
		settings = extendedSettings()
		written, err := os.ReadFile(filepath.Join(dir, "written-at"))
		requireNoError(t, err, os.Remove(filepath.Join(dir, "written-at")))
		settings[wallClock] = string(written) // set the clock back to when the archive was written, or the open transaction would time out
		settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-256,SCRAM-SHA-512"
		settings["log.cleaner.enable"] = "false" // so that the test sees only what the old release compacted
		return dir, settings
	}
	for _, name := range []string{"single", "single-killed"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, settings := open(t, name)
			secure := freePorts(t, 1)[0]
			settings["listeners"] = "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://" + secure
			for restarts := range int64(2) {
				func() {
					r := start(t, dir, settings, nil)
					defer r.stop()
					checkExtendedRelease(t, r.client, secure, restarts)
				}()
			}
		})
	}
	t.Run("three-nodes", func(t *testing.T) {
		dir, settings := open(t, "three-nodes")
		settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
		if old.leavesSessions {
			// The brokers start at new addresses here, so they can register only after their old sessions have expired.
			// This is Kafka's default.
			settings["broker.session.timeout.ms"] = "9000"
		}
		c := clusterOnRelease(t, dir, old.port, settings)
		secure := freePorts(t, len(c.members))
		for i, m := range c.members {
			m.settings["listeners"] += ",SASL_PLAINTEXT://" + secure[i]
		}
		for restarts := range int64(2) {
			c.start()
			checkExtendedRelease(t, c.client, secure[0], restarts)
			c.stop()
		}
	})
}

func checkExtendedRelease(t *testing.T, connect func(...kgo.Opt) *kgo.Client, secure string, restarts int64) {
	checkAndExtendRelease(t, connect, releaseRecords+restarts, "prices", "ledger")
	client := connect(kgo.MetadataMinAge(50 * time.Millisecond))
	defer client.Close()
	checkPrices(t, connect)
	checkMembers(t, client)
	checkACLs(t, client)
	checkLogins(t, connect, secure)
	if restarts == 0 {
		checkLedger(t, connect, false)
		commitOpenTxn(t, client)
	}
	checkLedger(t, connect, true)
}

// readUntil returns the records of partition 0, without transaction markers, up to and including the given
// offset.
func readUntil(t *testing.T, connect func(...kgo.Opt) *kgo.Client, topic string, level kgo.IsolationLevel, last int64) (records []*kgo.Record) {
	client := connect(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	for at := int64(-1); at < last; {
		fetches := client.PollFetches(timeout(t))
		requireNoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			at = r.Offset
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

// lastPrice is the offset of the last record in the topic "prices". The price records are followed by a
// tombstone, an aborted record with its marker, and a record that starts the active segment.
const lastPrice = priceKeys*priceRounds + 3

func checkPrices(t *testing.T, connect func(...kgo.Opt) *kgo.Client) {
	records := readUntil(t, connect, "prices", kgo.ReadCommitted(), lastPrice)
	got, want := map[string]string{}, map[string]string{deletedPrice: "", "last": "last"}
	for key := 1; key < priceKeys; key++ {
		want[fmt.Sprint("key-", key)] = priceOf(fmt.Sprint("key-", key), priceRounds-1)
	}
	for _, r := range records {
		got[string(r.Key)] = string(r.Value)
	}
	if !maps.Equal(got, want) || len(records) != len(want) {
		t.Errorf("%d records of prices give %q, want one for each of %q", len(records), got, want)
	}
}

func checkLedger(t *testing.T, connect func(...kgo.Opt) *kgo.Client, committed bool) {
	const each = 3 // the offsets that each transaction takes: two records and a marker
	stable := int64(each * (len(ledger) - 1))
	want := []string{"first", "first", "second", "second"}
	offset := int64(-1)
	if committed {
		stable += each
		want = append(want, openTxn, openTxn)
		offset = pendingOffset
	}
	read := func(level kgo.IsolationLevel, last int64) (values []string) {
		for _, r := range readUntil(t, connect, "ledger", level, last) {
			values = append(values, string(r.Value))
		}
		return values
	}
	if got := read(kgo.ReadCommitted(), stable-1); !slices.Equal(got, want) {
		t.Errorf("read_committed gives %q, want %q", got, want)
	}
	all := []string{"first", "first", "mistake", "mistake", "second", "second", openTxn, openTxn}
	if got := read(kgo.ReadUncommitted(), int64(each*len(ledger)-2)); !slices.Equal(got, all) {
		t.Errorf("read_uncommitted gives %q, want %q", got, all)
	}
	admin := kadm.NewClient(connect())
	defer admin.Close()
	pollUntil(t, "the last stable offset and the transaction's group offset", func() error {
		ends, err := admin.ListCommittedOffsets(timeout(t), "ledger")
		offsets, fetchErr := admin.FetchOffsetsForTopics(timeout(t), pendingGroup, "ledger")
		if end, at := ends["ledger"][0].Offset, offsets["ledger"][0].At; end != stable || at != offset {
			return errors.Join(err, fetchErr, fmt.Errorf("they are %d and %d, want %d and %d", end, at, stable, offset))
		}
		return nil
	})
}

// pollUntil calls fn until it succeeds.
func pollUntil(t *testing.T, what string, fn func() error) {
	t.Helper()
	ctx := timeout(t)
	for err := fn(); err != nil; err = fn() {
		if ctx.Err() != nil {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func commitOpenTxn(t *testing.T, client *kgo.Client) {
	txns, err := kadm.NewClient(client).DescribeTransactions(timeout(t), "first", "mistake", openTxn)
	requireNoError(t, err)
	for id, state := range map[string]string{"first": "CompleteCommit", "mistake": "CompleteAbort", openTxn: "Ongoing"} {
		if txns[id].State != state {
			t.Fatalf("transaction %s is %+v, want %s", id, txns[id], state)
		}
	}
	end := &kmsg.EndTxnRequest{TransactionalID: openTxn, ProducerID: txns[openTxn].ProducerID, ProducerEpoch: txns[openTxn].ProducerEpoch, Commit: true}
	resp, err := end.RequestWith(timeout(t), client)
	requireNoError(t, err)
	requireNoError(t, kerr.ErrorForCode(resp.ErrorCode))
	// Wait until the commit is complete. If the node restarted in the state PrepareCommit, the coordinator would
	// write the markers again, and the log would no longer end at the expected offset.
	pollUntil(t, "the completion of the commit", func() error {
		txns, err := kadm.NewClient(client).DescribeTransactions(timeout(t), openTxn)
		if state := txns[openTxn].State; state != "CompleteCommit" {
			return errors.Join(err, fmt.Errorf("the state is %q", state))
		}
		return nil
	})
}

// checkMembers checks that the stored members of the classic group and the consumer group can continue without
// rejoining.
func checkMembers(t *testing.T, client *kgo.Client) {
	classic, err := (&kmsg.DescribeGroupsRequest{Groups: []string{classicGroup}}).RequestWith(timeout(t), client)
	requireNoError(t, err)
	if g := classic.Groups[0]; g.State != "Stable" || len(g.Members) != 1 || string(g.Members[0].MemberAssignment) != classicShare {
		t.Fatalf("the classic group is %+v", g)
	}
	member := classic.Groups[0].Members[0]
	beat := &kmsg.HeartbeatRequest{Group: classicGroup, Generation: 1, MemberID: member.MemberID, InstanceID: kmsg.StringPtr(classicGroup)}
	beaten, err := beat.RequestWith(timeout(t), client)
	requireNoError(t, err)
	requireNoError(t, kerr.ErrorForCode(beaten.ErrorCode))

	described, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{consumerGroup}}).RequestWith(timeout(t), client)
	requireNoError(t, err)
	g := described.Groups[0]
	if g.State != "Stable" || len(g.Members) != 1 || g.Members[0].MemberID != consumerMember {
		t.Fatalf("the consumer group is %+v", g)
	}
	if got := g.Members[0].Assignment.TopicPartitions; len(got) != 1 || got[0].Topic != "orders" || len(got[0].Partitions) != releasePartitions {
		t.Errorf("the consumer group's member has %+v", got)
	}
	next := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	next.Group = consumerGroup
	next.MemberID = consumerMember
	next.MemberEpoch = g.Members[0].MemberEpoch
	resp, err := next.RequestWith(timeout(t), client)
	requireNoError(t, err)
	offsets, err := kadm.NewClient(client).FetchOffsets(timeout(t), consumerGroup)
	requireNoError(t, err, kerr.ErrorForCode(resp.ErrorCode))
	if at := offsets["orders"][0].At; at != consumerOffset {
		t.Errorf("the consumer group's offset is %d, want %d", at, consumerOffset)
	}
}

func checkACLs(t *testing.T, client *kgo.Client) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(timeout(t), client)
	requireNoError(t, err)
	var got, want []string
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			got = append(got, fmt.Sprintln(r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
		}
	}
	for _, a := range extendedACLs {
		want = append(want, fmt.Sprintln(a.ResourceType, a.ResourceName, a.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the ACLs are\n%swant\n%s", strings.Join(got, ""), strings.Join(want, ""))
	}
}

// checkLogins checks that each user logs in with the stored credential, and sees only what the ACLs allow.
func checkLogins(t *testing.T, connect func(...kgo.Opt) *kgo.Client, secure string) {
	for topic, mechanism := range map[string]sasl.Mechanism{
		"ledger": scram.Auth{User: "alice", Pass: "alice" + passwordSuffix}.AsSha256Mechanism(),
		"prices": scram.Auth{User: "bob", Pass: "bob" + passwordSuffix}.AsSha512Mechanism(),
	} {
		admin := kadm.NewClient(connect(kgo.SeedBrokers(secure), kgo.SASL(mechanism)))
		topics, err := admin.ListTopics(timeout(t))
		admin.Close()
		if err != nil || !slices.Equal(topics.Names(), []string{topic}) {
			t.Errorf("the user of %s sees %v (%v), want only %s", mechanism.Name(), topics.Names(), err, topic)
		}
	}
}
