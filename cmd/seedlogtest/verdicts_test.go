package seedlogtest_test

// These tests cover the line between a finding and a case that the report cannot decide.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/rawclient"
	"seedlog/cmd/seedlogtest"
	"seedlog/storage/record"
)

// expectUndecided checks that the report has no findings, and lists a case with the text as not checked.
func (c client) expectUndecided(text string) {
	c.t.Helper()
	c.expectNoFindings()
	if lines := strings.Join(c.NotChecked(), "\n"); !strings.Contains(lines, text) {
		c.t.Errorf("the report has not checked %q, want %q", lines, text)
	}
}

// produceRequest returns a request with a record for each pair of the form "key=value".
func (c client) produceRequest(topic string, opts record.Options, pairs ...string) *kmsg.ProduceRequest {
	var records []record.Record
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		records = append(records, record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(key), Value: []byte(value)})
	}
	batch, err := record.AppendBatch(nil, opts, new(record.Compressor), records...)
	c.must(err)
	return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 60_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
}

func (c client) write(topic string, pairs ...string) {
	resp, err := send[*kmsg.ProduceResponse](c, c.Leader(topic, 0), 12, c.produceRequest(topic, record.NewOptions(0), pairs...))
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// connect opens a connection as the named client library, and keeps it until the end of the test.
func (c client) connect(node int, software string) (request func(kmsg.Request) (kmsg.Response, error)) {
	conn, err := c.Dial(c.t.Context(), "tcp", c.Brokers()[node-1])
	c.must(err)
	c.t.Cleanup(func() { conn.Close() })
	raw := rawclient.New(conn, c.id)
	_, err = raw.Request(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
	c.must(err)
	return raw.Request
}

func inEachCase(t *testing.T, cases map[string]func(client), setUp func(client), opts ...seedlogtest.Option) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(_ *testing.T, c client) {
				setUp(c)
				test(c)
			}, opts...)
		})
	}
}

func TestACopyThatNeedNotBeARetryIsNoFinding(t *testing.T) {
	inEachCase(t, map[string]func(client){
		"from another client ID": func(c client) {
			_ = c.produce("tea")
			c.as("other").produceEach("tea")
			c.expectNoFindings()
		},
		"from another instance with the same ID": func(c client) {
			twin, req := c.connect(1, "librdkafka"), c.produceRequest(topic, record.NewOptions(0), "k=tea")
			_, _ = send[*kmsg.ProduceResponse](c, 1, 12, req)
			_, err := twin(req)
			c.must(err)
			c.expectUndecided("share this client ID")
		},
		"with a timestamp that the library would have kept": func(c client) {
			c.connect(1, "apache-kafka-java")
			_ = c.produce("tea")
			c.produceEach("tea")
			c.expectUndecided("new timestamp")
		},
		"from a client that repeats other records": func(c client) {
			_ = c.produce("tea")
			c.produceEach("tea", "milk", "milk")
			c.expectUndecided("equal records on purpose")
		},
		"after a crash": func(c client) {
			_ = c.produce("tea")
			c.NoteCrash()
			c.produceEach("tea")
			c.expectNoFindings()
		},
	}, func(c client) { c.DropResponses(nextProduce) })
}

func (c client) deleteRecordsBefore(topic string, offset int64) {
	resp, err := send[*kmsg.DeleteRecordsResponse](c, c.Leader(topic, 0), 2, &kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}})
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func TestARefusedRecordIsReportedOnlyIfItWasAbandoned(t *testing.T) {
	inEachCase(t, map[string]func(client){
		"never sent again": func(c client) {
			c.write(topic, "second=tea", "third=tea")
			c.expectReport(seedlogtest.AbandonedRecords, "did not send 1 record of", "NOT_LEADER_OR_FOLLOWER")
		},
		"among equal records": func(c client) {
			c.produceEach("tea", "tea")
			c.expectUndecided("each failed record")
		},
		"sent to another topic by another client": func(c client) {
			c.createTopic("letters", -1)
			c.as("other").write("letters", "key=tea")
			c.expectNoFindings()
			if len(c.NotChecked()) > 0 {
				c.t.Error(c.NotChecked())
			}
		},
		"sent again with another value": func(c client) {
			c.produceEach("tea, second attempt", "milk")
			c.expectUndecided("changed copy")
		},
		"with a producer that is still connected": func(c client) {
			c.connect(1, "kgo")
			c.expectUndecided("may still be sending")
			time.Sleep(2 * time.Minute)
			c.expectReport(seedlogtest.AbandonedRecords)
		},
		"before a crash": func(c client) {
			c.NoteCrash()
			c.expectUndecided("killed")
		},
		"in a log that has deleted records": func(c client) {
			c.produceEach("milk", "bread")
			c.deleteRecordsBefore(topic, 1)
			c.expectUndecided("retention")
		},
		"in a deleted topic": func(c client) {
			_, err := send[*kmsg.DeleteTopicsResponse](c, 1, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, TimeoutMillis: 60_000})
			c.must(err)
			c.expectNoFindings()
		},
	}, func(c client) {
		if err := c.produceTo(c.leader()%3+1, -1, "tea"); err != kerr.NotLeaderForPartition {
			c.t.Fatal(err)
		}
	}, three)
}

