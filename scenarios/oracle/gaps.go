package oracle

// This file follows the offset gaps that the metadata records after losses.

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/node/meta"
)

// pendingLoss is a loss for which a partition is still to get its gap.
type pendingLoss struct {
	topic     meta.UUID
	partition int32
	meta.Loss
}

// noteGaps takes the gaps from a node's new metadata. It checks that no crash or failover causes one (I51).
func (s *Node) noteGaps(image *meta.Image) {
	r := s.r
	for topic := range image.Topics() {
		for i, p := range topic.Partitions {
			loss := p.Removals.Loss
			gap := p.Removals.Gap
			if !loss.Pending() && gap.To == 0 {
				continue
			}
			name := fmt.Sprintf("%s-%d", topic.Name, i)
			_, mirrored := image.Config(meta.TopicResource, topic.Name).Get("mirror.state")
			erased := slices.ContainsFunc(r.nodes, func(s *Node) bool { return s.Replaced && slices.Contains(p.Replicas, s.ID) })
			key := pendingLoss{topic.ID, int32(i), loss}
			if erased && loss.Pending() && !slices.Contains(r.erasures, key) {
				r.erasures = append(r.erasures, key) // a reassignment may remove the erased replica while the loss is pending
			}
			erased = slices.Contains(r.erasures, key)
			switch {
			case r.Found:
			case gap.To > 0 && meta.IsCoordinatorTopic(topic.Name):
				r.Found = true
				r.Failf(checker.OffsetsNotReused, name, "is a coordinator's log, but has the gap %v", gap)
			case loss.Pending() && !mirrored && r.Monitor != nil && !erased && !r.Monitor.Replicas.EverForced(topic.Name, name):
				if r.excusesUncreatedLog(name, topic.ID, p) {
					break
				}
				r.Found = true
				r.Failf(checker.OffsetsNotReused, name, "is to get a gap, although no replica was erased and no operator has forced an election")
			}

			if loss.Pending() {
				gap = meta.OffsetGap{To: meta.Unsized}
			} else {
				r.openArchive(name, topic.ID).AllowGap(gap.To)
				r.gaps[name] = slices.DeleteFunc(r.gaps[name], func(g meta.OffsetGap) bool { return g.To == meta.Unsized })
			}
			if !slices.Contains(r.gaps[name], gap) {
				r.gaps[name] = append(r.gaps[name], gap)
			}
		}
	}
}

// gapsAt returns the gaps that may include an offset or end there. A later permitted loss moves the start of a gap back.
func (r *Oracle) gapsAt(partition string, offset int64) []meta.OffsetGap {
	if len(r.gaps[partition]) == 0 {
		return nil
	}
	lost := slices.ContainsFunc(r.LossesOf(partition), func(l checker.Loss) bool { return l.Offset <= offset })
	return slices.DeleteFunc(slices.Clone(r.gaps[partition]), func(g meta.OffsetGap) bool { return offset > g.To || (offset < g.From && !lost) })
}

// InGap reports whether a consumer at an offset may wait in a gap.
func (r *Oracle) InGap(partition string, offset int64) bool {
	return len(r.gapsAt(partition, offset)) > 0
}

// skipGap returns the end of the longest gap that leads from an offset to at most limit, or the offset if there is none.
func (r *Oracle) skipGap(partition string, offset, limit int64) int64 {
	end := offset
	for _, g := range r.gapsAt(partition, offset) {
		if g.To <= limit {
			end = max(end, g.To)
		}
	}
	return end
}

// excusesUncreatedLog reports whether a loss follows from a replica without a folder, in a partition that has never committed a
// record. The answer stays until the topic is deleted, because both facts change once the new leader has followers.
func (r *Oracle) excusesUncreatedLog(name string, topic meta.UUID, p *meta.Partition) bool {
	key := fmt.Sprintf("%s %x", name, topic)
	if slices.Contains(r.uncreatedLogs, key) {
		return true
	}
	hasNoFolder := func(broker int32) bool { dir, _ := p.Dir(broker); return dir == meta.DirLost }
	if !slices.ContainsFunc(p.Replicas, hasNoFolder) || r.Monitor.Replicas.HighWatermark(name) > 0 {
		return false
	}
	r.uncreatedLogs = append(r.uncreatedLogs, key)
	r.Count(checker.NewOffsets, 1)
	return r.Excuse(checker.NewOffsets, checker.UncreatedLog)
}
