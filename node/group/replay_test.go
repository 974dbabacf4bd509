package group_test

import (
	"testing"

	"seedlog/node/group"
)

func TestReplayToleratesWhatCompactionLeaves(t *testing.T) {
	h := newHost(t, group.DefaultConfig())
	h.Log = []group.Record{
		group.GroupTombstone("never seen"),
		group.OffsetTombstone(group.OffsetKey{"never seen", "t", 0}),
		group.OffsetRecord(group.OffsetKey{"only offsets", "t", 0}, group.Offset{Offset: 4, LeaderEpoch: -1, ExpireTimestampMs: -1}),
		group.GroupTombstone("only offsets"), // this deletes the group's metadata record, but its offsets must survive
		{Key: []byte{0, 9, 1, 2}, Value: []byte("a protocol of the future")},
		{Key: []byte{0, 90, 1, 2}},
	}
	h.Boot()
	if h.Shard.Unserved != 2 {
		t.Errorf("unserved: %d", h.Shard.Unserved)
	}
	want := "offset \"only offsets\" \"t\" 0: 4 epoch -1 metadata \"\" committed 0 expires -1 topic 00000000000000000000000000000000\n"
	if got := h.Shard.Dump(); got != want {
		t.Errorf("state is %q, want %q", got, want)
	}
}

// FuzzReplay replays an arbitrary key and value. The shard may reject them but must not panic, and two replays
// must reach the same state.
func FuzzReplay(f *testing.F) {
	h := newHost(f, group.DefaultConfig())
	h.step("join client=a version=3 instance=i")
	h.step("advance 3s")
	h.step("commit group=h offset=3 metadata=m version=2 retention=5")
	for _, r := range h.Log {
		f.Add(r.Key, r.Value, false)
	}
	f.Add(group.GroupKey("g"), []byte(nil), true)
	f.Add([]byte{0, 5}, []byte{}, true)
	f.Fuzz(func(t *testing.T, key, value []byte, tombstone bool) {
		if tombstone {
			value = nil
		}
		a, b := group.NewShard(group.DefaultConfig(), nil), group.NewShard(group.DefaultConfig(), nil)
		errA, errB := a.Replay(0, -1, key, value), b.Replay(0, -1, key, value)
		if (errA == nil) != (errB == nil) || a.Dump() != b.Dump() {
			t.Fatalf("two replays differ: %v %v", errA, errB)
		}
		a.Loaded(group.Now{})
		a.Handle(group.Expired{group.TimerKey{Kind: group.TimerRetention}}, group.Now{UnixMs: 1 << 50})
	})
}
