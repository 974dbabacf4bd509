package node_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *raw) setDefaultQuota(entityType, name string, value float64) {
	w.t.Helper()
	resp := w.ask(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: name, Value: value}},
	}}})
	if codes := errorCodesIn(reflect.ValueOf(resp)); codes != nil {
		w.t.Fatal(codes)
	}
}

func TestRequestTimeIsThrottledForAtMostOneWindow(t *testing.T) {
	t.Parallel()
	w := withACLs(t, 0)
	w.setDefaultQuota("client-id", "request_percentage", 1e-9)
	began := time.Now()
	if ms := w.ask(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse).ThrottleMillis; ms != 1000 {
		t.Errorf("throttled for %d ms", ms)
	}
	apiVersions(w, 0)
	if time.Since(began) < time.Second {
		t.Error("the connection was not muted")
	}
}

func TestReconnectingDoesNotAvoidAFetchQuota(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("orders", 1, nil)
	r.raw().produceOf(10_000)
	r.raw().setDefaultQuota("user", "consumer_byte_rate", 1)
	for _, want := range []bool{true, false} {
		resp := r.raw().ask(fetchRequest(12, "orders", [16]byte{}, 0)).(*kmsg.FetchResponse)
		if got := len(resp.Topics[0].Partitions[0].RecordBatches) > 0; got != want || resp.ThrottleMillis == 0 {
			t.Errorf("records: %t, want %t; throttled for %d ms", got, want, resp.ThrottleMillis)
		}
	}
}

func TestAHostHasItsOwnConnectionLimit(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "localhost:2, [::2]:9"}, nil)
	defer r.stop()
	apiVersions(r.raw(), 0)
	apiVersions(r.raw(), 0)
	r.raw().closed("the third connection")
}

func TestConnectionRates(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"listener.name.plaintext.max.connection.creation.rate": "20", "quota.window.num": "1"}, nil)
	defer r.stop()
	began := time.Now()
	for range 25 {
		apiVersions(r.raw(), 0)
	}
	if took := time.Since(began); took < 240*time.Millisecond {
		t.Errorf("25 connections took %v at 20 per second with a burst of 20", took)
	}
	r.raw().setDefaultQuota("ip", "connection_creation_rate", 1)
	for range 100 {
		w := r.raw()
		_, _ = w.c.Write(w.frame(kmsg.NewPtrApiVersionsRequest())) // if the write fails, so does the read below
		if _, err := w.receive(); err != nil {
			return
		}
	}
	t.Error("no connection was refused at one per second")
}

// BenchmarkThrottledClient uses franz-go to transfer as many bytes as a quota allows in 30 seconds. It reports
// the measured rates as fractions of the quota.
func BenchmarkThrottledClient(b *testing.B) {
	const quota, recordBytes, seconds = 2_000_000, 1000, 30
	const records = quota * seconds / recordBytes
	for b.Loop() {
		r := start(b, b.TempDir(), nil, nil)
		r.createTopic("orders", 1, nil)
		r.raw().setDefaultQuota("user", "producer_byte_rate", quota)
		r.raw().setDefaultQuota("user", "consumer_byte_rate", quota)
		c, ctx := r.client(kgo.ProducerBatchCompression(kgo.NoCompression())), timeout(b)
		all, value := make([]*kgo.Record, records), make([]byte, recordBytes)
		for i := range all {
			all[i] = &kgo.Record{Topic: "orders", Value: value}
		}
		began := time.Now()
		if err := c.ProduceSync(ctx, all...).FirstErr(); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(seconds/time.Since(began).Seconds(), "produce/quota")
		c.Close()
		c, began = r.client(kgo.ConsumeTopics("orders")), time.Now()
		for n := 0; n < records; {
			polled := c.PollFetches(ctx)
			n += polled.NumRecords()
			if polled.Err() != nil {
				b.Fatal(polled.Err())
			}
		}
		b.ReportMetric(seconds/time.Since(began).Seconds(), "fetch/quota")
		c.Close()
		r.stop()
	}
}
