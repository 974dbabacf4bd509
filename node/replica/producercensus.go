package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/internal/rpc/producersync"
	"seedlog/storage"
	"seedlog/storage/producer"
)

// The overview of retries is in storage/producer/doc.go.

// censusState decides when a follower asks which producers its leader still has. A follower counts a producer as
// active when it copies or replays a batch, however old that is. So it asks while it catches up, and before the
// fetch with which it joins the ISR. A follower that stays in sync never asks.
type censusState struct {
	// wanted is set if the log matches the leader's, and may have revived producers since the last census.
	wanted   bool
	schedule producer.CensusSchedule
}

// needsCensus reports whether the follower must request a census before it fetches.
func (x *followedPartition) needsCensus() bool {
	if !x.census.wanted {
		return false
	}
	n := x.p.log.ProducerCount()
	x.census.wanted = n > 0
	return n > 0 && (!x.p.behind() || x.census.schedule.Due(n))
}

// applyCensus removes the producers that the leader has expired. The caller holds the partition's role gate.
func (x *followedPartition) applyCensus(t *task.T, q producersync.Query, resp kmsg.Response) error {
	census, err := q.Census(resp)
	if err != nil {
		return err
	}
	x.census.wanted = false
	x.census.schedule.Taken(census, storage.ProducerHistory{Log: x.p.log}.Forget(census, t.UnixMilli()))
	return nil
}
