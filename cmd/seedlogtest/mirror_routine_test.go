package seedlogtest_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/testsize"
	"seedlog/cmd/seedlogtest"
	"seedlog/node/mirror"
)

func (s *site) topicID() kadm.TopicID {
	topics, err := s.admin.ListTopics(s.t.Context(), "t")
	s.check(nil, err)
	return topics["t"].ID
}

func (s *site) put(key string, value []byte) {
	s.check(nil, s.client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
}

// table returns the keys and values that a consumer of topic "t" gets, up to the key "end".
func (s *site) table() (entries []string) {
	client := s.connect(kgo.ConsumeTopics("t"))
	defer client.Close()
	for !slices.Contains(entries, "end=") && s.t.Context().Err() == nil {
		client.PollFetches(s.t.Context()).EachRecord(func(r *kgo.Record) { entries = append(entries, fmt.Sprintf("%s=%.1s", r.Key, r.Value)) })
	}
	return entries[:slices.Index(entries, "end=")]
}

func (s *site) eventually(ok func() bool) {
	s.t.Helper()
	s.repeat(request(mirror.Status), func(mirror.Topic) bool { return ok() })
}

func compactedSource(t *testing.T, nodes int, deleteRetentionMs string) *site {
	t.Parallel()
	src := startSite(t, seedlogtest.Nodes(nodes), seedlogtest.Setting("log.cleaner.backoff.ms", "20"))
	src.check(src.admin.CreateTopic(t.Context(), 1, int16(nodes), map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0"), "delete.retention.ms": &deleteRetentionMs,
	}, "t"))
	return src
}

func TestAMirrorThatMissedATombstoneBeginsAgain(t *testing.T) {
	testsize.FullOnly(t)
	for local, restarts := range map[string]bool{"": true, "min.compaction.lag.ms": false} {
		t.Run(local, func(t *testing.T) {
			src := compactedSource(t, 1, "500")
			dst := startStandby(t, src, 1)
			src.put("deleted", []byte("v"))
			src.put("kept", []byte("v"))
			dst.ask(request(mirror.Create))
			dst.set("mirror.local.configs", local)
			dst.await(mirror.Copying, 0, 2)
			dst.ask(request(mirror.Pause))
			src.put("deleted", nil)
			dst.eventually(func() bool {
				src.put("end", []byte{})
				return slices.Equal(src.table(), []string{"kept=v"})
			})
			old := dst.topicID()
			dst.ask(request(mirror.Resume))
			if !restarts {
				dst.eventually(func() bool {
					return strings.Contains(fmt.Sprint(dst.ask(request(mirror.Status)).Problems), "does not begin again")
				})
				dst.await(mirror.Outdated, 0, 2)
				return
			}
			dst.repeat(request(mirror.Promote), mirror.Topic.Done)
			if got := dst.table(); !slices.Equal(got, []string{"kept=v"}) || dst.topicID() == old {
				t.Errorf("the promoted topic has %v, and the ID %v after %v", got, dst.topicID(), old)
			}
		})
	}
}

func TestAFirstCopyStaysWithItsReplicaWhenTheLeaderMoves(t *testing.T) {
	testsize.FullOnly(t)
	src := compactedSource(t, 3, "86400000")
	dst := startStandby(t, src, 1)
	throttle := func(rate string) {
		dst.check(dst.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "mirror.throttled.rate", Value: &rate}}))
	}
	for _, key := range []string{"a", "b", "c", "d", "e", "e", "f"} {
		src.put(key, []byte(strings.Repeat(key, 10)))
	}
	throttle("1")
	dst.ask(request(mirror.Create))
	dst.eventually(func() bool {
		src.put("end", []byte{})
		return len(src.table()) == 6
	})
	dst.await(mirror.Copying, 0, 1)
	id := dst.topicID()
	src.MoveLeader("t", 0, src.Leader("t", 0)%3+1)
	dst.Restart()
	dst.client = dst.connect()
	throttle("1000000")
	dst.repeat(request(mirror.Promote), mirror.Topic.Done)
	if dst.topicID() != id {
		t.Error("the copy has begun again")
	}
}

func TestAGroupWaitsForATopicThatAPatternHasYetToMirror(t *testing.T) {
	src, dst := startSites(t, 1)
	dst.createTopic("out_1") // collides with the source's topic, so that its mirror cannot be created
	src.check(nil, src.produce(src.client, "a", "b", "c"))
	dst.ask(mirror.Request{Action: mirror.AddPattern, Source: "a", Pattern: "t|out.*"})
	dst.await(mirror.Copying, 0, 3)
	src.createTopic("out.1")
	src.commit("g", 3)
	dst.eventually(func() bool { return dst.committed("g").Topic == "t" })
	if g := dst.committed("g"); g.At != 0 {
		t.Errorf("without its output, the group is at %d", g.At)
	}
	dst.check(dst.admin.DeleteTopic(t.Context(), "out_1"))
	dst.awaitCommit("g", 3)
}

func TestAGroupWaitsForTheMirrorThatMayHaveItsOutput(t *testing.T) {
	src, dst := startSites(t, 1)
	src.createTopic("out")
	src.check(nil, src.produce(src.client, "a", "b", "c"))
	dst.ask(mirror.Request{Action: mirror.Create, Source: "a", Topics: []string{"t", "out"}})
	src.commit("g", 1)
	dst.awaitCommit("g", 1)
	dst.ask(mirror.Request{Action: mirror.Pause, Topics: []string{"out"}})
	dst.repeat(mirror.Request{Action: mirror.Status, Topics: []string{"out"}}, func(m mirror.Topic) bool { return m.State == mirror.Paused })
	src.check(nil, src.client.ProduceSync(t.Context(), &kgo.Record{Topic: "out"}).FirstErr())
	src.commit("g", 3)
	src.commit("new", 2)
	dst.eventually(func() bool { return dst.committed("new").Topic == "t" })
	if g, added := dst.committed("g"), dst.committed("new"); g.At != 1 || added.At != 0 {
		t.Errorf("without their output, the groups are at %d and %d, want 1 and 0", g.At, added.At)
	}
	src.commit("g", 0)
	dst.awaitCommit("g", 0)
	src.commit("g", 3)
	src.check(src.admin.DeleteTopic(t.Context(), "out"))
	dst.awaitCommit("g", 3)
}

func TestATruncationIsRememberedAfterItsTracesAreDeleted(t *testing.T) {
	needsDisk(t)
	src, dst := startSites(t, 1)
	dir, old := src.Node(1).Dir(), t.TempDir()
	src.Stop()
	src.check(nil, os.CopyFS(old, os.DirFS(dir)))
	src.Start()
	src.check(nil, src.produce(src.connect(), "only"))
	dst.ask(request(mirror.Create))
	dst.await(mirror.Copying, 0, 1)
	src.Stop()
	src.check(nil, errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(old))))
	src.Start()
	dst.await(mirror.Truncated, 0, 1)
	dst.repeat(request(mirror.Promote), waitsFor("truncated")) // by now the controller has the record
	dst.Stop()
	src.admin = kadm.NewClient(src.connect())
	src.check(nil, src.produce(src.connect(), "x", "y", "z"))
	src.deleteBelow(2)
	dst.Start()
	dst.client = dst.connect()
	dst.await(mirror.Overtaken, 0, 1)
}
