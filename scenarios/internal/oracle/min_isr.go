package oracle

import (
	"fmt"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/replica"
)

// floor is where a high watermark must stay: a leader said that its ISR shrank below
// min.insync.replicas, at this end of its log and in this epoch of the partition.
type floor struct {
	epoch int32
	end   int64
}

// shrank takes a leader's word that its ISR shrank.
func (g *Monitor) shrank(s *Node, e replica.ISRChanged) {
	name := fmt.Sprintf("%s-%d", e.Topic, e.Partition)
	p := g.Quorum.State.Named(name)
	if p == nil || len(e.ISR) >= g.Quorum.State.MinISR(p) {
		return
	}
	g.lookAt(int(s.ID)-1, s)
	if end, ok := g.Replicas.Ends(name)[s.ID]; ok {
		g.floors[name] = floor{e.PartitionEpoch, end}
	}
}

// above is I7 for a high watermark that a client was told of: while the committed ISR has fewer
// members than min.insync.replicas asks for, and its leader knows, the high watermark stays
// below where the leader's log ended when it learned of that.
func (g *Monitor) above(name string, told int64) {
	f, ok := g.floors[name]
	if !ok || told <= f.end {
		return
	}
	g.Refresh()
	p := g.Quorum.State.Named(name)
	if p == nil || p.Epoch != f.epoch || len(p.ISR) >= g.Quorum.State.MinISR(p) || g.Quorum.Unsettled()(p.ID, p.Index) {
		delete(g.floors, name) // it is over, or nearly
		return
	}
	g.below(p, f, told)
}

func (g *Monitor) below(p *cluster.Partition, f floor, told int64) {
	g.verdict.Failf(checker.HighWatermarkWaitsForISR, p.Name(), "the high watermark advanced to %d, but since log end offset %d the ISR has been %v, below min.insync.replicas %d (partition epoch %d)",
		told, f.end, p.ISR, g.Quorum.State.MinISR(p), p.Epoch)
	delete(g.floors, p.Name())
}

// often is how many times a high watermark may rise until all logs are looked at: what it
// promises must be there at once, and not when a follower has caught up (I7, I3).
const often = 8

// rose counts rises of high watermarks, and compares now and then; it reports when it did.
func (g *Monitor) rose() bool {
	if g.rises++; g.rises%often != 0 {
		return false
	}
	g.Check()
	return true
}
