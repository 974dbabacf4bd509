package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (q *workQueue) createDeadLetterTopic(settings ...string) {
	q.createTopic("dlq.orders", 1, nil)
	q.configure(kmsg.ConfigResourceTypeTopic, "dlq.orders", append(settings, "errors.deadletterqueue.group.enable=true")...)
	q.configureGroup("errors.deadletterqueue.topic.name=dlq.orders", "errors.deadletterqueue.copy.record.enable=true")
	q.initialize(1, 0)
}

// startQueueInCluster starts a cluster of one broker. Unlike a single node, that broker has a principal.
func startQueueInCluster(t *testing.T, settings map[string]string) *workQueue {
	c := newCluster(t, 1, false, withShareCoordinator(settings))
	c.start()
	c.createOn("orders", 1)
	return (&running{t: t, n: c.members[0].n, addr: c.members[0].broker}).workQueue("orders")
}

// With an authorizer the letters take the path of a Produce request, and without one they are appended directly.
func TestAStrictTopicGetsADeadLetterForEveryRecord(t *testing.T) {
	t.Run("without an authorizer", func(t *testing.T) { testStrictDeadLetterTopic(t, nil) })
	t.Run("with an authorizer", func(t *testing.T) { testStrictDeadLetterTopic(t, openAuthorizer) })
}

func testStrictDeadLetterTopic(t *testing.T, settings map[string]string) {
	q := startQueueInCluster(t, settings)
	q.createDeadLetterTopic("max.message.bytes=1000", "cleanup.policy=compact", "message.timestamp.before.max.ms=0")
	q.produce("orders", strings.Repeat("v", 2000), 1)
	q.produce("orders", "v", 1)
	q.write(1)
	a := q.worker("a")
	a.expect("0-2:1")
	a.acknowledge(0, 2, kgo.AckReject)
	q.await("dead letters", func() bool { return q.stats().DeadLetters == 3 })
	for i, r := range q.consume("dlq.orders", 3) {
		key, size := []string{"workers:orders:0:0", "key-0", "workers:orders:0:2"}[i], []int{0, 3, 10}[i]
		if string(r.Key) != key || r.Value == nil || len(r.Value) != size || len(r.Headers) != 6 {
			t.Errorf("dead letter %d: %+v", i, r)
		}
	}
}

func TestADeadLetterNeedsWritePermissionOnItsOwnBroker(t *testing.T) {
	q := startQueueInCluster(t, openAuthorizer)
	q.createDeadLetterTopic()
	q.admin.createACLs(topicACL("dlq.orders", "other"))
	q.write(1)
	a := q.worker("a")
	a.expect("0-0:1")
	a.acknowledge(0, 0, kgo.AckReject)
	q.await("refusal", func() bool { s := q.stats(); return s.FailedDeadLetterWrites > 1 && s.DeadLetters == 0 })
	q.admin.createACLs(topicACL("dlq.orders", "ANONYMOUS"))
	q.await("dead letter", func() bool { return q.stats().DeadLetters == 1 })
}

func TestASingleNodeNeedsNoACLForDeadLetters(t *testing.T) {
	q := newWorkQueue(t, t.TempDir(), openAuthorizer)
	defer q.stop()
	q.createDeadLetterTopic()
	q.admin.createACLs(topicACL("dlq.orders", "other"))
	q.write(1)
	a := q.worker("a")
	a.expect("0-0:1")
	a.acknowledge(0, 0, kgo.AckReject)
	q.await("dead letter", func() bool { return q.stats().DeadLetters == 1 })
}

func TestALastAttemptExcludesTheRecordsOfOtherBrokers(t *testing.T) {
	fullOnly(t)
	c := newCluster(t, 2, false, withShareCoordinator(map[string]string{"group.share.delivery.count.limit": "2"}))
	c.start()
	c.createOn("__share_group_state", 1)
	var sessions []*worker
	for i, topic := range []string{"first", "second"} {
		c.createOn(topic, int32(i+1))
		r := &running{t: t, addr: c.members[i].broker}
		r.produce(topic, "v", 2)
		q := r.workQueue(topic)
		q.admin = (&running{t: t, addr: c.members[0].broker}).raw() // the share coordinator
		q.initialize(1, 0)
		sessions = append(sessions, q.worker("a"))
		sessions[i].expect("0-1:1")
	}
	fetch := func(w *worker) string { return acquired(w.fetch(w.request(100 * time.Millisecond))) }
	gets := func(w *worker, want string) { w.q.await(want, func() bool { return fetch(w) == want }) }
	first, second := sessions[0], sessions[1]
	first.acknowledge(0, 1, kgo.AckRelease)
	if got := fetch(first); got != "" {
		t.Fatalf("acquired %s while the member has records of the other broker", got)
	}
	second.acknowledge(0, 1, kgo.AckAccept)
	gets(first, "0-0:2")
	second.q.produce("second", "v", 1)
	if got := fetch(first) + fetch(second); got != "" {
		t.Fatalf("acquired %s during a last attempt", got)
	}
	first.acknowledge(0, 0, kgo.AckRelease)
	gets(second, "2-2:1")
	second.acknowledge(2, 2, kgo.AckAccept)
	gets(first, "1-1:2")
}
