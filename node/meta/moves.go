package meta

// MovesFeature marks a broker that keeps partitions writable during a reassignment: as leader, it does not
// count the replicas being added when it computes the ISR size that acks=all requires. The feature appears
// only in broker registrations. It is never finalized, and is hidden from clients.
const MovesFeature = "seedlog.moves.version"

// WritableMovesTag is the empty field of ListPartitionReassignments that asks whether moves keep partitions writable.
const WritableMovesTag = 10050

// WithMoves returns the supported feature ranges l with MovesFeature added.
func (l Levels) WithMoves() Levels { return l.with(FeatureRange{MovesFeature, 0, 1}) }

// MovesPauseWrites reports whether any registered broker lacks MovesFeature. Kafka and earlier Seedlog
// releases lack it. If such a broker leads a partition with fewer replicas than min.insync.replicas, it
// refuses acks=all writes while a reassignment copies the partition.
func (i *Image) MovesPauseWrites() bool {
	for b := range i.Brokers() {
		if Levels(b.Features).Newest(MovesFeature) == 0 {
			return true
		}
	}
	return false
}
