package controllermodel

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/controller/removal"
	"seedlog/sim/model"
)

// remove asks to delete records, or to let tombstones expire, in any broker's name. Only the leader may delete. Tombstones may expire
// only while every replica is in sync, because a replica that lacks one would bring the deleted key back.
func (m *machine) remove() {
	_, k, p := m.drawPartition()
	sender := m.image.Broker(model.Pick(m.t, "sender", p.Replicas))
	if sender == nil || !m.serves(p, sender.ID) {
		return
	}
	e := removal.Entry{
		Topic: k.topic, Partition: k.id, LeaderEpoch: p.LeaderEpoch,
		Kind: model.Pick(m.t, "kind", []removal.Kind{removal.Deletion, removal.Expiry}), Below: model.Range[int64](m.t, "below", 1, 9),
	}
	allowed := sender.ID == p.Leader
	if e.Kind == removal.Expiry {
		allowed = !slices.ContainsFunc(p.Replicas, func(id int32) bool { return !slices.Contains(p.ISR, id) })
	}
	stale := m.t.Spoil(6, func() { e.LeaderEpoch-- })

	resp := m.do(removal.Request(sender.ID, sender.Epoch, []removal.Entry{e})).(*kmsg.AlterPartitionResponse)
	now := m.image.Partition(k.topic, k.id).Removals
	recorded := map[removal.Kind]int64{removal.Deletion: now.DeletedBelow, removal.Expiry: now.ExpiredBelow}[e.Kind] >= e.Below
	switch accepted := removal.Code(resp, 0) == 0; {
	case accepted != (allowed && !stale):
		m.t.Fatalf("%+v of broker %d gets the code %d for %+v", e, sender.ID, removal.Code(resp, 0), *p)
	case accepted && !recorded, !accepted && now != p.Removals:
		m.t.Fatalf("%+v (accepted: %t) turns %+v into %+v", e, accepted, p.Removals, now)
	}
}
