package decision

import (
	"maps"
	"slices"
)

// The first segment's name does not prove where a log starts, because an earlier segment may have been removed
// by hand. The leader epoch checkpoint is better evidence: Kafka and Seedlog both trim that file whenever they
// raise the log start offset. So the log must have every offset that the leader epochs cover, except those
// below the checkpointed log start offset.

// missingHead returns the base offsets of the segments that are missing before the first one.
func (p *Plan) missingHead() []int64 {
	if len(p.Segments) == 0 || p.Snapshotted {
		return nil
	}
	first := p.Segments[0]
	if from, lost := p.lostAboveEviction(); lost {
		return append([]int64{from}, slices.DeleteFunc(p.formerSegments(from, first.Base), func(base int64) bool { return base <= from })...)
	}
	rolled := slices.Contains(p.Snapshots, first.Base) // a roll writes a producer snapshot there, and a truncation does not
	empty := len(p.Segments) == 1 && first.Bytes == 0
	mayBeUnsynced := p.Point < first.Base || p.Inferred
	if empty && mayBeUnsynced && !rolled {
		return nil // nothing is missing: a crash interrupted a truncation that emptied the log to restart it at first.Base
	}
	earliest, hasEpochs := p.Epochs.Earliest()
	start := max(p.Start, p.Eviction.Below, earliest.Start)
	if start >= first.Base {
		return nil
	}
	byEpochs := hasEpochs && p.firstCovered(earliest.Start) < first.Base
	// A deletion withdraws the summaries of its segments, but releases up to 0.8.0 leave that to the next clean shutdown.
	// Only such a shutdown summarizes the active segment.
	_, summariesCurrent := p.SummaryOfSize(len(p.Segments) - 1)
	bases := p.formerSegments(start, first.Base)
	mayHaveEvicted := p.Tiered || p.Eviction.Happened
	switch {
	case (byEpochs || p.startsAboveCheckpoint()) && !mayHaveEvicted:
		if len(bases) == 0 || bases[0] > start+1 {
			bases = slices.Insert(bases, 0, start)
		}
		return bases
	case byEpochs:
		return bases // in a tiered log the epochs also cover remote segments, so they alone prove no local segment missing
	case hasEpochs && earliest.Start > 0 && p.StartsLost:
		return nil
	case len(bases) > 0 && (summariesCurrent || slices.Contains(p.Orphans, bases[0])):
		return bases
	}
	return nil
}

// firstCovered returns the lowest offset that the log must have, given the offset at which its leader epochs begin.
//
// That is usually the next offset, because Seedlog, unlike Kafka, keeps the epoch of the record just below the log
// start. Epochs that begin at the stored log start include no such record, as in a log that starts at 0. Without this
// exception, the loss of a first segment that held one record would pass for a deletion. Nothing tells the two
// apart if the stored log start is unknown.
func (p *Plan) firstCovered(epochsFrom int64) int64 {
	// A folder that the checkpoints do not list is new, or was copied from another directory. The marker of a new log may have been
	// copied with it, so it counts only if another replica can resolve the doubt.
	known := p.Listed || (p.Traces.NewLog && p.HasPeers)
	if epochsFrom == p.Start && !p.StartsLost && known {
		return epochsFrom
	}
	return epochsFrom + 1
}

// lostAboveEviction reports whether the segment at which the last eviction ended is missing, although the log start
// has not passed it. Such a segment may be neither uploaded nor summarized. A truncation that empties the log
// withdraws the eviction first, so it cannot be the cause.
func (p *Plan) lostAboveEviction() (base int64, lost bool) {
	earliest, hasEpochs := p.Epochs.Earliest()
	base = p.Eviction.Below
	withinLog := hasEpochs && max(p.Start, earliest.Start) < base
	evictionInForce := p.Eviction.Holds && withinLog
	return base, p.HasPeers && evictionInForce && base < p.Segments[0].Base
}

// startsAboveCheckpoint reports whether a log that has lost its leader epochs must ask its peers about the
// offsets between its checkpointed start and its first segment. The local files cannot show whether those
// offsets are missing, because Kafka does not checkpoint a log start that equals a segment's base offset.
func (p *Plan) startsAboveCheckpoint() bool {
	first := p.Segments[0].Base
	checkpointsShowGap := !p.StartsLost && p.RecoveryPoint > first && !tooWide(p.Start, first)
	return p.EpochsLost && p.HasPeers && checkpointsShowGap
}

// formerSegments returns the base offsets of missing segments in [from, to) whose indexes or summaries still
// exist.
func (p *Plan) formerSegments(from, to int64) (bases []int64) {
	end := int64(-1)
	for _, base := range slices.Sorted(maps.Keys(p.Summaries)) {
		// Skip a summary that overlaps its predecessor: compaction has merged the two segments.
		if m := p.Summaries[base]; base >= end && m.End <= to && m.Bytes > 0 {
			end = m.End
			if end > from {
				bases = append(bases, base)
			}
		}
	}
	for _, base := range p.Orphans {
		// An index without a .log is evidence of a missing segment even if base < from, as long as base is not below
		// the stored log start. The reason is that `from` can be too high: it may come from leader epochs that were
		// rebuilt after a compaction, and such epochs begin inside the first segment.
		if kept := !p.StartsLost && base >= max(p.Start, p.Eviction.Below); (kept || from <= base) && base < to {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return slices.Compact(bases)
}
