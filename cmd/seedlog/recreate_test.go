package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/testsize"
)

// Topics are repeatedly created, written to and deleted while the nodes are killed in turn. Afterwards the
// nodes must have no directory and no open file of these topics.
func TestRecreatedTopicsLeaveNothing(t *testing.T) {
	testsize.FullOnly(t)
	d := startDev(t, 3, "50ms", "broker.session.timeout.ms=1500", "broker.heartbeat.interval.ms=200", "log.segment.delete.delay.ms=50")
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...), kgo.AlwaysRetryEOF(), kgo.RetryTimeout(20*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	const topics = 4
	const recreations = 50 // how often each topic is created and deleted
	killEvery := topics * recreations * 3 / 10
	failed := make(chan error, topics)
	done := make(chan int, topics*recreations)
	for i := range topics {
		go func() {
			r := recreator{admin: kadm.NewClient(cl), brokers: d.brokers, topic: fmt.Sprint("again-", i)}
			for k := range recreations {
				if err := r.cycle(t.Context(), k%10 == 0); err != nil {
					failed <- fmt.Errorf("cycle %d of %s: %w", k, r.topic, err)
					return
				}
				done <- k
			}
		}()
	}
	for n := range topics * recreations {
		if n%killEvery == killEvery/2 {
			d.kill(1 + n/killEvery) // over the whole loop, each of the three nodes is killed once
		}
		select {
		case err := <-failed:
			t.Fatal(err)
		case <-done:
		}
	}
	d.await("healthy again", func(h cluster.Health) bool { return h.Healthy })
	var left []string
	for until := time.Now().Add(waitTimeout); time.Now().Before(until); <-time.After(200 * time.Millisecond) {
		left = d.leftovers()
		if len(left) == 0 {
			return
		}
	}
	// A topic that still exists points to the controller or to a repeated request, and not to a leak in a broker.
	listed, _ := d.run("", "topic", "list")
	t.Errorf("left behind: %q; the cluster's topics: %q", left, listed)
}

// recreator repeatedly creates and deletes a topic.
type recreator struct {
	admin   *kadm.Client
	brokers []string
	topic   string
}

func (r recreator) cycle(ctx context.Context, write bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	err := retryUntilDone(ctx, kerr.TopicAlreadyExists, func() error {
		_, err := r.admin.CreateTopic(ctx, 2, 3, nil, r.topic)
		return err // an error about too few brokers is retried until the killed node returns
	})
	if err == nil && write {
		err = retryUntilDone(ctx, kerr.TopicAlreadyExists, func() error { return r.write(ctx) })
	}
	if err == nil {
		err = retryUntilDone(ctx, kerr.UnknownTopicOrPartition, func() error {
			_, err := r.admin.DeleteTopic(ctx, r.topic)
			return err
		})
	}
	return err
}

// write produces with a new client, because an old one would cache the ID of the deleted topic. A lagging node
// may still report that ID, in which case the write fails with UNKNOWN_TOPIC_ID.
func (r recreator) write(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.brokers...), kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.ProduceSync(ctx, &kgo.Record{Topic: r.topic, Value: []byte("v")}).FirstErr()
}

// retryUntilDone repeats try() until it returns nil or the error `done`. That error, such as
// TOPIC_ALREADY_EXISTS, shows that an earlier attempt succeeded.
func retryUntilDone(ctx context.Context, done error, try func() error) error {
	for {
		err := try()
		if err == nil || errors.Is(err, done) {
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		<-time.After(20 * time.Millisecond)
	}
}

// leftovers lists what the nodes have leaked: directories and open files of the deleted topics, files that are
// open twice, and unlinked files that are still open.
func (d *devCluster) leftovers() (left []string) {
	d.t.Helper()
	for id := 1; id <= len(d.brokers); id++ {
		_ = filepath.WalkDir(d.node(id).Dir, func(path string, e os.DirEntry, err error) error {
			if err == nil && e.IsDir() && strings.Contains(e.Name(), "again-") {
				left = append(left, path)
			}
			return nil // ignore errors: directories may be deleted during the walk
		})
		fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.pid(id)))
		if err != nil {
			d.t.Fatalf("node %d: %v", id, err)
		}
		var open []string
		for _, fd := range fds {
			to, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", d.pid(id), fd.Name()))
			if err != nil || !strings.HasPrefix(to, d.dir) {
				continue
			}
			if strings.Contains(to, "again-") || strings.HasSuffix(to, " (deleted)") || (slices.Contains(open, to) && !strings.HasSuffix(to, "/log")) {
				left = append(left, "open: "+to)
			}
			open = append(open, to)
		}
		if !slices.ContainsFunc(open, func(to string) bool { return strings.Contains(to, "__cluster_metadata-0/") }) {
			left = append(left, fmt.Sprintf("node %d has no metadata log open: %q", id, open))
		}
	}
	return left
}