func TestARecordThatCanNeverBeStoredIsNoFinding(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		_ = c.produce(strings.Repeat("x", 2<<20))
		c.expectUndecided("MESSAGE_TOO_LARGE")
	})
}

func TestAcksZeroIsReportedOnceARecordIsLost(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		_ = c.within(time.Second).produceTo(c.leader(), 0, "tea")
		c.expectUndecided("acks=0")
		_ = c.within(time.Second).produceTo(c.leader()%3+1, 0, "milk", "bread")
		c.expectReport(seedlogtest.LostRecords, "sent 2 records", "acks=0", "set acks=all")
	}, three)
}

func TestCompactionDoesNotLookLikeALossWithAcksZero(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		for i := range 4 {
			_ = c.within(2*time.Second).produceTo(1, 0, fmt.Sprint(i))
		}
		time.Sleep(10 * time.Second)
		c.expectUndecided("compaction")
	}, seedlogtest.Setting("log.cleanup.policy", "compact"), seedlogtest.Setting("log.roll.ms", "1000"),
		seedlogtest.Setting("log.cleaner.min.cleanable.ratio", "0.01"), seedlogtest.Setting("log.cleaner.backoff.ms", "1000"))
}

func TestAMovePastRecordsIsExplained(t *testing.T) {
	resume := func(c client) {
		_, err := send[*kmsg.OffsetFetchResponse](c, 1, 7, &kmsg.OffsetFetchRequest{Group: "shipping"})
		c.must(err)
	}
	readFromEnd := func(c client) {
		c.listLatest()
		c.produceEach("4")
		c.fetchOne(4)
	}
	inEachCase(t, map[string]func(client){
		"a seek to the end": func(c client) {
			resume(c)
			readFromEnd(c)
			c.expectUndecided("did a seek to the end, past 3 records")
			c.commit(5)
			c.expectReport(seedlogtest.SkippedRecords, "seek to the end", "past 3 records", "offset 1")
		},
		"a seek to the end of a topic that gets no more records": func(c client) {
			c = c.as("restarted")
			resume(c)
			c.listLatest()
			c.fetchOne(4)
			c.expectUndecided("did a seek to the end, past 3 records")
		},
		"a seek past a backlog that another client has loaded": func(c client) {
			resume(c)
			for offset := range int64(4) {
				c.as("loader").fetchOne(offset)
			}
			readFromEnd(c)
			c.commit(5)
			c.expectUndecided("another client had fetched")
		},
		"manual assignment that always starts at the end": func(c client) {
			readFromEnd(c)
			c.commit(5)
			c.expectUndecided("chooses its own offsets")
		},
		"a seek to a chosen offset": func(c client) {
			resume(c)
			c.fetchOne(3)
			c.commit(4)
			c.expectUndecided("may be intended")
		},
		"a reset after retention": func(c client) {
			resume(c)
			c.deleteRecordsBefore(topic, 2)
			_, _ = c.fetch(1, 1)
			readFromEnd(c)
			c.commit(5)
			c.expectUndecided("auto.offset.reset")
		},
		"a tool with the consumer's client ID": func(c client) {
			resume(c)
			c.listLatest()
			c.commit(4)
			c.expectUndecided("by a tool")
		},
		"a tool that looks nothing up": func(c client) {
			c.as("tool").commit(3)
			c.expectUndecided("by a tool")
		},
	}, func(c client) {
		c.produceEach("0", "1", "2", "3")
		c.fetchOne(0)
		c.commit(1)
	})
}

