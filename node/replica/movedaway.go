package replica

import (
	"slices"

	"seedlog/node/meta"
)

// movedAway reports whether a finished reassignment has moved partition k off the given broker, so that a log
// found at startup is safe to delete. lastEpoch is the log's latest leader epoch. If in doubt, movedAway
// returns false and the log is kept as a stray. The reason is that a log found at startup has not been
// compared with the leader's, and may hold records that no other replica has.
func movedAway(image *meta.Image, k Key, broker, lastEpoch int32) bool {
	p := image.Partition(k.Topic, k.Partition)
	switch {
	case p == nil, slices.Contains(p.Replicas, broker):
		return false
	case image.Recovery().ID != "", image.RestoreID() != "", lastEpoch >= p.LeaderEpoch:
		return false // the metadata may be older than the log, as after a quorum recovery or a restore from backup
	case p.UncleanEpoch > max(lastEpoch, 0):
		return false // after an unclean election, the other replicas may lack some of this log's records
	}
	return p.Leader != meta.NoLeader && len(p.ISR) == len(p.Replicas) && len(p.Replicas) > 1
}
