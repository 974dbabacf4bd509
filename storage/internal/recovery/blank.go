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

// empty reports whether, according to the folder's listing, segment s has both index files, no summary, and no
// bytes in any of its files.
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
// it. A log without a leader epoch checkpoint has never had a batch, because that file is written before the
// first batch. And if the recovery point checkpoint lists the log (p.Listed), the log's creation is durable.
func (p *loading) neverWritten() bool {
	_, hasEpochs := p.sizes[checkpoint.LeaderEpochFile]
	offsets := p.Point + p.Start + p.HighWatermark
	return p.Listed && !hasEpochs && offsets == 0 && len(p.snapshots) == 0 && p.blank() && p.Segments[0].Base == 0
}
