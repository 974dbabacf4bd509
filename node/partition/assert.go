package partition

import (
	"fmt"
	"slices"
)

// The simulator evaluates these assertions where a leader's state changes. Each returns nil if
// the rule holds.

// AssertCommitted checks a high watermark that has just advanced.
func (l *Leader) AssertCommitted(minInSync int) error {
	if len(l.reg.ISR) < min(minInSync, len(l.reg.Replicas)-l.reg.Adding) {
		return fmt.Errorf("the high watermark advanced to %d with the ISR %v and min.insync.replicas=%d", l.hw, l.reg.ISR, minInSync)
	}
	for _, f := range l.followers {
		counts := slices.Contains(l.reg.ISR, f.id) || (l.pending != nil && l.pending.includes(f.id))
		if counts && (!f.known || f.endOffset < l.hw) {
			return fmt.Errorf("the high watermark advanced to %d, but broker %d has fetched up to %d in this epoch", l.hw, f.id, f.endOffset)
		}
	}
	return nil
}

// AssertProposal checks the replicas that a new proposal adds to or removes from the ISR.
func (l *Leader) AssertProposal(p Proposal, w ClusterView) error {
	for _, f := range l.followers {
		was := l.inISR(f.id)
		will := p.includes(f.id)
		b := w.Brokers.Standing(f.id)
		switch {
		case was == will:
		case was:
			if lag := w.Now.Sub(f.lagsSince()); lag <= w.LagMax {
				return fmt.Errorf("broker %d is to leave the ISR after a lag of only %v", f.id, lag)
			}
		case f.endOffset < max(l.hw, l.epochStart):
			return fmt.Errorf("broker %d is to join the ISR at %d; the high watermark is %d and the epoch starts at %d", f.id, f.endOffset, l.hw, l.epochStart)
		case b != BrokerState{Known: true, Epoch: f.brokerEpoch}:
			return fmt.Errorf("broker %d is to join the ISR with broker epoch %d; the metadata says %+v", f.id, f.brokerEpoch, b)
		}
	}
	return nil
}
