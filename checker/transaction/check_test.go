package transaction

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
)

// run builds a history and its logs. Transaction run.a belongs to producer 0, and run.b to producer 1.
type run struct {
	History
	data, state Log
	a, b        *Txn
}

func (l *Log) append(producer int64, attributes int16, key, value []byte) int64 {
	body := (&kmsg.Record{Key: key, Value: value}).AppendTo(nil)[1:]
	raw := append(binary.AppendVarint(make([]byte, 61), int64(len(body))), body...)
	offset := int64(len(l.Batches))
	l.Batches = append(l.Batches, logfile.Batch{Base: offset, Last: offset, ProducerID: producer, Attributes: attributes, Count: 1, Raw: raw})
	return offset
}

func (r *run) write(x *Txn) Record {
	w := r.Write(x, r.data.Name, "k")
	w.Offset = r.data.append(int64(x.number%2), 0x10, []byte(w.Key), []byte(w.Value))
	return w.Record
}

// end writes the marker of transaction x: 0 for an abort, 1 for a commit. The last argument is the outcome as
// the client knows it.
func (r *run) end(x *Txn, marker byte, known Outcome) {
	x.Outcome = known
	r.data.append(int64(x.number%2), 0x30, []byte{0, 0, 0, marker}, make([]byte, 6))
}

func (r *run) poll(records ...Record) {
	end := int64(len(r.data.Batches))
	r.Polled(Poll{Log: r.data.Name, Next: end, LastStable: end, HighWatermark: end, Records: records})
}

func (r *run) store(state kmsg.TransactionState, epoch int16) {
	key, value := kmsg.TxnMetadataKey{TransactionalID: "a"}, kmsg.TxnMetadataValue{State: state, ProducerEpoch: epoch}
	r.state.append(-1, 0, key.AppendTo(nil), value.AppendTo(nil))
}

func TestAnomaliesAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		want string
		// This function runs the rest of the test case, after transaction r.a has written its first record.
		then func(r *run, first Record)
	}{
		"interleaved transactions": {"", func(r *run, first Record) {
			r.write(r.b)
			r.end(r.a, 1, InDoubt)
			r.end(r.b, 0, InDoubt)
			r.poll(first)
		}},
		"aborted read":    {"G1a", func(r *run, first Record) { r.end(r.a, 0, Aborted); r.poll(first) }},
		"read while open": {"I20", func(r *run, first Record) { r.poll(first); r.end(r.a, 1, Committed) }},
		"record skipped":  {"I20", func(r *run, _ Record) { r.end(r.a, 1, Committed); r.poll() }},
		"commit lost":     {"I19", func(r *run, _ Record) { r.end(r.a, 0, Committed) }},
		"abort committed": {"I19", func(r *run, _ Record) { r.end(r.a, 1, Aborted) }},
		"shared marker":   {"I19", func(r *run, _ Record) { r.write(r.Begin("a")); r.end(r.a, 0, Aborted) }},
		"no marker":       {"I21", func(*run, Record) {}},
		"torn": {"torn-transaction", func(r *run, _ Record) {
			r.end(r.a, 0, Aborted)
			r.write(r.a)
			r.end(r.a, 1, Committed)
		}},
		"circular reads": {"G1c", func(r *run, first Record) {
			r.a.Reads, r.b.Reads = []Record{r.write(r.b)}, []Record{first}
			r.end(r.a, 1, Committed)
			r.end(r.b, 1, Committed)
		}},
		"offset of an aborted transaction": {"I28", func(r *run, _ Record) {
			r.a.Consumes = true
			r.a.From = -1
			r.a.To = 5
			r.Offsets = map[string]int64{"a": 5}
			r.end(r.a, 0, Aborted)
		}},
		"key lost in compaction": {"I23", func(r *run, _ Record) {
			r.Write(r.a, "table", "k").Offset, r.Tables = 0, map[string][]Record{"table": nil}
			r.end(r.a, 1, Committed)
		}},
		"memory differs from the log": {"I22", func(r *run, _ Record) {
			r.end(r.a, 0, Aborted)
			r.States = map[string]State{"a": {Name: "Empty"}}
		}},
	} {
		r := &run{data: Log{Name: "data"}}
		r.a, r.b = r.Begin("a"), r.Begin("b")
		r.store(kmsg.TransactionStateOngoing, 0)
		c.then(r, r.write(r.a))
		v, first := r.Check([]Log{r.data}, []Log{r.state}), ""
		if !v.OK() {
			first = v.Violations[0].Invariant
		}
		if first != c.want {
			t.Errorf("%s: found %v, want %q", name, v.Violations, c.want)
		}
	}
}

// The transaction log has the id "a" as Empty in the epochs 0 and 1, and then its tombstone.
func TestOnlyAnExpiryExcusesAMissingState(t *testing.T) {
	last := State{Name: "Empty", Epoch: 1}
	for _, c := range []struct {
		name, id       string
		described      State
		compactedBelow int
		idsStay, ok    bool
	}{
		{name: "expired", id: "a", described: last, ok: true},
		{name: "expired too early", id: "a", described: last, idsStay: true},
		{name: "expired in another state", id: "a", described: State{Name: "Empty"}},
		{name: "state is compacted", id: "a", described: last, compactedBelow: 2, ok: true},
		{name: "transaction was open", id: "a", described: State{Name: "Ongoing"}, compactedBelow: 2},
		{name: "tombstone may be compacted", id: "b", described: last, compactedBelow: 2, ok: true},
		{name: "never stored", id: "b", described: last},
	} {
		r := new(run)
		r.store(kmsg.TransactionStateEmpty, 0)
		r.store(kmsg.TransactionStateEmpty, 1)
		r.state.append(-1, 0, (&kmsg.TxnMetadataKey{TransactionalID: "a"}).AppendTo(nil), nil)
		r.state.Batches = r.state.Batches[c.compactedBelow:]
		r.States = map[string]State{c.id: c.described}
		r.IDsStay = c.idsStay

		v := r.Check(nil, []Log{r.state})
		if excused := v.Counts().Exemptions["compacted-batch"] == 1; v.OK() != c.ok || excused != (c.ok && c.compactedBelow > 0) {
			t.Errorf("%s: excused %v, %v", c.name, excused, v.Violations)
		}
	}
}
