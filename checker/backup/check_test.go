package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"seedlog/checker/contract"
)

var position = Position{"g", "in-0"}

// example returns a history and a complete restore. A transaction turns the record "a" into "b" and "c", and a key
// is written and deleted. The operations are one second apart.
func example() (*History, *Restore) {
	send := func(partition, txn string, r contract.Record) contract.Op {
		return contract.Op{Kind: contract.Send, Partition: partition, Txn: txn, Record: r}
	}
	a := contract.Record{ID: "a"}
	h := &History{Interval: time.Second, Keep: time.Hour, Topics: map[string]*Topic{}, Inputs: map[string]Input{"b": {position, a}}, Ops: []contract.Op{
		send("in-0", "", a),
		send("out-0", "t", contract.Record{ID: "b"}),
		send("out-1", "t", contract.Record{ID: "c"}),
		{Kind: contract.Commit, Group: "g", Partition: "in-0", Offset: 1, Txn: "t"},
		{Kind: contract.CommitTxn, Txn: "t"},
		send("table-0", "", contract.Record{ID: "value", Key: "k"}),
		send("table-0", "", contract.Record{ID: "tombstone", Key: "k", Offset: 1, Tombstone: true}),
	}}
	r := &Restore{Read: Period{time.Minute, time.Minute}, Contents: Contents{map[string]Log{}, map[Position]int64{position: 1}}}
	for i := range h.Ops {
		op := &h.Ops[i]
		op.Call = time.Duration(i) * time.Second
		op.Return = time.Duration(i+1) * time.Second
		op.OK = true
		if op.Kind == contract.Send {
			r.Logs[op.Partition] = Log{Range{0, op.Record.Offset + 1}, append(r.Logs[op.Partition].Records, op.Record)}
		}
	}
	return h, r
}

