package group

// The expected values in this file are those of Kafka 4.4.

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (h *host) described(group string) DescribeReply {
	return h.call(Describe{Ticket: h.ticket("describe"), Group: group}).(DescribeReply)
}

func TestAGroupOutlivesItsOffsets(t *testing.T) {
	for name, remove := range map[string]func(*host){
		"until it is deleted": func(h *host) {
			if code := h.call(Delete{h.ticket("delete"), "g"}).(DeleteReply).Code; code != codeNone {
				t.Errorf("DeleteGroups: %s", errName(code))
			}
		},
		"until the next check for expired offsets": func(h *host) { h.advance(time.Duration(h.cfg.OffsetsRetentionCheckMs) * time.Millisecond) },
	} {
		for _, failover := range []bool{false, true} {
			h := consumerHost(t)
			h.commitTo("g", 1)
			if failover {
				h.boot()
			}
			h.do(TopicsDeleted{Topics: []string{"t"}})
			if d := h.described("g"); !d.Found || d.Group.State != "Empty" {
				t.Errorf("%s: without offsets the group is %s", name, d.Group.State)
			}
			remove(h)
			if h.described("g").Found || h.shard.bytes != 0 {
				t.Errorf("%s: the group stays, or %d bytes of it", name, h.shard.bytes)
			}
		}
	}
}

func TestAJoinWithoutProtocolsCreatesAnEmptyGroup(t *testing.T) {
	h := consumerHost(t)
	h.call(Join{Ticket: h.ticket("join"), Req: &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 30_000, ProtocolType: "consumer"}})
	if d := h.described("g"); !d.Found || d.Group.State != "Empty" {
		t.Errorf("the group is %s", d.Group.State)
	}
}
