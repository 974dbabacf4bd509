package partition

// HandOverTag is a Seedlog-specific tagged field of a partition in AlterPartition. It requests the election of
// another in-sync replica. A controller that does not know the tag sees a proposal that changes nothing.
const HandOverTag = 10000

// ProposeHandOver returns a proposal that asks the controller to elect another leader and leaves the ISR
// unchanged. It returns false while another proposal is pending, or if no other replica is in sync.
func (l *Leader) ProposeHandOver(ownEpoch int64) (Proposal, bool) {
	if l.pending != nil || len(l.reg.ISR) < 2 {
		return Proposal{}, false
	}
	p := Proposal{LeaderEpoch: l.reg.LeaderEpoch, PartitionEpoch: l.reg.PartitionEpoch, HandOver: true}
	for _, id := range l.reg.ISR {
		m := Member{id, ownEpoch}
		if f := l.find(id); f != nil {
			m.BrokerEpoch = f.brokerEpoch
		}
		p.ISR = append(p.ISR, m)
	}
	l.pending = &p
	return p, true
}
