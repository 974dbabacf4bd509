package replica

import (
	"slices"

	"seedlog/node/meta"
)

// movedAway reports whether a log that a broker finds at its start is redundant, because a reassignment has
// finished without the broker. lastEpoch is the log's latest leader epoch. In any doubt the log
// is kept as a stray: unlike a replica that is removed while it runs, it was never compared with the leader's.
func movedAway(image *meta.Image, k Key, broker, lastEpoch int32) bool {
	p := image.Partition(k.Topic, k.Partition)
	switch {
	case p == nil, slices.Contains(p.Replicas, broker):
		return false
	case image.Recovery().ID != "", image.RestoreID() != "", lastEpoch >= p.LeaderEpoch:
		return false // the metadata may be older than the log
	case p.UncleanEpoch > max(lastEpoch, 0):
		return false // the other replicas may lack some of its records
	}
	return p.Leader != meta.NoLeader && len(p.ISR) == len(p.Replicas) && len(p.Replicas) > 1
}
