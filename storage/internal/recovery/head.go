package recovery

import (
	"maps"
	"slices"

	"seedlog/storage/checkpoint"
	"seedlog/storage/internal/segment"
)

// The name of the first segment does not say where a log starts, because an earlier one may have been
// removed by hand. Kafka and Seedlog both trim the leader epoch checkpoint whenever they raise the log start
// offset. So records that it covers, and that the log start offset checkpoint does not exclude, must exist.

// checkHead returns ErrCorrupt if the first segments are missing.
func (p *loading) checkHead() error {
	bases := p.missingHead()
	if len(bases) == 0 {
		return nil
	}
	return p.missing(bases[0], p.Segments[0].Base)
}

// missingHead returns the base offsets of the segments that are missing before the first one.
func (p *loading) missingHead() []int64 {
	if len(p.Segments) == 0 || p.Snapshotted {
		return nil
	}
	first := p.Segments[0]
	if len(p.Segments) == 1 && first.Size() == 0 && (p.Point < first.Base || p.inferred) {
		return nil // a crash interrupted the log's restart at this offset
	}
	start := max(p.Start, p.Eviction.Below)
	earliest, hasEpochs := p.Epochs.Earliest()
	// Seedlog keeps the epoch of the record below the log start, and Kafka does not.
	byEpochs := hasEpochs && earliest.Start+1 < first.Base
	if hasEpochs {
		start = max(start, earliest.Start)
	}
	if start >= first.Base {
		return nil
	}
	bases := p.formerSegments(start, first.Base)
	switch {
	case (byEpochs || p.startsAboveCheckpoint()) && !p.Settings.Tiered && !p.Eviction.Happened:
		if len(bases) == 0 || bases[0] > start+1 {
			bases = slices.Insert(bases, 0, start)
		}
		return bases
	case byEpochs:
		return bases // the epochs also cover the remote log
	case hasEpochs && earliest.Start > 0 && p.StartsLost:
		return nil
	case len(bases) > 0 && (p.summariesCurrent() || slices.Contains(p.orphans, bases[0])):
		return bases
	}
	return nil
}

// startsAboveCheckpoint reports whether a log that has lost its epochs must ask its peers about the offsets from
// its stored start on. Only they can tell, because Kafka stores no start that is a segment's base offset.
func (p *loading) startsAboveCheckpoint() bool {
	_, hasFile := p.sizes[checkpoint.LeaderEpochFile]
	first := p.Segments[0].Base
	return !hasFile && p.Folder.HasPeers && !p.StartsLost && p.RecoveryPoint > first && !tooWide(p.Start, first)
}

// summariesCurrent reports whether the summaries are as a clean stop wrote them, without those of deleted segments.
// Only a clean stop summarizes the active segment.
func (p *loading) summariesCurrent() bool {
	_, summarized := p.summaryOfSize(p.Segments[len(p.Segments)-1])
	return summarized
}

// formerSegments returns the base offsets of the segments with offsets in [from, to) that have left indexes or summaries.
func (p *loading) formerSegments(from, to int64) (bases []int64) {
	end := int64(-1)
	for _, base := range slices.Sorted(maps.Keys(p.summaries)) {
		// A summary inside the previous one is of a segment that compaction has merged into it.
		if m := p.summaries[base]; base >= end && m.End <= to && m.Bytes > 0 {
			if end = m.End; end > from {
				bases = append(bases, base)
			}
		}
	}
	for _, base := range p.orphans {
		// Epochs that were rebuilt after a compaction begin inside the first segment.
		if kept := !p.StartsLost && base >= max(p.Start, p.Eviction.Below); (kept || from <= base) && base < to {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return slices.Compact(bases)
}

// checkStart lowers a stored log start offset that this log never had, such as that of an earlier topic
// of the same name. After a clean stop, the leader epochs begin where the log does, and no segment lies below that.
func (p *loading) checkStart() {
	earliest, ok := p.Epochs.Earliest()
	if !ok || !p.Clean || p.Snapshotted || len(p.Segments) == 0 || p.Start <= max(earliest.Start+1, p.Segments[0].Base) {
		return
	}
	if p.Start <= p.Point && segment.Floor(p.Segments, p.Start) == 0 {
		return // no segment contradicts it
	}
	if !p.Eviction.Holds(p.Settings) && p.Segments[0].Base > earliest.Start+1 {
		return // segments have gone since, so it is the epochs that are old
	}
	if p.Start <= p.Point && p.oldSummaries(segment.Floor(p.Segments, p.Start)) {
		return // deleted segments came back with the old epochs
	}
	if p.Start = earliest.Start; p.Start > 0 && !p.adopted() {
		p.Start++
	}
}
