package seedlogtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/rawclient"
	"seedlog/cmd/seedlogtest"
	"seedlog/disk/osfs"
	"seedlog/storage/record"
)

const topic = "orders"

// client sends single requests for partition 0 of the topic, without automatic retries.
type client struct {
	*seedlogtest.Cluster
	t       *testing.T
	id      string
	timeout time.Duration
}

// virtual runs a test in virtual time, on a cluster in which the test topic already exists. synctest fails the
// test if a goroutine is left running at its end.
func virtual(t *testing.T, test func(t *testing.T, c client), opts ...seedlogtest.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, start(t, append(opts, seedlogtest.InMemory())...)) })
}

func start(t *testing.T, opts ...seedlogtest.Option) client {
	c := client{seedlogtest.Start(t, opts...), t, `the "app"`, 2 * time.Minute}
	c.createTopic(topic, -1)
	return c
}

func (c client) as(id string) client           { c.id = id; return c }
func (c client) within(d time.Duration) client { c.timeout = d; return c }

func send[R kmsg.Response](c client, node int, version int16, req kmsg.Request) (resp R, err error) {
	conn, err := c.Dial(context.Background(), "tcp", c.Brokers()[node-1])
	if err != nil {
		return resp, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(c.timeout))
	req.SetVersion(version)
	body, err := rawclient.New(conn, c.id).Request(req)
	if err != nil {
		return resp, err
	}
	return body.(R), nil
}

func (c client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c client) eventually(try func() error) {
	c.t.Helper()
	err := try()
	for until := time.Now().Add(2 * time.Minute); err != nil && time.Now().Before(until); err = try() {
		time.Sleep(20 * time.Millisecond)
	}
	c.must(err)
}

func (c client) createTopic(name string, replicas int16) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: -1, ReplicationFactor: replicas}}
	resp, err := send[*kmsg.CreateTopicsResponse](c, 1, 5, req)
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	c.eventually(func() error {
		resp, err := send[*kmsg.MetadataResponse](c, 1, 9, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
		c.must(err)
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
}

func (c client) leader() int { return c.Leader(topic, 0) }

func (c client) batch(opts record.Options, values ...string) []byte {
	var records []record.Record
	for _, v := range values {
		records = append(records, record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("key"), Value: []byte(v)})
	}
	batch, err := record.AppendBatch(nil, opts, new(record.Compressor), records...)
	c.must(err)
	return batch
}

func (c client) produceBatch(node int, acks int16, transactionalID *string, batch []byte) error {
	resp, err := send[*kmsg.ProduceResponse](c, node, 12, &kmsg.ProduceRequest{
		Acks: acks, TimeoutMillis: 60_000, TransactionID: transactionalID,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (c client) produceTo(node int, acks int16, values ...string) error {
	return c.produceBatch(node, acks, nil, c.batch(record.NewOptions(0), values...))
}

func (c client) produce(values ...string) error { return c.produceTo(c.leader(), -1, values...) }

// fetch returns the record values of the batches that fit in maxBytes. The first batch is included even if it
// is larger.
func (c client) fetch(offset int64, maxBytes int32) (values []string, err error) {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := send[*kmsg.FetchResponse](c, c.leader(), 12, req)
	if err != nil {
		return nil, err
	}
	got := resp.Topics[0].Partitions[0]
	for batches := record.NewBatches(got.RecordBatches); batches.Next(); {
		for records := record.NewRecords(batches.Bytes(), new(record.Decompressor), 0); !batches.Header().IsControl() && records.Next(); {
			values = append(values, string(records.Record().Value))
		}
	}
	return values, kerr.ErrorForCode(got.ErrorCode)
}

// expectStored waits until the topic has exactly these values.
func (c client) expectStored(want ...string) {
	c.t.Helper()
	c.eventually(func() error {
		got, err := c.as("verifier").fetch(0, 1<<20)
		if !slices.Equal(got, want) {
			err = errors.Join(err, fmt.Errorf("the topic has %q, want %q", got, want))
		}
		return err
	})
}

// expectReport checks that Report returns exactly one finding. It must have the given kind, concern this
// client, and contain all the texts.
func (c client) expectReport(kind seedlogtest.FindingKind, texts ...string) {
	c.t.Helper()
	report := c.Report()
	if len(report) != 1 || report[0].Kind != kind || report[0].ClientID != c.id {
		c.t.Fatalf("the report is %v, want one finding %s", report, kind)
	}
	for _, text := range append(texts, fmt.Sprintf("client %q", c.id)) {
		if !strings.Contains(report[0].String(), text) {
			c.t.Errorf("the finding lacks %q: %v", text, report[0])
		}
	}
}

func (c client) expectNoFindings() {
	c.t.Helper()
	for _, finding := range c.Report() {
		c.t.Error(finding)
	}
}

func needsDisk(t *testing.T) {
	t.Helper()
	if !osfs.Supported {
		t.Skip("nodes have no directories on this system")
	}
}
