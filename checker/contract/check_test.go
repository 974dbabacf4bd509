package contract

import (
	"slices"
	"testing"
	"time"

	"seedlog/checker"
)

// script builds a history of sequential operations, and names each so that tests can modify it.
type script struct {
	names []string
	ops   []Op
}

func (s *script) op(name string) *Op { return &s.ops[slices.Index(s.names, name)] }

func (s *script) add(name string, op Op) {
	op.OK, op.Call = true, time.Duration(len(s.ops)+1)*time.Second
	op.Return = op.Call + time.Millisecond
	s.names, s.ops = append(s.names, name), append(s.ops, op)
}

// after inserts an operation between the named one and the next.
func (s *script) after(name string, op Op) {
	op.Call = s.op(name).Return + time.Millisecond
	op.Return = op.Call + time.Millisecond
	i := slices.Index(s.names, name) + 1
	s.names, s.ops = slices.Insert(s.names, i, "new"), slices.Insert(s.ops, i, op)
}

func (s *script) remove(name string) {
	i := slices.Index(s.names, name)
	s.names, s.ops = slices.Delete(s.names, i, i+1), slices.Delete(s.ops, i, i+1)
}

func (s *script) send(client, partition, txn string, r Record) {
	s.add(r.ID, Op{Kind: Send, Client: client, Partition: partition, Txn: txn, Record: r})
}

func (s *script) records(ids ...string) (records []Record) {
	for _, id := range ids {
		records = append(records, s.op(id).Record)
	}
	return records
}

// returns makes the named read return the records with the given IDs.
func (s *script) returns(read string, ids ...string) { s.op(read).Records = s.records(ids...) }

// correct returns a history without violations. Its partitions are p (plain), k (compacted), d (with a
// deletion), and x and y (transactional). A record is named after its partition and offset.
func correct() *script {
	s := new(script)
	s.send("producer", "p", "", Record{ID: "p0"})
	s.send("producer", "p", "", Record{ID: "p1", Offset: 1})
	s.add("poll p", Op{Kind: Poll, Partition: "p", To: 2, Records: s.records("p0", "p1")})
	s.add("commit 1", Op{Kind: Commit, Group: "g", Partition: "p", Offset: 1})
	s.add("commit 2", Op{Kind: Commit, Group: "g", Partition: "p", Offset: 2})
	s.add("fetch 2", Op{Kind: Committed, Group: "g", Partition: "p", Offset: 2, Current: true})

	s.send("producer", "k", "", Record{ID: "k0", Key: "replaced"})
	s.send("producer", "k", "", Record{ID: "k1", Offset: 1, Key: "deleted"})
	s.send("producer", "k", "", Record{ID: "k2", Offset: 2, Key: "deleted", Tombstone: true})
	s.send("producer", "d", "", Record{ID: "d0"})
	s.send("producer", "d", "", Record{ID: "d1", Offset: 1})
	s.add("delete", Op{Kind: Delete, Partition: "d", Offset: 1})
	s.add("poll d", Op{Kind: Poll, Partition: "d", To: 2, Records: s.records("d1"), Current: true})

	s.add("init", Op{Kind: InitTxn, Client: "processor", TransactionalID: "id"})
	s.send("processor", "x", "first", Record{ID: "x0"})
	s.send("processor", "y", "first", Record{ID: "y0"})
	s.add("commit 10", Op{Kind: Commit, Group: "g", Partition: "p", Offset: 10, Txn: "first"})
	s.add("end first", Op{Kind: CommitTxn, TransactionalID: "id", Txn: "first"})
	s.send("processor", "x", "aborted", Record{ID: "x2", Offset: 2})
	s.add("commit 11", Op{Kind: Commit, Group: "g", Partition: "p", Offset: 11, Txn: "aborted"})
	s.add("abort", Op{Kind: AbortTxn, Txn: "aborted"})
	s.add("fetch 10", Op{Kind: Committed, Group: "g", Partition: "p", Offset: 10, Current: true})

	s.add("healed", Op{Kind: Healed})
	s.send("producer", "p", "", Record{ID: "p5", Offset: 5})
	s.send("producer", "k", "", Record{ID: "k3", Offset: 3, Key: "replaced"})
	s.send("producer", "d", "", Record{ID: "d2", Offset: 2})
	s.send("processor", "x", "last", Record{ID: "x4", Offset: 4})
	s.send("processor", "y", "last", Record{ID: "y2", Offset: 2})
	s.add("end last", Op{Kind: CommitTxn, TransactionalID: "id", Txn: "last"})
	s.add("commit 20", Op{Kind: Commit, Group: "g", Partition: "p", Offset: 20})
	s.add("fetch 20", Op{Kind: Committed, Group: "g", Partition: "p", Offset: 20, Current: true})
	for _, ids := range [][]string{{"p0", "p1", "p5"}, {"k0", "k1", "k2", "k3"}, {"d1", "d2"}, {"x0", "x4"}, {"y0", "y2"}} {
		partition := ids[0][:1]
		s.add("final "+partition, Op{Kind: FinalRead, Partition: partition, Records: s.records(ids...)})
	}
	return s
}

