package seedlogtest_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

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
