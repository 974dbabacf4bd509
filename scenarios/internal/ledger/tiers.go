package ledger

// Inherit notes that a node's log continues the remote log after the batch. The store keeps that durable.
func (b *Batch) Inherit(node int32) {
	r := b.Log.replica(node)
	for x := b; x != nil; x = x.Prev {
		x.held.add(node)
		x.durable.add(node)
		r.ends[x.Last+1] = x
	}
}

// EndsTransactionOf reports whether b is the first marker after a batch of the same producer, in some leader's log.
func (b *Batch) EndsTransactionOf(data *Batch) bool {
	if !b.IsControl() || b.ProducerID != data.ProducerID {
		return false
	}
	x := b.Prev
	for x != nil && x.Base > data.Last && !(x.IsControl() && x.ProducerID == data.ProducerID) {
		x = x.Prev
	}
	return x == data
}
