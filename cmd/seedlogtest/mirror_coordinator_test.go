package seedlogtest_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testsize"
	"seedlog/cmd/seedlogtest"
	"seedlog/node/mirror"
)

// A promotion reads the source's offsets several times. Each subtest moves the coordinator during another of those reads.
func TestAPlannedPromotionCopiesAGroupWhoseCoordinatorMoves(t *testing.T) {
	testsize.FullOnly(t)
	for read := 1; read <= 2; read++ {
		t.Run(fmt.Sprint(read), func(t *testing.T) {
			t.Parallel()
			src := startSite(t)
			src.createTopic("t")
			src.check(nil, src.produce(src.client, "a", "b", "c"))
			src.commit("g", 2)

			dst := startSite(t, seedlogtest.Nodes(3), seedlogtest.Setting("mirror.source.a.bootstrap.servers", src.Brokers()[0]),
				seedlogtest.Setting("mirror.source.a.group.offsets.interval.ms", "600000"), seedlogtest.Setting("mirror.source.a.promotion.quiet.ms", "50"))
			dst.ask(request(mirror.Create))
			dst.await(mirror.Copying, 0, 3)
			dst.commit("another", 0) // creates __consumer_offsets
			successor := dst.GroupCoordinator("g")%3 + 1

			slow := src.DelayResponses(seedlogtest.Requests{API: "OffsetFetch", Count: read}, time.Second)
			var mover sync.WaitGroup
			t.Cleanup(mover.Wait)
			mover.Go(func() {
				for ; t.Context().Err() == nil; time.Sleep(5 * time.Millisecond) {
					if slow.Hits() == read {
						dst.MoveGroupCoordinator("g", successor)
						return
					}
				}
			})

			dst.repeat(request(mirror.Promote), mirror.Topic.Done)
			if got := dst.committed("g").At; got != 2 || slow.Hits() != read {
				t.Errorf("the group is at %d after %d slow reads, want offset 2", got, slow.Hits())
			}
		})
	}
}

func (s *site) moveShareGroup(group string, offset int64) {
	s.t.Helper()
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
	}}}
	for until := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		resp, err := req.RequestWith(s.t.Context(), s.client)
		if err == nil && resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0 {
			return
		}
		if time.Now().After(until) {
			s.t.Fatalf("moving the share group still returns %+v, %v", resp, err)
		}
	}
}

func (s *site) awaitShareStart(group string, offset int64) {
	s.t.Helper()
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	s.eventually(func() bool {
		resp, err := req.RequestWith(s.t.Context(), s.client)
		return err == nil && len(resp.Groups[0].Topics) == 1 && resp.Groups[0].Topics[0].Partitions[0].StartOffset == offset
	})
}

func TestANewCoordinatorFollowsAShareGroupThatIsMovedBack(t *testing.T) {
	src, dst := startSites(t, 3)
	src.check(nil, src.produce(src.client, "a", "b", "c"))
	src.moveShareGroup("workers", 3)
	dst.ask(request(mirror.Create))
	dst.awaitShareStart("workers", 3)

	successor := dst.GroupCoordinator("workers")%3 + 1
	dst.MoveGroupCoordinator("workers", successor)
	dst.MoveGroupCoordinator("witness", successor)
	awaitPass(src, dst)

	src.moveShareGroup("workers", 1)
	dst.awaitShareStart("workers", 1)
}

func TestAShareGroupKeepsItsOwnProgressWhenTheSourceIsMovedBack(t *testing.T) {
	src, dst := startSites(t, 1)
	src.check(nil, src.produce(src.client, "a", "b", "c"))
	src.moveShareGroup("workers", 1)
	dst.ask(request(mirror.Create))
	dst.awaitShareStart("workers", 1)

	dst.moveShareGroup("workers", 3)
	dst.moveShareGroup("never-copied", 3)
	for _, offset := range []int64{2, 3, 0} {
		src.moveShareGroup("workers", offset)
		src.moveShareGroup("never-copied", offset)
		awaitPass(src, dst)
	}

	dst.awaitShareStart("workers", 3)
	dst.awaitShareStart("never-copied", 3)
}

// awaitPass waits until the coordinator of the group "witness" has copied all its groups' present offsets. One copy of
// the witness would not show that, because that pass may have read the other groups earlier, or may still be storing them.
func awaitPass(src, dst *site) {
	for offset := range int64(3) {
		src.commit("witness", offset+1)
		dst.awaitCommit("witness", offset+1)
	}
}
