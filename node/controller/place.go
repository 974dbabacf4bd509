package controller

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/meta"
)

func (in Input) placementRand(topic string) *rand.Rand {
	if in.PlacementRand == nil {
		return in.Rand
	}
	return in.PlacementRand(topic)
}

// place chooses the replicas of new partitions among the cluster's brokers; see [Place] for the arguments. A
// fenced broker can be chosen as a follower but not as a leader. Brokers that are cordoned or in controlled
// shutdown get no replicas.
func (s *State) place(first, count, factor int, rnd *rand.Rand) ([][]int32, *apiError) {
	var active, fenced []*meta.Broker
	var cordoned string
	for b := range s.image.Brokers() {
		switch {
		case s.cordoned(b):
			cordoned = " Brokers whose log directories are all cordoned do not count."
		case b.Active():
			active = append(active, b)
		case b.Fenced:
			fenced = append(fenced, b)
		}
	}
	if len(active) == 0 {
		return nil, failf(kerr.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): All brokers are currently fenced or in controlled shutdown.%s",
			factor, cordoned)
	}
	if n := len(active) + len(fenced); factor > n {
		return nil, failf(kerr.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): The target replication factor of %d cannot be reached because only %d broker(s) are registered.%s",
			factor, factor, n, cordoned)
	}
	return Place(active, fenced, first, count, factor, rnd), nil
}

// Place assigns replicas to the partitions first through first+count-1. factor is the replication factor. Each
// partition's replicas are on distinct brokers and spread evenly over racks. Leaders rotate over the active
// brokers. There must be at least one active broker, and len(active)+len(fenced) must be at least factor.
func Place(active, fenced []*meta.Broker, first, count, factor int, rnd *rand.Rand) [][]int32 {
	leaders := interleave(active)
	start, shift := rnd.IntN(len(leaders)), rnd.IntN(len(leaders))
	out := make([][]int32, count)
	for i := range out {
		p := first + i
		// Each time that all brokers have had a turn as leader, move the first follower one broker further from the
		// leader.
		out[i] = choose(leaders, fenced, start+p, 1+shift+p/len(leaders), factor)
	}
	return out
}

// interleave orders brokers so that neighbours are in different racks, where possible: one
// of each rack in turn.
func interleave(brokers []*meta.Broker) []*meta.Broker {
	var racks []string
	byRack := make(map[string][]*meta.Broker)
	for _, b := range brokers {
		r := rackOf(b)
		if byRack[r] == nil {
			racks = append(racks, r)
		}
		byRack[r] = append(byRack[r], b)
	}
	slices.Sort(racks)
	var out []*meta.Broker
	for turn := 0; len(out) < len(brokers); turn++ {
		for _, r := range racks {
			if turn < len(byRack[r]) {
				out = append(out, byRack[r][turn])
			}
		}
	}
	return out
}

func rackOf(b *meta.Broker) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// choose returns one partition's replicas. The first is active[leader]. Each follower comes from the rack with
// the fewest replicas so far; the search for it starts at active[leader+begin]. Both indexes wrap around.
// Fenced brokers are used only when no active one is left.
func choose(active, fenced []*meta.Broker, leader, begin, factor int) []int32 {
	used := make(map[string]int)
	out := make([]int32, 0, factor)
	take := func(b *meta.Broker) {
		out = append(out, b.ID)
		used[rackOf(b)]++
	}
	take(active[leader%len(active)])
	for len(out) < factor {
		b := fewest(active, leader+begin, out, used)
		if b == nil {
			b = fewest(fenced, leader+begin, out, used)
		}
		take(b)
	}
	return out
}

func fewest(brokers []*meta.Broker, begin int, taken []int32, used map[string]int) *meta.Broker {
	var best *meta.Broker
	for i := range brokers {
		b := brokers[(begin+i)%len(brokers)]
		if !slices.Contains(taken, b.ID) && (best == nil || used[rackOf(b)] < used[rackOf(best)]) {
			best = b
		}
	}
	return best
}
