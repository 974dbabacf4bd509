package group_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
)

// commitMany commits offsets of the first n partitions of a topic.
func (h *host) commitMany(id, topic string, n int32) {
	req := commitOf(id, topic, 0)
	for p := int32(1); p < n; p++ {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p})
	}
	h.Do(group.Commit{Ticket: h.Ticket("commit"), Req: req})
}

func TestSweepsOfManyBatchesDeleteExactlyTheirOffsets(t *testing.T) {
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
	const many = 2*group.SweepMax + 100
	cfg := group.DefaultConfig()
	cfg.OffsetsRetentionMs = time.Hour.Milliseconds()
	h := newHost(t, cfg)
	left := func(what, want string) {
		t.Helper()
		if got := fmt.Sprint(h.Shard.Readers()); got != want {
			t.Fatalf("%s, the offsets by topic and group are %s, want %s", what, got, want)
		}
	}
	for _, id := range []string{"a", "b", "c"} {
		h.commitMany(id, "gone", many)
		h.commitMany(id, "kept", many)
	}
	h.Do(group.TopicsDeleted{Topics: []string{"gone"}})
	h.Advance(time.Second)
	left("after the topic's deletion", "map[kept:map[a:2100 b:2100 c:2100]]")

	h.Do(group.Delete{Ticket: h.Ticket("delete"), Group: "a"})
	h.commitMany("a", "early", 1) // the deletion is only partly done, and topic "early" sorts before the offsets that are left
	for range 2 {
		h.Do(group.Delete{Ticket: h.Ticket("delete"), Group: "a"})
	}
	left("after the group's deletion", "map[kept:map[b:2100 c:2100]]")

	h.Advance(50 * time.Minute)
	h.commitMany("b", "kept", 7)
	h.Advance(30 * time.Minute)
	left("after the retention", "map[kept:map[b:7]]")
}

func TestExpiryFitsALoweredMaxMessageBytes(t *testing.T) {
	for _, letter := range []string{"a", "z"} { // the group that fits no batch comes first or last
		t.Run(letter, func(t *testing.T) { expireBeside(t, strings.Repeat(letter, 300)) })
	}
}

func expireBeside(t *testing.T, tooLong string) {
	cfg := group.DefaultConfig()
	cfg.OffsetsRetentionMs = time.Hour.Milliseconds()
	h := newHost(t, cfg)
	for _, id := range []string{tooLong, strings.Repeat("b", 150), "c"} {
		h.commitMany(id, "deleted", 2)
		h.commitMany(id, "expired", 20)
	}

	h.MaxBytes = 200
	h.commitMany(tooLong+" and never stored", "expired", 1)
	h.Do(group.TopicsDeleted{Topics: []string{"deleted"}})
	h.Advance(2 * time.Hour)
	got := strings.ReplaceAll(fmt.Sprint(h.Shard.Readers()), tooLong, "too-long")
	if want := "map[deleted:map[too-long:2] expired:map[too-long:20]]"; got != want {
		t.Errorf("the offsets by topic and group are %s, want %s", got, want)
	}

	h.MaxBytes = 0
	written := len(h.Log)
	h.Advance(time.Hour)
	if got, want := len(h.Log)-written, 22; got != want || len(h.Shard.Readers()) > 0 {
		t.Errorf("without the limit, %d tombstones are written, want one for each of the %d offsets that were left", got, want)
	}
}
