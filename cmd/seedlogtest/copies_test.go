package seedlogtest_test

// These tests send the requests with which KafkaJS 2.2.4 stores records twice or loses them.

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlogtest"
	"seedlog/storage/record"
)

// sendTo produces one record without a key, and ignores the outcome.
func (c client) sendTo(partition int32, opts record.Options, value string) {
	req := c.produceRequest(topic, opts, "="+value)
	req.Topics[0].Partitions[0].Partition = partition
	_, _ = send[*kmsg.ProduceResponse](c, 1, 12, req)
}

// firstSequence returns the options of a new idempotent producer's first batch.
func (c client) firstSequence() record.Options {
	resp, err := send[*kmsg.InitProducerIDResponse](c, 1, 5, kmsg.NewPtrInitProducerIDRequest())
	c.must(err)
	opts := record.NewOptions(0)
	opts.ProducerID = resp.ProducerID
	opts.ProducerEpoch = resp.ProducerEpoch
	opts.BaseSequence = 0
	return opts
}

func TestCopiesInOtherPartitions(t *testing.T) {
	plain := record.NewOptions(0)
	retry := func(c client, opts record.Options) {
		c.DropResponses(nextProduce)
		c.sendTo(0, opts, "tea")
		c.sendTo(1, opts, "tea")
	}
	inEachCase(t, map[string]func(client){
		"a retry": func(c client) {
			retry(c, plain)
			c.expectReport(seedlogtest.DuplicateRecords, "stored 1 record of", "another partition")
		},
		"a replay after a refused write, its retry and a crash": func(c client) {
			c.sendTo(99, plain, "tea")
			c.sendTo(1, plain, "tea")
			c.NoteCrash()
			c.sendTo(1, plain, "tea")
			c.expectUndecided("more than once")
		},
		"a retry with idempotence": func(c client) {
			retry(c, c.firstSequence())
			c.expectReport(seedlogtest.DuplicateRecords, "stored 1 record of", "a key or a partition")
		},
		"from a library that retries in the same partition": func(c client) {
			c.connect(1, "apache-kafka-java")
			retry(c, plain)
			c.expectUndecided("stored 1 record of topic \"orders\" more than once")
		},
		"from a client that writes to all partitions": func(c client) {
			c.sendTo(0, plain, "milk")
			c.sendTo(1, plain, "milk")
			c.expectNoFindings()
			if len(c.NotChecked()) > 0 {
				c.t.Errorf("not checked without any failure: %q", c.NotChecked())
			}
			retry(c, plain)
			c.expectUndecided("more than once")
		},
		"of the acknowledged part of a send": func(c client) {
			c.sendTo(0, plain, "milk")
			c.DropResponses(nextProduce)
			c.sendTo(1, plain, "tea")
			c.sendTo(1, plain, "milk")
			c.expectUndecided("more than once")
		},
		"after a failure that no broker saw": func(c client) {
			_, err := send[*kmsg.ApiVersionsResponse](c, 1, 2, kmsg.NewPtrApiVersionsRequest())
			c.must(err)
			c.sendTo(0, plain, "tea")
			c.sendTo(1, plain, "tea")
			c.expectUndecided("more than once")
			c.expectUndecided("reached a broker")
		},
	}, func(client) {}, seedlogtest.Setting("num.partitions", "2"))
}

func TestASendOfKafkaJSMaySpanTopicsOfOnePartition(t *testing.T) {
	virtual(t, func(t *testing.T, c client) {
		_, err := send[*kmsg.ApiVersionsResponse](c, 1, 2, kmsg.NewPtrApiVersionsRequest())
		c.must(err)
		c.sendTo(0, record.NewOptions(0), "tea")
		c.expectNoFindings()
		if len(c.NotChecked()) > 0 {
			t.Errorf("not checked with one partition: %q", c.NotChecked())
		}
		c.createTopic("invoices", -1)
		_, err = send[*kmsg.ProduceResponse](c, 1, 12, c.produceRequest("invoices", record.NewOptions(0), "=tea"))
		c.must(err)
		c.expectUndecided(`"orders" reached a broker`)
		c.expectUndecided(`"invoices" reached a broker`)
	})
}

func TestOnlyOtherRecordsWithAStoredSequenceAreLost(t *testing.T) {
	virtual(t, func(_ *testing.T, c client) {
		opts := c.firstSequence()
		c.DropResponses(nextProduce)
		c.sendTo(0, opts, "tea")
		c.sendTo(0, opts, "tea")
		c.expectNoFindings()
		c.sendTo(0, opts, "milk")
		c.expectStored("tea")
		c.expectReport(seedlogtest.LostRecords, "lost 1 record of", "sequence numbers of other records")
	})
}
