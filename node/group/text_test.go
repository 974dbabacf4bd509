package group_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
)

// A client id or instance id that would make the member id too long for a record is truncated, and the member
// still joins.
func TestMembersOfLongNamesFitIntoARecord(t *testing.T) {
	long := strings.Repeat("c", group.TextMax)
	// For the second name, the length limit falls inside a multi-byte character.
	for _, name := range []string{long, long[:group.TextMax-group.UUIDLen-3] + strings.Repeat("ü", 19)} {
		for _, instance := range []*string{nil, &name} {
			h := newHost(t, group.DefaultConfig())
			member := ""
			h.OnReply = func(_ group.Ticket, msg any) {
				if r, ok := msg.(*kmsg.JoinGroupResponse); ok && r.ErrorCode == 0 {
					member = r.MemberID
				}
			}
			req := kmsg.NewPtrJoinGroupRequest()
			req.Version = 3
			req.Group = "g"
			req.ProtocolType = "consumer"
			req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 10_000, 10_000
			req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{}}}
			if instance != nil {
				req.Version, req.InstanceID = 5, instance
			}
			h.Do(group.Join{Ticket: h.Ticket("join"), ClientID: name, Req: req})
			h.Advance(3 * time.Second)
			if len(member) > group.TextMax || len(member) < group.TextMax-1 || !strings.HasPrefix(member, name[:group.TextMax-group.UUIDLen-3]) {
				t.Errorf("a name of %d bytes makes a member id of %d", len(name), len(member))
			}
			if !h.Shard.AwaitsAssignment("g", member) {
				t.Errorf("the member of a name of %d bytes is not in its group", len(name))
			}
		}
	}
}
