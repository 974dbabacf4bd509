// Package groupclient holds simulated clients of the group coordinator: members of both protocols
// that share one group, threads of a streams group, and a client that commits, deletes and reads offsets.
package groupclient

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/observers/wiretap"
)

// Group ids end in idSuffix. Replacing it by twinSuffix gives the id of a twin group, which has the same hash
// code and therefore the same coordinator.
const idSuffix, twinSuffix = "-Aa", "-BB"

// unknown is the pseudo error code for a request that may or may not have had an effect.
const unknown int16 = -2

// link is a connection to the coordinator of a group or of a transactional id.
type link struct {
	*client.Link
	key string
}

func newLink(e *client.Env, to client.Coordinator) *link {
	return &link{e.NewCoordinatorLink(to), to.Key}
}

func groupLink(e *client.Env, group string) *link { return newLink(e, client.GroupCoordinator(group)) }

// connect makes one attempt to connect to the coordinator, unless l already has a connection.
func (l *link) connect(t *task.T) bool {
	open := l.Open(t)
	if !open {
		l.sleep(t, time.Second)
	}
	return open
}

// call sends a request once, and returns the response and its first error code. If the outcome is in doubt, it
// returns nil and the constant "unknown".
func (l *link) call(t *task.T, req kmsg.Request) (kmsg.Response, int16) {
	if !l.connect(t) {
		return nil, unknown
	}
	if resp := l.Call(t, req); resp != nil {
		code := wiretap.FirstError(resp)
		l.Rec.Note(l.ID, "%s: %s", kmsg.NameForKey(req.Key()), client.CodeName(code))
		if !wire.NeedsOtherCoordinator(code) {
			return resp, code
		}
	}
	l.Reset()
	l.sleep(t, 500*time.Millisecond)
	return nil, unknown
}

func (l *link) succeeds(t *task.T, req kmsg.Request) bool {
	_, code := l.call(t, req)
	return code == 0
}

// read is like call, for read-only requests, which a deposed coordinator would serve from stale state. To
// prove that the coordinator is current, read first commits an offset to another group with the same
// coordinator (see twinSuffix).
func (l *link) read(t *task.T, topic *client.Topic, req kmsg.Request) (kmsg.Response, int16) {
	twin := wire.Outsider(strings.TrimSuffix(l.key, idSuffix) + twinSuffix)
	if !l.succeeds(t, commitRequest(twin, 9, 0, partition{Topic: topic})) {
		return nil, unknown
	}
	return l.call(t, req)
}

func (l *link) sleep(t *task.T, atMost time.Duration) {
	t.Sleep(t.Now().Add(time.Duration(1 + l.Rand.Int64N(int64(atMost)))))
}

type partition = client.Partition

// commitRequest returns a request that commits one offset to the partitions. It lists a topic again for each of them.
func commitRequest(m wire.Member, version int16, offset int64, partitions ...partition) *kmsg.OffsetCommitRequest {
	req := m.NewCommit(version)
	for _, p := range partitions {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{
			Topic: p.Topic.Name, TopicID: p.Topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.Index, Offset: offset}},
		})
	}
	return req
}
