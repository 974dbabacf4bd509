package expect

import (
	"hash/maphash"

	"seedlog/storage/record"
)

// IDsMax is how many distinct IDs an input may have.
const IDsMax = 5_000_000

// The indexes of the input and of the first output in Expectation.Topics.
const (
	Input = iota
	FirstOutput
)

// ID is the hash of a record's ID. Zero means that the record cannot be matched.
type ID uint64

// Count is what a Tally knows about one ID.
type Count struct {
	Input, Output int32
	// Offset and Partition locate the first input record.
	Offset    int64
	Partition int32
	// ByContent is set if the input record lacks its ID, so that only an unchanged copy matches it.
	ByContent bool
	// Diverted is set if an output other than the first has the ID.
	Diverted bool
	// Varied is set if the input records differ in their key or value. Otherwise they are copies of one record.
	Varied bool

	content uint32 // the hash of the first input record
}

// Missing reports whether the input has the ID and no output has.
func (c Count) Missing() bool { return c.Input > 0 && c.Output == 0 }

// lacking returns how many more records the input has than the outputs, which have at least one.
func (c Count) lacking() int64 {
	if c.Output == 0 {
		return 0
	}
	return int64(max(0, c.Input-c.Output))
}

// Repeated reports whether the input has the ID and the outputs have it more often.
func (c Count) Repeated() bool { return c.Input > 0 && c.Output > c.Input }

// Tally counts the IDs in the topics of an expectation. Records may be added in any order.
type Tally struct {
	// IDs counts the distinct IDs of the input. Missing and Repeated count those whose Count says so.
	IDs, Missing, Repeated int64
	// Identified counts the input records that have their ID.
	Identified int64
	// Decoder lets a PATH lead into Avro and Protobuf. It may be nil.
	Decoder Decoder

	// These count the input records beyond the first of their ID that have no output, by whether they are Varied, and
	// the copies that have one.
	lackingVaried, lackingCopies, keptCopies int64

	topics     []Topic
	seed       maphash.Seed
	byKey      bool
	extractors []extractor
	counts     map[ID]Count
}

// NewTally returns an empty Tally, or an error if the expectation is invalid.
func NewTally(e Expectation) (*Tally, error) {
	t := &Tally{seed: maphash.MakeSeed(), byKey: e.Topics()[Input].ID == Key, topics: e.Topics(), counts: map[ID]Count{}}
	for _, topic := range e.Topics() {
		extract, _ := topic.ID.compile() // Check returns the error
		t.extractors = append(t.extractors, extract)
	}
	return t, e.Check()
}

// NewTallyBy returns a Tally that takes each record's ID from a function, which returns nil for a record without one.
func NewTallyBy(e Expectation, identify func(topic int, r *record.Record) []byte) *Tally {
	t := &Tally{seed: maphash.MakeSeed(), topics: e.Topics(), counts: map[ID]Count{}}
	for topic := range t.topics {
		t.extractors = append(t.extractors, func(r *record.Record) ([]byte, error) { return present(identify(topic, r)) })
	}
	return t
}

// IDOf returns the ID with a text.
func (t *Tally) IDOf(text []byte) ID { return ID(maphash.Bytes(t.seed, text)) }

// Identify returns the ID of a record of the topic with an index in Expectation.Topics, and the ID's text.
//
// If the record lacks its ID, the error says why. Such a record is identified by its value, or a tombstone by its
// key, because a service copies a malformed record to its dead-letter topic. That does not apply to a match by key.
func (t *Tally) Identify(topic int, r *record.Record) (id ID, text []byte, lack error) {
	text, lack = t.extractors[topic](r)
	if t.Decoder != nil && (lack == errBinary || lack == errNotJSON) { // a header can name the schema of unframed data
		text, lack = t.extractors[topic](t.Decoder.Apply(t.topics[topic].Name, r))
	}

	switch {
	case lack == nil:
		return t.IDOf(text), text, nil
	case t.byKey:
		return 0, nil, lack
	}
	return t.contentID(r), content(r), lack
}

func (t *Tally) contentID(r *record.Record) ID { return ^ID(maphash.Bytes(t.seed, content(r))) }

func content(r *record.Record) []byte {
	if len(r.Value) == 0 {
		return r.Key
	}
	return r.Value
}

// Add counts a committed record.
func (t *Tally) Add(topic int, partition int32, r *record.Record) {
	id, _, lack := t.Identify(topic, r)
	if topic != Input && t.counts[id].Input == 0 && t.counts[t.contentID(r)].ByContent {
		id = t.contentID(r) // the copy of a malformed record has gained an ID
	}
	c, known := t.counts[id]
	full := t.IDs > IDsMax || (topic != Input && len(t.counts) > IDsMax)
	if id == 0 || (full && !known) {
		return
	}
	t.sum(c, -1)
	if topic == Input {
		content := uint32(maphash.Comparable(t.seed, [2]uint64{maphash.Bytes(t.seed, r.Key), maphash.Bytes(t.seed, r.Value)}))
		if c.Input == 0 {
			c.Partition = partition
			c.Offset = r.Offset
			c.ByContent = lack != nil
			c.content = content
		}
		c.Varied = c.Varied || content != c.content
		if lack == nil {
			t.Identified++
		}
		c.Input++
	} else {
		c.Output++
		c.Diverted = c.Diverted || topic != FirstOutput
	}
	t.sum(c, 1)
	t.counts[id] = c
}

func (t *Tally) sum(c Count, sign int64) {
	if c.Input > 0 {
		t.IDs += sign
	}
	if c.Missing() {
		t.Missing += sign
	}
	if c.Repeated() {
		t.Repeated += sign
	}

	if c.Varied {
		t.lackingVaried += sign * c.lacking()
	} else if c.Input > 0 && c.Output > 0 {
		t.lackingCopies += sign * c.lacking()
		t.keptCopies += sign * int64(min(c.Input, c.Output)-1)
	}
}

// deduplicates reports whether the application seems to drop the copies of an input record on purpose. It then drops
// most of them, while a fault loses only a few.
func (t *Tally) deduplicates() bool { return t.lackingCopies >= t.keptCopies }

// Short reports whether the outputs have an ID, but lack some of the input records that share it.
func (t *Tally) Short(c Count) bool { return c.lacking() > 0 && (c.Varied || !t.deduplicates()) }

// Shortfall counts the records that the outputs lack of the IDs that are Short.
func (t *Tally) Shortfall() int64 {
	if t.deduplicates() {
		return t.lackingVaried
	}
	return t.lackingVaried + t.lackingCopies
}

// Count returns what is known about an ID.
func (t *Tally) Count(id ID) Count { return t.counts[id] }

// Overtaken reports whether each missing ID has a later record in its input partition that is not missing.
func (t *Tally) Overtaken() bool {
	last := map[int32]Count{}
	for _, c := range t.counts {
		if c.Input > 0 && c.Offset >= last[c.Partition].Offset {
			last[c.Partition] = c
		}
	}
	for _, c := range last {
		if c.Missing() {
			return false
		}
	}
	return true
}