type changes map[string]func(*script)

// expect runs one subtest for each case. A case is a function that modifies the valid history from correct().
// Check must then report violations of exactly the invariants listed in the last argument.
func expect(t *testing.T, cases changes, want ...string) {
	for name, change := range cases {
		t.Run(name, func(t *testing.T) {
			s := correct()
			change(s)
			v := Check(s.ops)
			var got []string
			for _, x := range v.Violations {
				got = append(got, x.Invariant)
			}
			if !slices.Equal(slices.Compact(got), want) {
				t.Errorf("got %v, want %v", v.Violations, want)
			}
		})
	}
}

func fencing(timeout time.Duration) Op {
	return Op{Kind: Fatal, Client: "processor", TransactionalID: "id", Timeout: timeout}
}

func initOther(id string) Op {
	return Op{Kind: InitTxn, Client: "other", TransactionalID: id, OK: true}
}

func TestLegalHistoriesPass(t *testing.T) {
	failedSend := Op{Kind: Send, Client: "producer", Partition: "p", Record: Record{ID: "late", Offset: 6}}
	expect(t, changes{
		"unchanged":                       func(*script) {},
		"failed send is not stored":       func(s *script) { s.after("p0", failedSend) },
		"failed send is stored late":      func(s *script) { s.after("p0", failedSend); s.returns("final p", "p0", "p1", "p5", "new") },
		"acknowledged without an offset":  func(s *script) { s.op("p1").Record.Offset = -1 },
		"deleted without an offset":       func(s *script) { s.op("d0").Record.Offset = -1 },
		"restarted consumer repeats":      func(s *script) { s.after("poll p", *s.op("poll p")) },
		"oldest record expires":           func(s *script) { s.op("p0").Expires = time.Second; s.returns("final p", "p1", "p5") },
		"new owner continues":             func(s *script) { handOver(s, 10) },
		"old values are compacted":        func(s *script) { s.returns("final k", "k2", "k3") },
		"tombstone is compacted":          func(s *script) { s.returns("final k", "k3") },
		"failed tombstone takes effect":   func(s *script) { s.op("k2").OK = false; s.returns("final k", "k3") },
		"failed deletion takes effect":    func(s *script) { s.op("delete").OK = false },
		"failed deletion has no effect":   func(s *script) { s.op("delete").OK = false; s.returns("final d", "d0", "d1", "d2") },
		"deleted record was prefetched":   func(s *script) { s.op("poll d").Current = false; s.returns("poll d", "d0", "d1") },
		"deleted position resets to end":  func(s *script) { s.returns("poll d") },
		"failed commit has no effect":     func(s *script) { s.op("commit 2").OK = false; s.op("fetch 2").Offset = 1 },
		"failed commit takes effect late": func(s *script) { s.op("commit 1").OK = false; s.op("fetch 2").Offset = 1 },
		"concurrent commits swap":         func(s *script) { s.op("commit 1").Return = s.op("commit 2").Return; s.op("fetch 2").Offset = 1 },
		"replaced coordinator answers":    func(s *script) { s.op("fetch 2").Current = false; s.op("fetch 2").Offset = 1 },
		"application rewinds its offset":  func(s *script) { s.op("commit 20").Offset, s.op("fetch 20").Offset = 0, 0 },
		"read_uncommitted sees an abort": func(s *script) {
			s.after("abort", Op{Kind: Poll, Partition: "x", To: 3, Records: s.records("x0", "x2")})
		},
		"fenced by a successor":            func(s *script) { s.after("end last", initOther("id")); s.after("new", fencing(time.Minute)) },
		"fenced after the timeout":         func(s *script) { s.after("end last", fencing(time.Millisecond)) },
		"transaction in doubt is complete": func(s *script) { s.op("end first").OK = false },
		"transaction in doubt is absent": func(s *script) {
			s.op("end first").OK, s.op("fetch 10").Offset = false, 2
			s.returns("final x", "x4")
			s.returns("final y", "y2")
		},
	})
}

