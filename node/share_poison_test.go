package node_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (q *workQueue) createDeadLetterTopic(settings ...string) {
	q.createTopic("dlq.orders", 1, nil)
	q.configure(kmsg.ConfigResourceTypeTopic, "dlq.orders", append(settings, "errors.deadletterqueue.group.enable=true")...)
	q.configureGroup("errors.deadletterqueue.topic.name=dlq.orders", "errors.deadletterqueue.copy.record.enable=true")
	q.initialize(1, 0)
}

// With an authorizer the letters take the path of a Produce request, and without one they are appended directly.
func TestAStrictTopicGetsADeadLetterForEveryRecord(t *testing.T) {
	for _, settings := range []map[string]string{nil, openAuthorizer} {
		q := newWorkQueue(t, t.TempDir(), settings)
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
		q.stop()
	}
}

func TestADeadLetterNeedsWritePermissionOnItsOwnBroker(t *testing.T) {
	q := newWorkQueue(t, t.TempDir(), openAuthorizer)
	defer q.stop()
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
