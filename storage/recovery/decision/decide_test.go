package decision

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/storage/epoch"
)

// crashed returns the evidence of a replicated log with the offsets [0, 30) in three segments, after a crash at the
// recovery point 25.
func crashed() Evidence {
	return Evidence{
		Stored: Stored{Listed: true, RecoveryPoint: 25, HighWatermark: 28}, HasPeers: true,
		Segments:  []Segment{{Base: 0, Bytes: 100}, {Base: 10, Bytes: 100}, {Base: 20, Bytes: 100}},
		Snapshots: []int64{10, 20}, Summaries: map[int64]Summary{0: {0, 10, 100, 0}, 10: {10, 20, 100, 0}},
		Epochs: epochsFrom(0), EpochsFile: true, Traces: Traces{Summaries: true},
	}
}

func epochsFrom(start int64) *epoch.Cache {
	c := new(epoch.Cache)
	c.Assign(0, start)
	return c
}

type change func(e *Evidence)

func all(changes ...change) change {
	return func(e *Evidence) {
		for _, c := range changes {
			c(e)
		}
	}
}

func unchanged(*Evidence) {}
func clean(e *Evidence) {
	e.Clean = true
	e.RecoveryPoint = 30
	e.HighWatermark = 30
}
func sole(e *Evidence)    { e.HasPeers, e.Sole.Is = false, true }
func compact(e *Evidence) { e.Compact, e.Cleaned = true, 20 }
func tiered(e *Evidence)  { e.Tiered, e.Eviction.Holds = true, true }
func noHead(e *Evidence)  { e.Segments = e.Segments[1:] }
func noLogs(e *Evidence)  { e.Segments = nil }
func emptied(e *Evidence) {
	e.Segments = e.Segments[2:]
	e.Summaries = nil
	e.Snapshots = nil
	e.RecoveryPoint = 0
	e.HighWatermark = 0
	e.Segments[0].Bytes = 0
}
func noPoint(e *Evidence) {
	e.Listed = false
	e.RecoveryPoint = 0
	e.HighWatermark = 0
	e.Tail.Offset = 27
}
func noFirstRecord(e *Evidence) {
	e.Segments[0].Base = 1
	e.Summaries = nil
}
func noStarts(e *Evidence) { e.StartsLost = true }

func isNew(e *Evidence) { e.Stored, e.Traces.NewLog = Stored{}, true }

// describe lists the decisions for a log whose batches end at the given offset.
func describe(p Plan, end int64) string {
	words := []string{fmt.Sprintf("start=%d point=%d", p.Start, p.Point)}
	for _, flag := range []struct {
		set  bool
		word string
	}{{p.Dropped > 0, fmt.Sprint("dropped=", p.Dropped)}, {p.Clean, "clean"}, {p.Inferred, "inferred"}, {p.Resumes, "resumes"}} {
		if flag.set {
			words = append(words, flag.word)
		}
	}
	damage := p.Damage
	if damage == nil {
		damage = p.CheckEnd(end)
	}
	if damage != nil {
		words = append(words, fmt.Sprintf("damaged=[%d,%d)", damage.From, damage.To))
	} else if end < p.Reached {
		words = append(words, "lost-tail")
	}
	return strings.Join(words, " ")
}

