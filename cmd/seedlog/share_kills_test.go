package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	jobCount = 100_000
	// One job in poisonEvery is poison, which means that no consumer accepts it. Half of the poison jobs are
	// rejected. The other half are released each time they are delivered.
	poisonEvery = 500
	jobLock     = 15 * time.Second
)

// jobLedger is what the consumers of a share group have seen. A job is the number in a record's value.
type jobLedger struct {
	t *testing.T

	mu        sync.Mutex
	done      map[int]bool      // jobs that were accepted, and poison jobs that were found in the dead-letter topic
	confirmed map[int]time.Time // when an acceptance was confirmed
	repeated  int
}

func jobOf(r *kgo.Record) int {
	job, _ := strconv.Atoi(string(r.Value))
	return job
}

func (l *jobLedger) process(r *kgo.Record) (accepted bool) {
	job := jobOf(r)
	switch {
	case job%(2*poisonEvery) == 0:
		r.Ack(kgo.AckReject)
		return false
	case job%poisonEvery == 0:
		r.Ack(kgo.AckRelease)
		return false
	}
	r.Ack(kgo.AckAccept)
	l.mu.Lock()
	defer l.mu.Unlock()
	// A redelivery is an error only if the record was acquired after its acceptance was confirmed. An older
	// delivery, from an earlier leader, may have been waiting in the client's buffer.
	if at, ok := l.confirmed[job]; ok && r.AcquisitionDeadline().Add(-jobLock).After(at) {
		l.t.Errorf("job %d returns after its acceptance was confirmed", job)
	}
	if l.done[job] {
		l.repeated++
	}
	l.done[job] = true
	return true
}

// work consumes until ctx ends. failures counts the client's acknowledgements that have failed.
func (l *jobLedger) work(ctx context.Context, client *kgo.Client, failures *atomic.Int64) {
	for ctx.Err() == nil {
		records, before := client.PollRecords(ctx, 200).Records(), failures.Load()
		var accepted []int
		for _, r := range records {
			if l.process(r) {
				accepted = append(accepted, jobOf(r))
			}
		}
		if client.FlushAcks(ctx) != nil || failures.Load() != before {
			continue
		}
		l.mu.Lock()
		for _, job := range accepted {
			if _, ok := l.confirmed[job]; !ok {
				l.confirmed[job] = time.Now()
			}
		}
		l.mu.Unlock()
	}
}

func (l *jobLedger) readDeadLetters(ctx context.Context, client *kgo.Client) {
	for ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			l.mu.Lock()
			if job := jobOf(r); job%poisonEvery == 0 {
				l.done[job] = true
			}
			l.mu.Unlock()
		}
	}
}

func (l *jobLedger) finished() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.done)
}

func (c *manualCluster) jobClient(opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.SeedBrokers(c.brokers...), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	client, err := kgo.NewClient(opts...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func (c *manualCluster) createJobQueue(client *kgo.Client) {
	admin, enabled := kadm.NewClient(client), "true"
	for topic, configs := range map[string]map[string]*string{"jobs": nil, "dlq.jobs": {"errors.deadletterqueue.group.enable": &enabled}} {
		if _, err := admin.CreateTopic(c.t.Context(), 6, 3, configs, topic); err != nil {
			c.t.Fatal(err)
		}
	}
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
	for name, value := range map[string]string{
		"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": fmt.Sprint(jobLock.Milliseconds()), "share.delivery.count.limit": "10",
		"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true",
	} {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	if resp, err := req.RequestWith(c.t.Context(), client); err != nil || resp.Resources[0].ErrorCode != 0 {
		c.t.Fatalf("configuring the group: %+v, %v", resp, err)
	}
}

func produceJobs(ctx context.Context, t *testing.T, client *kgo.Client) {
	for job := 1; job <= jobCount && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		var records []*kgo.Record
		for ; len(records) < 100; job++ {
			value := []byte(strconv.Itoa(job))
			records = append(records, &kgo.Record{Topic: "jobs", Key: value, Value: value})
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			t.Errorf("producing up to job %d: %v", job, err)
			return
		}
	}
}

func TestShareConsumersFinishEveryJobUnderKills(t *testing.T) {
	if os.Getenv("SEEDLOG_LONG") == "" {
		t.Skip("set SEEDLOG_LONG=1, as .ci/nightly does")
	}
	c := newManualCluster(t, true)
	producer := c.jobClient()
	c.createJobQueue(producer)
	l := &jobLedger{t: t, done: map[int]bool{}, confirmed: map[int]time.Time{}}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for range 8 {
		var failures atomic.Int64
		client := c.jobClient(kgo.ConsumeTopics("jobs"), kgo.ShareGroup("workers"), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				failures.Add(1)
			}
		}))
		clients.Go(func() { l.work(ctx, client, &failures) })
	}
	reader := c.jobClient(kgo.ConsumeTopics("dlq.jobs"))
	clients.Go(func() { l.readDeadLetters(ctx, reader) })
	clients.Go(func() { produceJobs(ctx, t, producer) })

	const kills = 6
	for kill := 1; kill <= kills+1; kill++ {
		for until := time.Now().Add(waitTimeout); l.finished() < jobCount*kill/(kills+1); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(until) {
				t.Fatalf("after %d kills, only %d of %d jobs are accepted or in the dead-letter topic", kill-1, l.finished(), jobCount)
			}
		}
		if id := 1 + kill%3; kill <= kills {
			c.end(id, syscall.SIGKILL)
			time.Sleep(time.Second)
			c.start(id)
			c.awaitVoters(3)
		}
	}
	stop()
	clients.Wait()
	t.Logf("%d acceptances were confirmed, and %d deliveries repeated", len(l.confirmed), l.repeated)
	if len(l.confirmed) < jobCount/2 {
		t.Error("too few acceptances were confirmed")
	}
}
