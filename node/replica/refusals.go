package replica

import (
	"fmt"

	"seedlog/storage/producer"
)

// NoteRefused records that a client's batch was rejected with a retriable error, so that the producer's next
// batch does not overtake it. It reads only the batch's header.
func (p *Partition) NoteRefused(batch []byte) {
	_, epoch := p.Leader()
	p.log.NoteRefused(epoch, batch)
}

// deferGap chooses the error for a batch that the log rejected with the given out-of-order sequence error. If
// the producer may still resend the missing earlier batch, it returns the retriable producer.ErrUnconfirmed.
// Otherwise it returns the original error. A partition with one replica always gets the original error, as in
// Kafka.
func (p *Partition) deferGap(epoch int32, batch []byte, gap error) error {
	p.mu.Lock()
	if _, err := p.leaderEpoch(epoch); err != nil {
		p.mu.Unlock()
		return fmt.Errorf("%s: %w in epoch %d", p, ErrNotLeader, epoch)
	}
	start, replicated := p.leader.EpochStart(), len(p.leader.Registration().Replicas) > 1
	p.mu.Unlock()
	if replicated && p.log.DeferGap(epoch, start, batch) {
		return fmt.Errorf("%w: retry the oldest batch (%v)", producer.ErrUnconfirmed, gap)
	}
	return gap
}
