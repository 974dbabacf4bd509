package replica

import (
	"fmt"

	"seedlog/storage/producer"
)

// NoteRefused tells a leader of a client's batch that was refused before Append, with an error that is retried.
func (p *Partition) NoteRefused(batch []byte) {
	_, epoch := p.Leader()
	p.log.NoteRefused(epoch, batch)
}

// deferGap turns the error of a batch that is out of order into one that is retried, if an earlier
// batch may still follow. A partition with one replica answers as Kafka does.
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
