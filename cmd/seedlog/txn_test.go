package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlogtest"
	"seedlog/node/config"
	"seedlog/storage/record"
)

func TestTxnCommandsFreeTheLastStableOffset(t *testing.T) {
	t.Parallel()
	b, conn := runningBroker(t, "transaction.partition.verification.enable=false", "transaction.state.log.num.partitions=2")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	args := func(line string) []string { return append(strings.Fields("txn "+line), "-b", b.Addr) }
	expect := func(line, want string) string {
		t.Helper()
		out, errs, code := runSeedlog(t, "", args(line)...)
		out = strings.Join(strings.Fields(out), " ")
		if code != 0 || !strings.Contains(out, want) {
			t.Fatalf("txn %s: exit %d, %q, %q; want %q", line, code, out, errs, want)
		}
		return out
	}
	must(conn.CreateTopic("orders"))

	// Write two open transactions. Offsets 0 and 1 come from a producer that no transaction coordinator knows, so
	// its transaction hangs. Offset 2 comes from a live producer.
	for seq := range int32(2) {
		o := record.NewOptions(0)
		o.ProducerID = 777
		o.ProducerEpoch = 3
		o.BaseSequence = seq
		o.Transactional = true
		batch, err := record.AppendBatch(nil, o, nil, record.Record{Timestamp: 1_700_000_000_000 + 60_000*int64(seq)})
		must(err)
		mustRequest(t, conn, &kmsg.ProduceRequest{Version: 9, TransactionID: kmsg.StringPtr("lost"), Acks: -1,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}})
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.TransactionalID("live"), kgo.TransactionTimeout(10*time.Minute))
	must(err)
	defer cl.Close()
	must(cl.BeginTransaction())
	must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())

	expect("list --state ongoing", "live 1 0 0 Ongoing")
	expect("list --state Empty --format json", "[]")
	expect("describe live", "orders 0 2 0 0 live false false")
	if out := expect("find-hanging", "orders 0 0 777 3 - true true 2023-11-14T22:13:20Z"); strings.Contains(out, "live") {
		t.Errorf("a transaction in progress is listed as hanging: %s", out)
	}
	expectError(t, 1, args("abort --topic orders -p 0 --start-offset 2"), "seedlog txn abort live")
	expectError(t, 1, args("abort --topic orders -p 0 --start-offset 1"), "no open transaction")
	expectError(t, 1, args("find-hanging --topic orders -p 9"), "no partition 9")
	expectError(t, 1, args("describe nobody"), "TRANSACTIONAL_ID_NOT_FOUND")
	expectError(t, 2, args("abort live --topic orders"), "either")
	expectError(t, 2, args("list --state open"), "Ongoing")

	expect("abort --topic orders -p 0 --start-offset 0", "producer 777")
	ends, err := kadm.NewClient(cl).ListCommittedOffsets(t.Context(), "orders")
	if lso := ends["orders"][0].Offset; err != nil || lso != 2 {
		t.Errorf("the last stable offset is %d (%v), want 2", lso, err)
	}
	expect("find-hanging --all", "orders 0 2 0 0 live true false")
	expect("abort live", "Aborted")
	if cl.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("an aborted transaction was committed")
	}
}

func TestATransactionWithAHiddenIDDoesNotHang(t *testing.T) {
	t.Parallel()
	for _, ids := range []string{"*", "orders", "ord --resource-pattern-type prefixed"} {
		t.Run(ids, func(t *testing.T) { checkHiddenIDs(t, ids) })
	}
}

func checkHiddenIDs(t *testing.T, ids string) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.Setting("authorizer.class.name", config.StandardAuthorizer),
		seedlogtest.Setting("allow.everyone.if.no.acl.found", "true"))
	s := shell{t, cluster.Brokers()[0]}
	s.expect(0, "", "topic create orders", "")
	s.openTransaction("orders")
	s.expect(0, "", "acl add --allow-principal User:shop --operation all --transactional-id "+ids, "")
	if out := s.expect(1, "", "txn find-hanging", "DESCRIBE on all transactional IDs"); strings.Contains(out, "orders") {
		t.Errorf("a transaction in progress is listed as hanging: %s", out)
	}
	s.expect(1, "", "txn abort --topic orders -p 0 --start-offset 0", "DESCRIBE on all transactional IDs")
}

func TestACopiedTransactionDoesNotHang(t *testing.T) {
	_, _, from, to := startMirroring(t, 1)
	from.expect(0, "", "topic create orders", "")
	from.openTransaction("orders")
	to.expect(0, "", "mirror create orders --source old", "")
	to.awaitMirrors("--partitions", "orders 0 1 copying 0 1 1 0 1")
	to.prints("txn find-hanging --format json", "[]\n")
	to.expect(1, "", "txn abort --topic orders -p 0 --start-offset 0", "is a mirror")
}

func TestBenchTxnComparesTwoClusters(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t, "transaction.state.log.num.partitions=2")
	args := strings.Fields("bench txn --producers 2 --rounds 2 --duration 1ms --warm-up 0 --format json -b " + b.Addr + " --baseline " + b.Addr)
	out, errs, _ := runSeedlog(t, "", args...)
	var result struct{ Ratio []float64 }
	if err := json.Unmarshal([]byte(out), &result); err != nil || len(result.Ratio) != 2 || result.Ratio[0] <= 0 {
		t.Fatalf("%v: %s%s", err, out, errs)
	}
	if topics, _, _ := runSeedlog(t, "", "topic", "list", "-b", b.Addr); topics != "" {
		t.Errorf("topics are left behind: %s", topics)
	}
}
