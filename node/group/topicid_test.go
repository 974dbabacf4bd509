package group_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/node/meta"
)

// An offset committed with one topic id is not returned for another. The ids can differ when a topic is
// deleted and recreated before the old offset's tombstone is written.
func TestOffsetsOfAnotherTopicIDAreNotReturned(t *testing.T) {
	old := [16]byte{1}
	next := [16]byte{2}
	none := [16]byte{}
	for _, c := range []struct {
		committed, requested [16]byte
		want                 int64
	}{
		{old, old, 5}, {old, next, -1}, {old, none, 5}, {none, next, 5}, {none, none, 5},
	} {
		h := newHost(t, group.DefaultConfig())
		req := commitOf("g", "t", 0)
		req.Version, req.Topics[0].TopicID = 10, c.committed
		h.Do(group.Commit{Ticket: h.Ticket("commit"), Req: req})
		got := int64(-2)
		h.OnReply = func(_ group.Ticket, msg any) { got = msg.(group.FetchReply).Group.Topics[0].Partitions[0].Offset }
		rt := kmsg.NewOffsetFetchRequestGroupTopic()
		rt.Topic = "t"
		rt.TopicID = c.requested
		rt.Partitions = []int32{0}
		h.Do(group.Fetch{Ticket: h.Ticket("fetch"), Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{rt}})
		if got != c.want {
			t.Errorf("committed by %x, asked for by %x: %d, want %d", c.committed[:1], c.requested[:1], got, c.want)
		}

		h.OnReply = func(_ group.Ticket, msg any) { got = int64(len(msg.(group.FetchReply).Group.Topics)) }
		h.Do(group.Fetch{Ticket: h.Ticket("fetch all"), Group: "g", TopicID: func(string) meta.UUID { return c.requested }})
		if listed := got == 1; listed != (c.want >= 0) {
			t.Errorf("committed by %x, and the topic is now %x: all offsets are of %d topics", c.committed[:1], c.requested[:1], got)
		}
	}
}
