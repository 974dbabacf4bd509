package partition

// HandOverTag is the empty field of a partition in AlterPartition that carries Proposal.HandOver.
//
// Deprecated: the broker takes the number from its own table.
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
