package replica

// This file keeps a leader's loss of producer state from spreading to its followers. The overview of retries is
// in storage/producer/doc.go.

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/storage"
)

// AwaitsProducerState reports whether a follower that asks for this leader's producer state must ask again later, because the
// leader lacks that state and another replica may still bring it.
//
// The follower does not fetch until it has an answer. With the incomplete state it would join the ISR. That could reach
// min.insync.replicas, or complete a reassignment, without any ISR member that recognizes the earlier batches.
func (p *Partition) AwaitsProducerState(t *task.T, follower int32) bool {
	// Only the batches from before the loss are unknown, and most clients give them up within this time.
	recent := storage.ProducerHistory{Log: p.log}.LostWithin(t, absentReplicaTimeout)
	if !recent || p.env.dial == nil {
		return false
	}

	p.mu.Lock()
	reg := p.reg
	awaits := p.leader != nil && p.history.defers(p.brokers.state, follower)
	p.mu.Unlock()

	if awaits {
		p.completeHistorySoon(reg) // no search has begun if the log was emptied after the last change of the ISR
	}
	return awaits
}

// NeedsProducerStateOf reports whether this leader lacks producer state, and the follower had all committed batches. Such a
// follower must not be told to empty its log, because it may have the last copy of that state.
func (p *Partition) NeedsProducerStateOf(follower int32) bool {
	_, missing := storage.ProducerHistory{Log: p.log}.Missing()
	p.mu.Lock()
	defer p.mu.Unlock()
	return missing && p.leader != nil && slices.Contains(hadAllCommitted(p.brokers.state), follower)
}

// hadAllCommitted lists the replicas that the high watermark has not passed. That holds while only one node has lost
// data. After another loss, the last known ELR may also list replicas that an election merely had to compare.
func hadAllCommitted(state *meta.Partition) []int32 {
	return slices.Concat(state.ISR, state.ELR, state.LastKnownELR)
}

// defers reports whether a leader with incomplete producer state lets the given follower wait for a better answer.
func (h *historySearch) defers(state *meta.Partition, follower int32) bool {
	complete := hadAllCommitted(state)
	switch {
	case slices.Contains(complete, follower):
		return false // two of them have lost the state, so waiting would only stop writes
	case len(state.ISR) > 1:
		return h.answered <= state.PartitionEpoch
	}
	return len(complete) > 1
}