func TestCheck(t *testing.T) {
	calm := func(_ *History, r *Restore) { r.Calm = Period{0, time.Minute} }
	noOffset := func(_ *History, r *Restore) { clear(r.Offsets) }
	deleteTopic := func(h *History, _ *Restore) {
		h.Topics["in"] = &Topic{DeleteCall: 20 * time.Second, DeleteReturn: 21 * time.Second}
	}
	undelete := func(_ *History, r *Restore) { r.Deleted = true }
	retain := func(d time.Duration) func(*History, *Restore) {
		return func(h *History, _ *Restore) { h.Topics["in"] = &Topic{Retention: d} }
	}
	deleteRecord := func(h *History, _ *Restore) {
		h.Ops = append(h.Ops, contract.Op{Kind: contract.Delete, Partition: "in-0", Offset: 1, Call: 20 * time.Second, Return: 21 * time.Second, OK: true})
	}
	purge := func(h *History, r *Restore) {
		h.Topics["in"] = &Topic{Purged: true}
		deleteRecord(h, r)
		r.Logs["in-0"], r.Complete = Log{Range: Range{1, 1}}, 2*time.Second
		clear(r.Offsets)
	}
	name := func(_ *History, r *Restore) { r.Gone = map[Position][]Range{position: {{0, 1}}} }
	lose := func(_ *History, r *Restore) { r.Unreadable = map[string][]Range{"in-0": {{0, 1}}} }
	expire := func(h *History, _ *Restore) { h.Keep = time.Second }
	unplace := func(op int) func(*History, *Restore) {
		return func(h *History, _ *Restore) {
			h.Ops[op].Record.Offset = -1
			h.Ops[op].Call++ // after the previous operation has returned
		}
	}
	listGap := func(gap Range) func(*History, *Restore) {
		return func(_ *History, r *Restore) { r.Gaps = map[string][]Range{"in-0": {gap}} }
	}
	type edits = []func(*History, *Restore)
	for _, c := range []struct {
		name, without string
		edits         edits
		want          string
	}{
		{"complete", "", edits{calm}, ""},
		{"recent transaction is absent", "b c", edits{noOffset}, ""},
		{"old transaction is absent", "b c", edits{noOffset, calm}, "was committed at"},
		{"part of a transaction", "c", nil, "is missing, but"},
		{"transaction without its offset", "", edits{noOffset}, "is restored without commit"},
		{"offset without its transaction", "b c", nil, "skips offset 0"},
		{"output without its input", "a", nil, "without its input"},
		{"aborted transaction", "", edits{func(h *History, _ *Restore) { h.Ops[4].Kind = contract.AbortTxn }}, "never committed"},
		{"moved record", "", edits{func(_ *History, r *Restore) { r.Logs["in-0"].Records[0].Offset++ }}, "did not have at that offset"},
		{"expired tombstone", "value tombstone", edits{calm}, ""},
		{"deleted key returns", "tombstone", edits{calm}, "was committed at"},
		{"value without an offset is replaced", "value", edits{calm, unplace(5)}, ""},
		{"tombstone without an offset is lost", "tombstone", edits{calm, unplace(6)}, "was committed at"},
		{"record without an offset is lost", "c", edits{unplace(2)}, "is missing, but"},
		{"record without an offset is deleted", "a", edits{unplace(0), deleteRecord}, ""},
		{"deletion leaves a listed gap", "a", edits{deleteRecord, undelete, listGap(Range{0, 1})}, ""},
		{"deletion leaves another gap", "a", edits{deleteRecord, undelete, listGap(Range{1, 2})}, "does not list it"},
		{"listed loss", "c", edits{func(_ *History, r *Restore) { r.Unreadable = map[string][]Range{"out-1": {{0, 1}}} }}, ""},
		{"deleted topic returns", "", edits{calm, deleteTopic}, "topic was deleted"},
		{"recently deleted topic returns", "", edits{deleteTopic}, ""},
		{"deleted record returns", "", edits{calm, deleteRecord}, "records below 1 were deleted"},
		{"recently deleted record returns", "", edits{deleteRecord}, ""},
		{"record has expired", "a", edits{calm, retain(time.Minute)}, ""},
		{"record is about to expire", "a", edits{calm, retain(time.Minute + 1)}, "was committed at"},
		{"deleted topic is not recovered", "a", edits{calm, deleteTopic, undelete}, "was committed at"},
		{"deleted topic has expired", "a", edits{calm, deleteTopic, undelete, expire}, ""},
		{"expired input is listed as lost", "b c", edits{purge, name, lose, expire}, ""},
		{"expired input is only named", "b c", edits{purge, name, expire}, "skips offset 0"},
	} {
		h, r := example()
		for name, log := range r.Logs {
			log.Records = slices.DeleteFunc(log.Records, func(r contract.Record) bool { return slices.Contains(strings.Fields(c.without), r.ID) })
			r.Logs[name] = log
		}
		for _, edit := range c.edits {
			edit(h, r)
		}
		got := ""
		for _, v := range Check(h, r).Violations {
			got += v.Text + "\n"
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got the violations %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCheckKept(t *testing.T) {
	h, r := example()
	r.Complete = time.Minute
	if v := CheckKept(h, r, []Contents{{}, r.Contents}); !v.OK() {
		t.Errorf("one version has all records, but got %v", v.Violations)
	}
	if v := CheckKept(h, r, []Contents{{}}); v.OK() {
		t.Error("no version has any record, but got no violation")
	}
}

func TestAListedLossCountsOnlyIfItExcusesARecord(t *testing.T) {
	for _, c := range []struct {
		name              string
		restored, expired bool
		want              int64
	}{{"lost", false, false, 1}, {"restored", true, false, 0}, {"expired anyway", false, true, 0}} {
		h, r := example()
		r.Complete = time.Minute
		r.Unreadable = map[string][]Range{"in-0": {{0, 1}}}
		if !c.restored {
			r.Logs["in-0"] = Log{Range: Range{0, 1}}
		}
		if c.expired {
			h.Topics["in"] = &Topic{Retention: time.Second}
		}

		v := Check(h, r)
		if got := v.Counts().Exemptions["damaged-backup"]; !v.OK() || got != c.want {
			t.Errorf("%s: %d uses, want %d; %v", c.name, got, c.want, v.Violations)
		}
	}
}

func TestARestoreMayHaveWhatRetentionHadRemovedFromTheReplicaOfTheBase(t *testing.T) {
	for retention, ok := range map[time.Duration]bool{0: false, time.Second: true} {
		h, r := example()
		h.Ops = h.Ops[:1]
		h.Topics["in"] = &Topic{Retention: retention}
		h.Base = Base{Contents: Contents{Logs: map[string]Log{"in-0": {Range: Range{0, 1}}}}, Since: 10 * time.Second}
		r.Contents = Contents{Logs: map[string]Log{"in-0": r.Logs["in-0"]}}
		if v := Check(h, r); v.OK() != ok {
			t.Errorf("with a retention of %v: %v", retention, v.Violations)
		}
	}
}

// The record "a" was deleted before the base was restored, and the base has an unused offset in its place.
func TestOnlyARestoreOfDeletedRecordsMayFillAnUnusedOffsetOfTheBase(t *testing.T) {
	for _, c := range []struct{ deleted, requested, ok bool }{{true, true, true}, {true, false, false}, {false, true, false}} {
		h, r := example()
		h.Ops = h.Ops[:1]
		if c.deleted {
			h.Ops = append(h.Ops, contract.Op{Kind: contract.Delete, Partition: "in-0", Offset: 1, Call: 2 * time.Second, Return: 3 * time.Second, OK: true})
		}
		h.Base = Base{Contents: Contents{Logs: map[string]Log{"in-0": {Range: Range{0, 1}}}}, Since: 10 * time.Second}
		r.Contents = Contents{Logs: map[string]Log{"in-0": r.Logs["in-0"]}}
		r.Deleted = c.requested
		if v := Check(h, r); v.OK() != c.ok {
			t.Errorf("%+v: %v", c, v.Violations)
		}
	}
}
