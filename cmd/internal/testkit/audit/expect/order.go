package expect

import (
	"hash/maphash"

	"seedlog/storage/record"
)

// Order checks that the input records of each key reach the first output in their order.
//
// A replay after a crash repeats earlier records, so the input only has to be a subsequence of the output. For the
// input 1 2 3, the outputs 1 2 3 2 3 and 1 3 2 3 are in order, and 1 3 2 is not. Records that are missing or that another
// output has are left out. So are those with a repeated ID, because their outputs cannot be told apart.
type Order struct {
	// Pairs counts the records that were compared with an earlier one of their key.
	Pairs int64
	// Uncompared counts the records with a repeated ID, and those that a new key has taken to another partition.
	Uncompared int64

	tally   *Tally
	outputs map[ID][]output
	last    map[inputKey][]output // the latest record of the key in each output partition
}

// inputKey includes the partition, because Kafka defines no order between partitions.
type inputKey struct {
	key       uint64
	partition int32
}

type output struct {
	id        ID
	key       uint64
	offset    int64
	partition int32
}

// Placement says where a record's output is, relative to the output of the previous record of its key.
type Placement int

const (
	// InOrder also applies to a record that is not compared.
	InOrder Placement = iota
	// Early means that every copy of the output comes before the previous record's output.
	Early
	// Scattered means that the two outputs have the same key or none, but are in different partitions.
	Scattered
)

// NewOrder returns an Order for the records that a Tally has counted.
func NewOrder(t *Tally) *Order {
	return &Order{tally: t, outputs: map[ID][]output{}, last: map[inputKey][]output{}}
}

// AddOutput adds the next record of a partition of the first output.
func (o *Order) AddOutput(id ID, partition int32, r *record.Record) {
	if c := o.tally.Count(id); c.Input == 1 && !c.Diverted {
		o.outputs[id] = append(o.outputs[id], output{id, maphash.Bytes(o.tally.seed, r.Key), r.Offset, partition})
	}
}

// Place judges the next record of an input partition. All outputs must have been added. Unless the record is
// in order, `earlier` is the record that it should have followed.
func (o *Order) Place(id ID, partition int32, r *record.Record) (placement Placement, earlier ID) {
	if o.tally.Count(id).Input > 1 {
		o.Uncompared++
	}
	copies := o.outputs[id]
	if len(copies) == 0 || len(r.Key) == 0 {
		return InOrder, 0
	}
	key := inputKey{maphash.Bytes(o.tally.seed, r.Key), partition}
	last := o.last[key]
	for i, previous := range last {
		for _, c := range copies {
			switch {
			case c.partition == previous.partition && c.offset > previous.offset:
				last[i] = c
				o.Pairs++
				return InOrder, 0
			case c.partition == previous.partition:
				placement = Early
				earlier = previous.id
			case c.key == previous.key:
				placement = Scattered
				earlier = previous.id
			}
		}
	}
	if placement != InOrder {
		o.Pairs++
		return placement, earlier
	}
	if len(last) > 0 {
		o.Uncompared++
	}
	o.last[key] = append(last, copies[0])
	return InOrder, 0
}