func TestRecordsAreReadOnceAndInOrder(t *testing.T) {
	extra := func(s *script, id string) {
		s.op("final p").Records = append(s.op("final p").Records, Record{ID: id, Offset: 6})
	}
	expect(t, changes{
		"first record lost":              func(s *script) { s.returns("final p", "p1", "p5") },
		"middle record lost":             func(s *script) { s.returns("final p", "p0", "p5") },
		"expires early":                  func(s *script) { s.op("p0").Expires = time.Hour; s.returns("final p", "p1", "p5") },
		"expires before its predecessor": func(s *script) { s.op("p1").Expires = time.Second; s.returns("final p", "p0", "p5") },
		"content changed":                func(s *script) { s.op("p5").Record.Digest = 1 },
		"last record lost":               func(s *script) { s.returns("final p", "p0", "p1") },
		"lost after it was read":         func(s *script) { s.op("p1").OK = false; s.returns("final p", "p0", "p5") },
		"lost without an offset":         func(s *script) { s.op("p5").Record.Offset = -1; s.returns("final p", "p0", "p1") },
		"lost above a deletion":          func(s *script) { s.op("d1").Record.Offset = -1; s.remove("poll d"); s.returns("final d", "d2") },
		"lost on one replica":            func(s *script) { s.after("final p", Op{Kind: FinalRead, Partition: "p"}) },
		"newest value compacted":         func(s *script) { s.returns("final k", "k2") },
		"deletion goes too far":          func(s *script) { s.returns("final d", "d2") },
		"stored twice":                   func(s *script) { extra(s, "p1") },
		"never sent":                     func(s *script) { extra(s, "stranger") },
		"from another partition":         func(s *script) { extra(s, "d1") },
		"key changed":                    func(s *script) { s.op("final k").Records[0].Key = "other" },
		"value became a tombstone":       func(s *script) { s.op("final k").Records[0].Tombstone = true },
		"offset acknowledged twice": func(s *script) {
			s.after("p0", Op{Kind: Send, Partition: "p", OK: true, Record: Record{ID: "overwritten"}})
		},
		"stored out of order": func(s *script) { s.op("p0").Record, s.op("p1").Record = s.op("p1").Record, s.op("p0").Record },
		"poll repeats":        func(s *script) { s.returns("poll p", "p0", "p0", "p1") },
		"poll skips":          func(s *script) { s.returns("poll p", "p1") },
		"reset to the end":    func(s *script) { s.returns("poll p") },
		"reset to the start":  func(s *script) { s.after("poll p", Op{Kind: Poll, Partition: "p", From: 2}) },
	}, checker.ReadOnceInOrder)
}

func TestTransactionsAreAtomic(t *testing.T) {
	showAborted := func(s *script) { s.returns("final x", "x0", "x2", "x4") }
	expect(t, changes{
		"aborted record shows":   showAborted,
		"abandoned record shows": func(s *script) { s.remove("abort"); showAborted(s) },
		"aborted after a commit": func(s *script) {
			s.after("commit 11", Op{Kind: CommitTxn, TransactionalID: "id", Txn: "aborted"})
			showAborted(s)
		},
		"shows before its commit": func(s *script) {
			s.after("x0", Op{Kind: Poll, Partition: "x", To: 1, ReadCommitted: true, Records: s.records("x0")})
		},
		"committed record lost":     func(s *script) { s.returns("final y", "y2") },
		"in doubt, one record only": func(s *script) { s.op("end first").OK = false; s.remove("fetch 10"); s.returns("final x", "x4") },
		"in doubt, the offset only": func(s *script) { s.op("end first").OK = false; s.returns("final x", "x4"); s.returns("final y", "y2") },
	}, checker.AtomicTransactions)
}

