package client

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Member a subscribes to both topics, and still owns t-1. Round-robin would move that partition to b, which must not get it
// before a has revoked it (KIP-429).
func TestTheAssignorFollowsSubscriptionsAndWithholdsOwnedPartitions(t *testing.T) {
	known := PartitionsOf(&Topic{Name: "t", Partitions: 4}, &Topic{Name: "u", Partitions: 2})
	a, b := &Membership{Owned: known[1:2]}, new(Membership)
	members := []kmsg.JoinGroupResponseMember{{ProtocolMetadata: a.Subscription(3, "t", "u")}, {ProtocolMetadata: b.Subscription(3, "t")}}

	for _, list := range []Listing{ByTopic, Singly} {
		sync := new(kmsg.SyncGroupRequest)
		if withheld, err := Assign(sync, members, known, list); !withheld || err != nil {
			t.Fatalf("withheld is %t, and the error %v", withheld, err)
		}
		for i, want := range []string{"[t-0 t-2 u-0 u-1]", "[t-3]"} {
			var m Membership
			err := m.ReadAssignment(sync.GroupAssignment[i].MemberAssignment, known)
			if got := fmt.Sprint(m.Assigned); err != nil || got != want {
				t.Errorf("member %d gets %s and the error %v, want %s", i, got, err, want)
			}
		}
	}
}
