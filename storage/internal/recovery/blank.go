package recovery

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// settle completes or undoes the segment deletions and replacements that a crash interrupted, and records
// which files exist. It is the only step of loading that lists the log's folder.
func (p *loading) settle(t *task.T) (err error) {
	var infos []disk.Info
	if p.Files == nil {
		infos, p.thinning, err = p.Folder.Settle(t)
	} else {
		infos, p.thinning, err = p.Folder.SettleListed(t, p.Files)
	}
	if err != nil {
		return err
	}
	p.list(infos)
	p.Folder.BeginLoading(t, p.snapshots)
	p.Clean = p.Clean || p.neverWritten()
	return p.readManifest(t, infos)
}

// empty reports whether the listing shows that a segment has its files, and that all of them are empty.
func (p *loading) empty(s *segment.Segment) bool {
	offsets, hasOffsets := p.sizeOf(s.Base, layout.OffsetsSuffix)
	times, hasTimes := p.sizeOf(s.Base, layout.TimesSuffix)
	txns, _ := p.sizeOf(s.Base, layout.TxnsSuffix)
	_, summarized := p.summaries[s.Base]
	return hasOffsets && hasTimes && !summarized && s.Size()+offsets+times+txns == 0
}

// blank reports whether the log is one empty segment.
func (p *loading) blank() bool { return len(p.Segments) == 1 && p.empty(p.Segments[0]) }

// neverWritten reports whether the log is unchanged since its creation, so that a crash cannot have damaged
// it. Two facts prove this: the leader epoch checkpoint is written before the first batch, and the recovery
// point checkpoint lists a log only once its creation is durable.
func (p *loading) neverWritten() bool {
	_, hasEpochs := p.sizes[checkpoint.LeaderEpochFile]
	offsets := p.Point + p.Start + p.HighWatermark
	return p.Listed && !hasEpochs && offsets == 0 && len(p.snapshots) == 0 && p.blank() && p.Segments[0].Base == 0
}
