package cluster

import "slices"

// epochStart is the first offset of a leader epoch in a log. The epochStarts of a leader's log, in order, are
// called its lineage.
type epochStart struct {
	epoch int32
	start int64
}

// epochs lists the leader epochs of the entries below an offset.
func epochs(entries []Entry, below int64) (out []epochStart) {
	for _, e := range entries {
		if e.Base >= below {
			break
		}
		if n := len(out); n == 0 || out[n-1].epoch != e.Epoch {
			out = append(out, epochStart{e.Epoch, e.Base})
		}
	}
	return out
}

// divergence returns the offset at which a log diverges from a leader's lineage. The log is given by its
// epochs and its end offset. Two logs that share an epoch are equal until either starts a later one. Offsets
// below the lineage's start are deleted everywhere, and are not compared.
func divergence(lineage, log []epochStart, end int64) int64 {
	if len(lineage) == 0 || len(log) == 0 {
		return end
	}
	for i := len(log) - 1; i >= 0; i-- {
		j := slices.IndexFunc(lineage, func(o epochStart) bool { return o.epoch == log[i].epoch })
		switch {
		case j < 0:
			end = log[i].start // the lineage lacks this epoch, so the logs diverge at its start or earlier
		case j+1 < len(lineage):
			return min(end, lineage[j+1].start)
		default:
			return end
		}
	}
	return max(end, lineage[0].start)
}

// adoptLineage is called when the given node becomes leader and starts the given epoch at the given offset. It
// sets p.lineage from that node's log, and returns the offset at which the log diverges from the previous
// leader's. This works even if the previous leader's log is no longer on any disk. If p.lineage already has a
// later epoch, it stays unchanged.
func (p *replicated) adoptLineage(node, epoch int32, offset int64) int64 {
	if n := len(p.lineage); n > 0 && p.lineage[n-1].epoch > epoch {
		return offset
	}
	at := divergence(p.lineage, epochs(p.log(node).entries, offset), offset)
	p.lineage = p.lineageOf(node, epoch, offset)
	return at
}

// lineageOf returns the lineage of a node that becomes leader at the given offset: the epochs in its log below
// that offset, followed by its new epoch.
func (p *replicated) lineageOf(node, epoch int32, offset int64) []epochStart {
	log := epochs(p.log(node).entries, offset)
	if n := len(log); n == 0 || log[n-1].epoch != epoch {
		log = append(log, epochStart{epoch, offset})
	}
	return log
}
