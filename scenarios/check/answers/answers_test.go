package answers

import (
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/scenarios/script"
)

// The page of APIs is generated from the node's table, and a test of package api keeps it current.
func TestEveryServedAPIHasARule(t *testing.T) {
	page, err := os.ReadFile("../../../docs/apis.md")
	if err != nil {
		t.Fatal(err)
	}
	served := regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllSubmatch(page, -1)
	for _, row := range served {
		key, _ := strconv.Atoi(string(row[1]))
		if a := apis[kmsg.Key(key)]; a == nil || len(a.refusals) == 0 {
			t.Errorf("%s has no row with its errors in table.go", kmsg.Key(key).Name())
		}
	}
	if len(served) != len(apis) {
		t.Errorf("the node serves %d APIs, and table.go has %d", len(served), len(apis))
	}
}

// forgery is a response that a test puts in a broker's mouth.
type forgery struct {
	name     string
	from     int32
	request  kmsg.Request
	response kmsg.Response
	want     string // the violated invariant, or ""
}

func listed(topic string, code int16, offset int64) kmsg.Response {
	result := kmsg.ListOffsetsResponseTopicPartition{ErrorCode: code, Offset: offset, Timestamp: -1}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{result}}}}
}

func epochEnd(end int64) kmsg.Response {
	results := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: end}}
	return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "orders", Partitions: results}}}
}

func redirected(to int32) kmsg.Response {
	results := []kmsg.FetchResponseTopicPartition{{HighWatermark: 10, PreferredReadReplica: to}}
	return &kmsg.FetchResponse{Version: 11, Topics: []kmsg.FetchResponseTopic{{Topic: "orders", Partitions: results}}}
}

func created(topic string) kmsg.Response {
	return &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: topic}}}
}

func describeLog(topic string) kmsg.Request {
	return &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
}

// Node 1 leads the topic "orders", which has ten committed records, and node 2 follows it. Most forgeries come in pairs, which differ
// only in the fact that makes the response right.
func TestAnAnswerMustFitWhatTheBrokerHad(t *testing.T) {
	latest := wire.ListOffsets(7, "orders", 0, timeLatest)
	byTime := wire.ListOffsets(7, "orders", 0, 0)
	fetch, _ := wire.Fetch(11, "orders", [16]byte{}, 0, 0)
	inEpoch := func(epoch int32) kmsg.Request {
		req := wire.ListOffsets(7, "orders", 0, timeLatest)
		req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
		return req
	}
	const wrongCode, wrongAnswer = checker.KafkaErrorCodes, checker.AnswersComplete

	judgeForgeries(t, []forgery{
		{"the leader has the latest offset", 1, latest, listed("orders", 0, 10), ""},
		{"a follower has it", 2, latest, listed("orders", 0, 10), wrongAnswer},
		{"the leader has an older one", 1, latest, listed("orders", 0, 9), wrongAnswer},
		{"the partition has no result", 1, latest, &kmsg.ListOffsetsResponse{}, wrongAnswer},

		{"a follower does not lead", 2, latest, listed("orders", kerr.NotLeaderForPartition.Code, -1), ""},
		{"the leader does not lead", 1, latest, listed("orders", kerr.NotLeaderForPartition.Code, -1), wrongCode},
		{"a missing topic is unknown", 3, wire.ListOffsets(7, "none", 0, timeLatest), listed("none", kerr.UnknownTopicOrPartition.Code, -1), ""},
		{"another broker's topic is unknown", 3, latest, listed("orders", kerr.UnknownTopicOrPartition.Code, -1), wrongCode},
		{"a later epoch is unknown", 1, inEpoch(1), listed("orders", kerr.UnknownLeaderEpoch.Code, -1), ""},
		{"the current epoch is fenced", 1, inEpoch(0), listed("orders", kerr.FencedLeaderEpoch.Code, -1), wrongCode},
		{"a later epoch is served", 1, inEpoch(1), listed("orders", 0, 10), wrongAnswer},
		{"a healthy disk fails", 1, latest, listed("orders", kerr.KafkaStorageError.Code, -1), wrongCode},
		{"an error of another API", 2, latest, listed("orders", kerr.NotCoordinator.Code, -1), wrongCode},

		{"a lookup finds the first record", 1, byTime, listed("orders", 0, 0), ""},
		{"a lookup finds nothing", 1, byTime, listed("orders", 0, -1), wrongAnswer},
		{"the epoch ends at the log end", 1, wire.EpochEnds(4, "orders", 0, -1, 0), epochEnd(10), ""},
		{"the epoch has no end", 1, wire.EpochEnds(4, "orders", 0, -1, 0), epochEnd(-1), wrongAnswer},
		{"the leader names its follower", 1, fetch, redirected(2), ""},
		{"a follower names the leader", 2, fetch, redirected(1), wrongAnswer},
		{"there are no topics", 3, wire.Metadata(12), &kmsg.MetadataResponse{}, wrongAnswer},

		{"a created topic is known", 3, &kmsg.CreateTopicsRequest{}, created("orders"), ""},
		{"a created topic is not known yet", 3, &kmsg.CreateTopicsRequest{}, created("none"), wrongAnswer},
		{"another topic has no log", 1, describeLog("none"), &kmsg.DescribeLogDirsResponse{}, ""},
		{"the leader has no log", 1, describeLog("orders"), &kmsg.DescribeLogDirsResponse{}, wrongAnswer},
	})
}