func TestDecide(t *testing.T) {
	point := func(e *Evidence) { e.SegmentPoint = SegmentPoint{Base: 20, End: 29, Matches: true} }
	for _, c := range []struct {
		name   string
		change change
		end    int64
		want   string
	}{
		{"a crash", unchanged, 30, "start=0 point=25"},
		{"a power loss above the recovery point", sole, 25, "start=0 point=25"},
		{"a crash, and durable batches are gone", unchanged, 22, "start=0 point=25 damaged=[22,25)"},
		{"a clean stop", clean, 30, "start=0 point=30 clean"},
		{"a new log", func(e *Evidence) { *e = Evidence{Epochs: new(epoch.Cache), Sole: Sole{Is: true}} }, 0, "start=0 point=0"},
		{"a log that was never written", func(e *Evidence) {
			*e = Evidence{Stored: Stored{Listed: true}, Epochs: new(epoch.Cache), Segments: []Segment{{Blank: true}}}
		}, 0, "start=0 point=0 clean"},

		{"an interrupted deletion", func(e *Evidence) { e.LogStart = 15 }, 30, "start=15 point=25 dropped=1"},
		{"an interrupted eviction", all(tiered, func(e *Evidence) { e.Eviction.Below = 20 }), 30, "start=0 point=25 dropped=2"},
		{"another topic's log start", all(clean, func(e *Evidence) { e.LogStart = 15 }), 30, "start=0 point=30 clean"},
		{"a log start in the first segment", all(clean, func(e *Evidence) { e.LogStart = 5 }), 30, "start=5 point=30 clean"},

		{"no recovery point", noPoint, 27, "start=0 point=27 inferred"},
		{"no recovery point, and a torn write", all(noPoint, func(e *Evidence) { e.Tail.Invalid = true }), 27, "start=0 point=27 inferred"},
		{"no recovery point, and a corrupt batch",
			all(noPoint, func(e *Evidence) { e.Tail = Tail{Offset: 27, Invalid: true, WholeBatch: true} }), 27, "start=0 point=28 inferred damaged=[27,28)"},
		{"no recovery point, and a later snapshot",
			all(noPoint, func(e *Evidence) { e.Tail.Invalid, e.Snapshots = true, []int64{30} }), 27, "start=0 point=30 inferred damaged=[27,30)"},
		{"no recovery point yet", isNew, 3, "start=0 point=0"},

		{"a segment point", point, 30, "start=0 point=28 resumes"},
		{"a segment point of another epoch", all(point, func(e *Evidence) { e.SegmentPoint.Epoch = 1 }), 26, "start=0 point=25"},
		{"a segment point beyond a sole replica's end",
			all(sole, point, func(e *Evidence) { e.SegmentPoint.Matches = false }), 26, "start=0 point=25 damaged=[26,29)"},

		{"a removed first segment", noHead, 30, "start=0 point=25 damaged=[0,10)"},
		{"the same with emptied leader epochs and no summaries",
			all(noHead, func(e *Evidence) { e.Epochs, e.EpochsLost = new(epoch.Cache), true }, func(e *Evidence) { e.Summaries = nil }),
			30, "start=0 point=25 damaged=[0,10)"},
		{"a removed segment before an empty one", all(emptied, func(e *Evidence) { e.Snapshots = []int64{20} }), 20, "start=0 point=0 damaged=[0,20)"},
		{"an interrupted truncation of the whole log", emptied, 20, "start=0 point=0"},
		{"a deleted first segment", all(noHead, func(e *Evidence) { e.LogStart, e.Epochs = 10, epochsFrom(9) }), 30, "start=10 point=25"},
		{"a removed first segment of one record", noFirstRecord, 30, "start=0 point=25 damaged=[0,1)"},
		{"the same in a sole replica", all(noFirstRecord, sole), 30, "start=0 point=25 damaged=[0,1)"},
		{"the same in a new log", all(noFirstRecord, isNew), 30, "start=0 point=0 damaged=[0,1)"},
		{"a deleted first segment of one record", all(noFirstRecord, func(e *Evidence) { e.LogStart = 1 }), 30, "start=1 point=25"},
		{"the same in a folder from another directory", all(noFirstRecord, noPoint), 27, "start=0 point=27 inferred"},
		{"the same in a sole replica's new folder", all(noFirstRecord, isNew, sole), 30, "start=0 point=0"},
		{"the same without stored log starts", all(noFirstRecord, noStarts), 30, "start=0 point=25"},
		{"an evicted first segment", all(noHead, tiered, func(e *Evidence) { e.Eviction.Below = 10 }), 30, "start=0 point=25"},
		{
			"a removed segment after the evicted ones",
			all(noHead, noHead, tiered, func(e *Evidence) {
				e.Eviction.Below = 10
				e.Summaries = nil
				e.RecoveryPoint = 0
			}),
			30,
			"start=0 point=0 damaged=[10,20)",
		},
		{"a removed first segment of the metadata log", all(noHead, func(e *Evidence) { e.Snapshotted = true }), 30, "start=0 point=25"},

		{"a lost tail with peers", clean, 20, "start=0 point=30 clean lost-tail"},
		{"a sole replica's lost tail", all(clean, sole), 20, "start=0 point=30 clean damaged=[20,30)"},
		{"no segments with peers", noLogs, 0, "start=0 point=25 lost-tail"},
		{"a sole replica without segments", all(sole, noLogs), 0, "start=0 point=25 damaged=[0,28)"},
		{"the same before the first checkpoint", all(sole, noLogs, isNew), 0, "start=0 point=0 damaged=[0,20)"},
		{"the same with only its epochs", all(sole, tiered, noLogs, isNew, func(e *Evidence) { e.Snapshots = nil }), 0, "start=0 point=0 damaged=[0,1)"},
		{"a crash while DeleteRecords empties the log",
			all(sole, noLogs, func(e *Evidence) { e.RecoveryPoint, e.Sole.DeletedBelow = 0, 40 }), 0, "start=0 point=0 lost-tail"},
		{"a crash while the log restarts from the store", all(sole, noLogs, tiered, func(e *Evidence) { e.RecoveryPoint = 0 }), 0, "start=0 point=0"},
	} {
		e := crashed()
		c.change(&e)
		if got := describe(Decide(e), c.end); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// The second segment has lost its summary, or is gone. The gap is from offset 10 or 15 to offset 20.
func TestWhichGapsAreDamage(t *testing.T) {
	removed := func(e *Evidence) { e.Segments = []Segment{e.Segments[0], e.Segments[2]} }
	traces := func(x Traces) change { return func(e *Evidence) { e.Traces, e.Summaries = x, nil } }
	for _, c := range []struct {
		name   string
		change change
		gap    Gap
		want   string
	}{
		{"the log was never compacted", all(sole, traces(Traces{})), Gap{After: 1, End: 15}, "[15]"},
		{"it was compacted under an earlier policy", all(sole, traces(Traces{})), Gap{After: 1, End: 15, Compacted: true}, "[]"},
		{"Kafka's folder", all(compact, traces(Traces{})), Gap{After: 1, End: 15}, "[]"},
		{"an index points into the gap", all(compact, traces(Traces{})), Gap{After: 1, End: 15, Indexed: true}, "[15]"},
		{"the summaries are lost", all(compact, traces(Traces{Claimed: true})), Gap{After: 1, End: 15}, "[15]"},
		{"the claim is lost too", all(compact, traces(Traces{Others: true})), Gap{After: 1, End: 15}, "[15]"},
		{"the same on a sole replica", all(compact, sole, traces(Traces{Claimed: true})), Gap{After: 1, End: 15}, "[]"},
		{"Kafka may have run since", all(compact, traces(Traces{Summaries: true})), Gap{After: 1, End: 15}, "[]"},
		{"no other software has run", all(compact, traces(Traces{Summaries: true, Claimed: true})), Gap{After: 1, End: 15}, "[15]"},
		{"the summaries list a segment", all(compact, sole, removed, func(e *Evidence) { e.Traces.Claimed = true }), Gap{End: 10}, "[10]"},
		{"Kafka's cleaner may have removed it", all(compact, removed), Gap{End: 10}, "[]"},
		{"no cleaner has reached it", all(compact, sole, removed, func(e *Evidence) { e.Cleaned = 10 }), Gap{End: 10}, "[10]"},
		{"indexes are left", all(compact, sole, removed, traces(Traces{}), func(e *Evidence) { e.Orphans = []int64{10} }), Gap{End: 10}, "[10]"},
	} {
		e := crashed()
		c.change(&e)
		p := Decide(e)
		if bases, _ := p.MissingIn(c.gap); fmt.Sprint(bases) != c.want || p.Adjoins(c.gap.After, c.gap.End) {
			t.Errorf("%s: segments %v are missing, want %s", c.name, bases, c.want)
		}
	}
}

func TestWhichJumpsCompactionExplains(t *testing.T) {
	for _, c := range []struct {
		name   string
		change change
		next   int64
		want   bool
	}{
		{"the next batch confirms it", unchanged, 37, true},
		{"the batch fits between its neighbors", func(e *Evidence) { e.Traces.GapMarker = true }, 29, false},
		{"the last batch", unchanged, -1, false},
		{"the last batch of a marked log", func(e *Evidence) { e.Traces.GapMarker = true }, -1, true},
		{"the last batch of Kafka's compacted log", all(compact, func(e *Evidence) { e.Traces = Traces{} }), -1, true},
	} {
		e := crashed()
		c.change(&e)
		if p := Decide(e); p.Accepts(Jump{Expected: 28, Base: 36, End: 37, Next: c.next}) != c.want {
			t.Errorf("%s: want %v", c.name, c.want)
		}
	}
}
