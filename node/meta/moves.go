package meta

// MovesFeature is listed in the registration of a broker on which the replicas that a reassignment adds
// do not raise the required ISR size. It is never finalized, and clients are not told of it.
const MovesFeature = "seedlog.moves.version"

// WritableMovesTag is an empty tagged field of ListPartitionReassignments. A client sends it to learn whether
// partitions stay writable during a reassignment. The controller echoes it unless [Image.MovesPauseWrites] is
// true.
const WritableMovesTag = 10050

// WithMoves is the same levels with MovesFeature.
func (l Levels) WithMoves() Levels { return l.with(FeatureRange{MovesFeature, 0, 1}) }

// MovesPauseWrites reports whether a broker of Kafka or of an earlier release is registered. Such a leader
// refuses acks=all writes while a partition with fewer replicas than min.insync.replicas is copied.
func (i *Image) MovesPauseWrites() bool {
	for b := range i.Brokers() {
		if Levels(b.Features).Newest(MovesFeature) == 0 {
			return true
		}
	}
	return false
}
