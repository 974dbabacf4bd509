package ledger

// Inherit records that a node's local log starts right after b, which is in the object store. The store is
// durable, so b and all earlier batches count as held and synced by the node.
func (b *Batch) Inherit(node int32) {
	r := b.Log.replica(node)
	for x := b; x != nil; x = x.Prev {
		x.held.add(node)
		x.durable.add(node)
		r.ends[x.Last+1] = x
	}
}

// EndsTransactionOf reports whether b is the marker that ends the transaction of the given data batch. That is
// so if, in the log that leads up to b, b is the producer's first marker after the data batch.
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