func TestCommittedOffsetsStay(t *testing.T) {
	expect(t, changes{
		"rewound":                   func(s *script) { s.op("fetch 2").Offset = 1 },
		"gone":                      func(s *script) { s.op("fetch 2").Offset = -1 },
		"never committed":           func(s *script) { s.op("fetch 2").Offset, s.op("fetch 2").Current = 7, false },
		"not committed yet":         func(s *script) { s.op("fetch 2").Offset = 20 },
		"aborted offset shows":      func(s *script) { s.op("fetch 10").Offset = 11 },
		"transaction's offset lost": func(s *script) { s.op("fetch 10").Offset = 2 },
		"in doubt, the records only": func(s *script) {
			s.op("end first").OK, s.op("fetch 10").Offset = false, 2
			s.after("abort", Op{Kind: Poll, Partition: "x", To: 1, ReadCommitted: true, Records: s.records("x0")})
		},
	}, checker.OffsetsStay)
}

func TestDeletedDataStaysDeleted(t *testing.T) {
	expect(t, changes{
		"in a poll":                    func(s *script) { s.returns("poll d", "d0", "d1") },
		"in the final read":            func(s *script) { s.returns("final d", "d0", "d1", "d2") },
		"value outlives its tombstone": func(s *script) { s.returns("final k", "k1", "k3") },
	}, checker.DeletedStaysDeleted)
}

// handOver makes a new owner of partition p start at an offset, before the transaction "first" commits the offset 10.
func handOver(s *script, offset int64) {
	s.op("commit 10").Generation = 1
	s.after("y0", Op{Kind: Committed, Client: "successor", Group: "g", Partition: "p", Offset: offset, Generation: 2})
	s.op("new").Return = s.op("end first").Return
}

func TestZombiesAreFenced(t *testing.T) {
	expect(t, changes{
		"commit of a former owner is accepted": func(s *script) { handOver(s, 2) },
		"new owner finds no offset":            func(s *script) { handOver(s, -1) },
	}, checker.AtomicTransactions)
}

func TestNoClientDiesWithoutCause(t *testing.T) {
	expect(t, changes{
		"fatal error":                 func(s *script) { s.after("p1", Op{Kind: Fatal, Client: "producer"}) },
		"fenced alone":                func(s *script) { s.after("abort", fencing(time.Minute)) },
		"fenced by its predecessor":   func(s *script) { s.after("p0", initOther("id")); s.after("abort", fencing(time.Minute)) },
		"fenced before its successor": func(s *script) { s.after("abort", fencing(time.Minute)); s.after("new", initOther("id")) },
		"replaced, but not fenced": func(s *script) {
			s.after("abort", initOther("id"))
			s.after("new", Op{Kind: Fatal, Client: "processor"})
		},
	}, checker.ClientsSurvive)
}

func TestEverythingResumes(t *testing.T) {
	expect(t, changes{
		"empty history":         func(s *script) { s.ops = nil },
		"faults never end":      func(s *script) { s.remove("healed") },
		"no send":               func(s *script) { s.op("p5").OK = false },
		"no final read":         func(s *script) { s.remove("final p") },
		"no commit":             func(s *script) { s.op("commit 20").OK = false },
		"no current offset":     func(s *script) { s.op("fetch 20").Current = false },
		"no transaction":        func(s *script) { s.op("end last").OK = false },
		"idle transactional ID": func(s *script) { s.after("healed", initOther("idle")) },
	}, checker.EverythingResumes)
}

func TestOnlyATransactionThatAbortsAfterAFailedSendMayRepeatAnOffset(t *testing.T) {
	// The transaction's first record for x is stored and read, and its second is acknowledged at the same offset.
	repeats := func(first string, failed bool) func(*script) {
		return func(s *script) {
			s.op(first).OK = !failed
			stored := s.op(first).Record
			s.after(first, Op{Kind: Poll, OK: true, Partition: "x", From: stored.Offset, To: stored.Offset + 1, Records: s.records(first)})
			next := Record{ID: "next", Offset: stored.Offset}
			s.after(first, Op{Kind: Send, OK: true, Client: "processor", Partition: "x", Txn: s.op(first).Txn, Record: next})
		}
	}
	expect(t, changes{"aborted after a failure": repeats("x2", true)})
	expect(t, changes{"no failure": repeats("x2", false), "committed": repeats("x4", true)}, checker.ReadOnceInOrder)
}