func TestATransactionThatACrashInterruptedIsNoFinding(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		c.transact()
		c.NoteCrash()
		c.expectNoFindings()
	})
}

func TestAFencedProducerIsNotBlamedForItsTransaction(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		end := c.transact()
		time.Sleep(2 * time.Minute)
		c.expectReport(seedlogtest.OpenTransaction)
		_, err := send[kmsg.Response](c, 1, 3, &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: end.TransactionalID, ProducerID: end.ProducerID, ProducerEpoch: end.ProducerEpoch, Group: "shipping",
		})
		c.must(err)
		c.expectNoFindings()
	})
}

func TestExpectationsCompareTheKeysOfTwoTopics(t *testing.T) {
	endTransaction := func(c client, commit bool) {
		end := c.transact()
		end.Commit = commit
		_, err := send[*kmsg.EndTxnResponse](c, 1, 5, end)
		c.must(err)
	}
	inEachCase(t, map[string]func(client){
		"a key that is missing, present and then repeated": func(c client) {
			c.expectReport(seedlogtest.MissingKeys, `lacks 1 of the 2 keys of topic "carts" (first "key", at partition 0, offset 1)`, "no group")
			c.write(topic, "key=x")
			c.expectNoFindings()
			c.write(topic, "key=y")
			c.expectReport(seedlogtest.RepeatedKeys, "repeats 1 of the 2 keys", "without transactions")
		},
		"aborted records": func(c client) {
			endTransaction(c, false)
			c.expectReport(seedlogtest.MissingKeys)
			endTransaction(c, true)
			c.expectNoFindings()
			endTransaction(c, false)
			c.expectNoFindings()
		},
		"a key that the input repeats": func(c client) {
			c.write("carts", "key=2", "=keyless")
			c.write(topic, "key=x")
			c.expectUndecided("may merge")
			c.write(topic, "key=y")
			c.expectUndecided(`1 record of topic "carts" without a key`)
		},
		"a record that the input repeats": func(c client) {
			c.write("carts", "key=1")
			c.write(topic, "key=x")
			c.expectUndecided("may merge")
		},
		"deleted output": func(c client) {
			c.deleteRecordsBefore(topic, 1)
			c.expectUndecided("lacks 2 of the 2 keys")
		},
	}, func(c client) {
		c.createTopic("carts", -1)
		c.write("carts", "first=1", "key=1")
		c.write(topic, "first=x", "unrelated=x", "unrelated=y")
	}, seedlogtest.ExpectExactlyOnce("carts", topic))
}

func TestAnExpectationWithNothingToCompareIsAFinding(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		expect := func(text string) {
			if r := c.Report(); len(r) != 1 || r[0].Kind != seedlogtest.UnverifiableExpectation || !strings.Contains(r[0].Problem, text) {
				t.Errorf("the report is %v, want %q", r, text)
			}
		}
		expect(`"in" does not exist`)
		c.createTopic("in", -1)
		expect("no committed record")
		c.write("in", "k=1")
		expect(`"out" does not exist`)
		c.createTopic("out", -1)
		c.write("out", "k=1", "k=2")
		c.expectNoFindings()
	}, seedlogtest.ExpectAtLeastOnce("in", "out"))
}

// errorRecorder is a recorder that also records the failures after which a test continues.
type errorRecorder struct{ *recorder }

func (r errorRecorder) Errorf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestAnExpectationFailsATestThatNeverCallsReport(t *testing.T) {
	expectFailure(t, "unverifiable-expectation", func(r *recorder) {
		seedlogtest.Start(errorRecorder{r}, seedlogtest.InMemory(), seedlogtest.ExpectAtLeastOnce("in", "out"))
	})
}

func TestASeedFixesPlacementInAnyOrderOfCreation(t *testing.T) {
	placement := func(seed int, names string) (leaders []string) {
		virtual(t, func(t *testing.T, c client) {
			for name := range strings.SplitSeq(names, "") {
				c.createTopic(name, -1)
				leaders = append(leaders, fmt.Sprint(name, c.Leader(name, 0)))
			}
		}, three, seedlogtest.Chaos(seed, seedlogtest.Throttling))
		slices.Sort(leaders)
		return leaders
	}
	first := placement(1, "abcdefgh")
	again := placement(1, "hgfedcba")
	other := placement(2, "abcdefgh")
	if !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("seed 1 gives the leaders %v and %v, and seed 2 %v", first, again, other)
	}
}