// No broker has a shard, because __transaction_state does not exist.
func TestOnlyACoordinatorMaySayThatItLacksSomething(t *testing.T) {
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"payments"}}
	refused := func(err *kerr.Error) kmsg.Response {
		states := []kmsg.DescribeTransactionsResponseTransactionState{{TransactionalID: "payments", ErrorCode: err.Code}}
		return &kmsg.DescribeTransactionsResponse{TransactionStates: states}
	}
	judgeForgeries(t, []forgery{
		{"another broker coordinates", 1, request, refused(kerr.NotCoordinator), ""},
		{"the id is not found", 1, request, refused(kerr.TransactionalIDNotFound), checker.KafkaErrorCodes},
	})
}

// Kafka looks a static member up by its instance ID, so it does not know a member that names another one.
func TestAStoredMemberIsUnknownOnlyUnderAnotherInstanceID(t *testing.T) {
	stored := coordinator.Group{Consumer: true, Members: map[string]coordinator.Member{"m": {Instance: new("own")}}}
	for instance, want := range map[string]bool{"own": false, "other": true} {
		request := &kmsg.ConsumerGroupHeartbeatRequest{MemberID: "m", InstanceID: &instance}
		if got := lacksMember(&result{answer: &answer{Exchange: &wiretap.Exchange{Request: request}}}, stored); got != want {
			t.Errorf("with the instance ID %q, the member is unknown: %t, want %t", instance, got, want)
		}
	}
}

// The node answers KAFKA_STORAGE_ERROR for such a partition until it has created the log again.
func TestAReportOfAMissingReplicaExplainsStorageErrorsOfThatPartitionOnly(t *testing.T) {
	res := harness.Execute(harness.Scenario{Name: "missing", Run: func(r *harness.Run) {
		l := ledger.New(r)
		all := watchProcesses(r, l)
		script.Cluster(r, harness.Shape{Nodes: 1, Voters: 1}, func(s *script.Script) {
			s.ReplicatedTopic("with-a-dash", []int32{1})
			s.ReplicatedTopic("other", []int32{1})
			node := all.of(s.Node(1))
			all.observe(node, missingReplica("with-a-dash"))
			if !node.storageFailed(l.Named("with-a-dash", 0)[0]) || node.storageFailed(l.Named("other", 0)[0]) {
				t.Errorf("the logs that may fail are %v", node.damaged)
			}
		})
	}}, harness.Options{Seed: 1}, false)
	if !res.OK() {
		t.Fatal(res.Verdict)
	}
}

func TestALeaderMayRefuseOnlyUntilItsGapIsRecorded(t *testing.T) {
	pending := &meta.Partition{Removals: meta.Removals{Loss: meta.Loss{AtMs: 1}}}
	recorded := &meta.Partition{Removals: meta.Removals{Gap: meta.OffsetGap{From: 74, To: 100_074}}}
	if !recoversFromLoss(pending) || recoversFromLoss(recorded) {
		t.Errorf("before the gap: %t; after it: %t", recoversFromLoss(pending), recoversFromLoss(recorded))
	}
}

// missingReplica is the event for partition 0 of a topic.
type missingReplica string

func (missingReplica) Name() string { return "replica-missing" }

func (topic missingReplica) Fields(f *event.Fields) {
	f.Str("topic", string(topic))
	f.Int("partition", 0)
}

func judgeForgeries(t *testing.T, forgeries []forgery) {
	judged := 0
	res := harness.Execute(harness.Scenario{Name: "forgeries", Run: func(r *harness.Run) {
		w := newWatcher(r, ledger.New(r), neverCut)
		r.Wire().OnResponse(func(x *wiretap.Exchange) {
			if v := w.judge(r.ServerNamed(x.Server), x); v != nil {
				t.Errorf("a real response: %v", v)
			}
		})

		script.Cluster(r, harness.Shape{Nodes: 3, Voters: 3}, func(s *script.Script) {
			topic := s.ReplicatedTopic("orders", []int32{1, 2})
			s.Produce(1, topic, -1, 10, nil)
			s.AwaitHighWatermark(1, topic, 10)
			s.Do("wait", time.Minute, func(t *task.T, _ *client.Env) { t.Sleep(t.Now().Add(time.Second)) })

			for _, f := range forgeries {
				x := &wiretap.Exchange{Request: f.request, Response: f.response, Asked: r.World.Trace.Count()}
				got := ""
				v := w.judge(s.Node(f.from), x)
				if v != nil {
					got = v.Invariant
				}
				judged++
				if got != f.want {
					t.Errorf("%s: the violation is %v, want %q", f.name, v, f.want)
				}
			}
		})
	}}, harness.Options{Seed: 1}, false)
	if !res.OK() || judged != len(forgeries) {
		t.Fatalf("%d responses were judged: %v", judged, res.Verdict)
	}
}
