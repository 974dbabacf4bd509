package recovery

import (
	"maps"
	"slices"

	"seedlog/storage/checkpoint"
	"seedlog/storage/internal/segment"
)

// The first segment's name does not prove where a log starts, because an earlier segment may have been removed
// by hand. The leader epoch checkpoint is better evidence: Kafka and Seedlog both trim that file whenever they
// raise the log start offset. So the log must have every offset that the leader epochs cover, except those
// below the checkpointed log start offset.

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
		return nil // nothing is missing: a crash interrupted a truncation that emptied the log to restart it at first.Base
	}
	start := max(p.Start, p.Eviction.Below)
	earliest, hasEpochs := p.Epochs.Earliest()
	// The +1 is needed because Seedlog, unlike Kafka, keeps the epoch of the record just below the log start.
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
		return bases // in a tiered log the epochs also cover remote segments, so they alone prove no local segment missing
	case hasEpochs && earliest.Start > 0 && p.StartsLost:
		return nil
	case p.StartsLost && p.Folder.Epochs.FormerStart() >= max(first.Base-1, 1):
		// The copy of the epochs proves that the log start was raised. The summaries may still list the deleted
		// segments, because a shutdown cannot rewrite that file on a full disk.
		return nil
	case len(bases) > 0 && (p.summariesCurrent() || slices.Contains(p.orphans, bases[0])):
		return bases
	}
	return nil
}

// startsAboveCheckpoint reports whether a log without a leader epoch checkpoint must ask its peers about the
// offsets between its checkpointed start and its first segment. The local files cannot show whether those
// offsets are missing, because Kafka does not checkpoint a log start that equals a segment's base offset.
func (p *loading) startsAboveCheckpoint() bool {
	_, hasFile := p.sizes[checkpoint.LeaderEpochFile]
	first := p.Segments[0].Base
	return !hasFile && p.Folder.HasPeers && !p.StartsLost && p.RecoveryPoint > first && !tooWide(p.Start, first)
}

// summariesCurrent reports whether a clean shutdown wrote the summaries, in which case they list no deleted
// segments. It checks for a summary of the active segment, which only a clean shutdown writes.
func (p *loading) summariesCurrent() bool {
	_, summarized := p.summaryOfSize(p.Segments[len(p.Segments)-1])
	return summarized
}

// formerSegments returns the base offsets of missing segments in [from, to) whose indexes or summaries still
// exist.
func (p *loading) formerSegments(from, to int64) (bases []int64) {
	end := int64(-1)
	for _, base := range slices.Sorted(maps.Keys(p.summaries)) {
		// Skip a summary that overlaps its predecessor: compaction has merged the two segments.
		if m := p.summaries[base]; base >= end && m.End <= to && m.Bytes > 0 {
			if end = m.End; end > from {
				bases = append(bases, base)
			}
		}
	}
	for _, base := range p.orphans {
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

// checkStart lowers p.Start if the checkpointed value cannot belong to this log, for example because an
// earlier topic of the same name left it behind. It acts only after a clean shutdown, which guarantees that
// the leader epochs begin at the true log start and that no whole segment lies below that start.
func (p *loading) checkStart() {
	earliest, ok := p.Epochs.Earliest()
	if !ok || !p.Clean || p.Snapshotted || len(p.Segments) == 0 || p.Start <= max(earliest.Start+1, p.Segments[0].Base) {
		return
	}
	if p.Start <= p.Point && segment.Floor(p.Segments, p.Start) == 0 {
		return // the stored start is within the first segment, which is plausible
	}
	if !p.Eviction.Holds(p.Settings) && p.Segments[0].Base > earliest.Start+1 {
		return // the epochs begin below the first segment, so it is the epochs that are outdated
	}
	if p.Start <= p.Point && p.oldSummaries(segment.Floor(p.Segments, p.Start)) {
		return // keep the stored start: the segments and epochs below it were brought back from an old backup
	}
	if p.Start = earliest.Start; p.Start > 0 && !p.adopted() {
		p.Start++
	}
}
