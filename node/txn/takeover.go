package txn

import (
	"maps"
	"slices"

	"seedlog/node/event"
)

// Kafka's coordinator sends no marker to a partition without a leader, and still completes the transaction.
// That happens while the broker of a sole replica shuts down. The records then stay open, and the producer's
// next transaction decides them. So a shard that loads completions of other software repairs that:
//
//	Loaded ── Effects.Inspect ──> the leaders list their open transactions ── Inspected ──> barrier record
//	       ── Effects.Missing ──> the leaders write the markers ── MissingWritten ──> checked record
//
// Until then, the transactional id cannot add such a partition to a new transaction. The barrier proves that no
// later coordinator had admitted one when the leaders answered. The checked record spares later coordinators the
// inspection.

// checkedKey is the key of the checked record, a tombstone which says that every earlier completion has its markers.
// It is the key of the empty transactional id with one more byte. Kafka and earlier releases ignore that byte, so to
// them the record is a barrier. Compaction removes it only after the earlier decisions.
const checkedKey = "\x00\x00\x00\x00\x01"

// Inspection asks for the open transactions of some partitions. The caller reports them with [Inspected].
type Inspection struct {
	Partitions []Partition // sorted
	// Again is set if an earlier attempt has failed, so that the caller should pause first.
	Again bool
}

// Inspected is the result of an [Inspection]. It has no reply.
type Inspected struct {
	// Open holds the producers with an open transaction, for each partition that was inspected.
	Open map[Partition][]Producer
	// Left holds the other partitions. The shard asks for each of these inspections, which run independently.
	Left []Inspection
	// Denied is set if a leader has refused to list a partition of Open, which then has no producers.
	Denied bool
}

// MissingWritten reports that every partition has committed one of Effects.Missing. It has no reply.
type MissingWritten struct {
	ID         string
	Partitions []Partition
}

// takeover holds the last decision for each transactional id and partition, if its marker may be missing.
type takeover struct {
	decisions map[string]map[Partition]*Markers
	loaded    bool
	denied    bool // a partition was resolved without an inspection
}

// replayed notes that the log's next record changes a transactional id from old to m. Either may be nil.
func (x *takeover) replayed(id string, old *entry, m *metadata) {
	switch {
	case x.loaded, m != nil && !m.completed():
	case m == nil, m.marked, old == nil, !old.prepared(), old.startMs != m.startMs: // compaction may have removed the decision
		delete(x.decisions, id)
	default:
		if x.decisions == nil {
			x.decisions = map[string]map[Partition]*Markers{}
		}
		if x.decisions[id] == nil {
			x.decisions[id] = map[Partition]*Markers{}
		}
		decision := old.markers()
		decision.Partitions = nil
		for _, p := range old.partitions {
			x.decisions[id][p] = &decision
		}
	}
}

// begin ends the replay, and asks for the inspection.
func (x *takeover) begin(s *Shard) {
	x.loaded = true
	if !s.cfg.WritesMissingMarkers {
		x.decisions = nil
	}
	var all []Partition
	for _, decisions := range x.decisions { //order: sorted below
		all = slices.AppendSeq(all, maps.Keys(decisions)) //order: sorted below
	}
	s.inspect(all, false)
}

func (s *Shard) inspect(partitions []Partition, again bool) {
	if len(partitions) > 0 {
		s.fx.Inspect = append(s.fx.Inspect, Inspection{Sorted(partitions), again})
	}
}

// blocks reports whether c must wait, because one of its partitions may still hold an earlier transaction.
func (x *takeover) blocks(c Add) bool {
	decisions := x.decisions[c.ID]
	return len(decisions) > 0 && !c.VerifyOnly && slices.ContainsFunc(c.Partitions, func(p Partition) bool { return decisions[p] != nil })
}

// resolve records that the partitions need no further marker, and resumes the commands that wait.
func (x *takeover) resolve(s *Shard, id string, partitions []Partition) {
	for _, p := range partitions {
		delete(x.decisions[id], p)
	}
	if len(x.decisions[id]) == 0 {
		delete(x.decisions, id)
	}
	if e := s.ids[id]; e != nil && !e.prepared() && len(partitions) > 0 {
		s.ready = append(s.ready, e.waiters...)
		e.waiters = nil
	}
}

// finish stages the checked record once the last decision is resolved. If the log refuses the record, or a leader has
// denied an inspection, the next coordinator inspects again.
func (x *takeover) finish(s *Shard) {
	if x.decisions != nil && len(x.decisions) == 0 && !x.denied {
		s.staged = &stage{record: Record{Key: []byte(checkedKey)}, refused: func(int16) {}}
	}
}

func (c Inspected) apply(s *Shard, _ Ticket) {
	s.fx.Inspect = append(s.fx.Inspect, c.Left...)
	s.takeover.denied = s.takeover.denied || c.Denied
	var missing []Markers
	var lacking []Partition
	for _, id := range slices.Sorted(maps.Keys(s.takeover.decisions)) {
		decisions := s.takeover.decisions[id]
		first := len(missing)
		var resolved []Partition
		for _, p := range slices.SortedFunc(maps.Keys(decisions), comparePartitions) {
			open, inspected := c.Open[p]
			switch d := decisions[p]; {
			case !inspected:
			case !slices.ContainsFunc(open, func(o Producer) bool { return d.ends(o, s.ids[id], p) }):
				resolved = append(resolved, p)
			default:
				if last := len(missing) - 1; last < first || !missing[last].decidesAs(d) {
					missing = append(missing, *d)
				}
				missing[len(missing)-1].Partitions = append(missing[len(missing)-1].Partitions, p)
				lacking = append(lacking, p)
			}
		}
		s.takeover.resolve(s, id, resolved)
	}
	if len(missing) == 0 {
		s.takeover.finish(s)
		return
	}
	s.propose("", nil, func(*entry) {
		s.fx.Missing = missing
		for _, m := range missing {
			s.fx.Events = append(s.fx.Events, MarkerMissing(m))
		}
	}, func(int16) { s.inspect(lacking, true) })
}

// ends reports whether d decided the transaction that the producer `open` has open in partition p. e is the
// current state of d's transactional id, or nil.
func (d *Markers) ends(open Producer, e *entry, p Partition) bool {
	// Under protocol version 1, the next transaction has the marker's epoch too. Once it includes p, the two
	// cannot be told apart.
	ambiguous := d.Version >= Version2 || (e != nil && e.has(p))
	coversEpoch := open.Epoch < d.Producer.Epoch || (open.Epoch == d.Producer.Epoch && !ambiguous)
	return open.ID == d.Producer.ID && coversEpoch
}

func (d *Markers) decidesAs(other *Markers) bool {
	return d.Producer == other.Producer && d.Commit == other.Commit && d.Version == other.Version
}

func (c MissingWritten) apply(s *Shard, _ Ticket) {
	s.takeover.resolve(s, c.ID, c.Partitions)
	s.takeover.finish(s)
}

// MarkerMissing reports that a completed transaction is still open in some partitions, and now gets its markers.
type MarkerMissing Markers

// Name implements event.Event.
func (MarkerMissing) Name() string { return "txn-marker-missing" }

// Level implements event.Leveled.
func (MarkerMissing) Level() event.Level { return event.Info }

// Fields implements event.Event.
func (e MarkerMissing) Fields(f *event.Fields) {
	f.Str("transactional_id", e.ID)
	f.Str("result", map[bool]string{true: "commit", false: "abort"}[e.Commit])
	f.Str("topic", e.Partitions[0].Topic)
	f.Int("partition", int64(e.Partitions[0].Index))
	f.Int("partitions", int64(len(e.Partitions)))
}
