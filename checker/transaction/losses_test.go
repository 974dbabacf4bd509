package transaction

import (
	"testing"

	"seedlog/checker"
)

func TestALossExcusesOnlyTheTransactionsInItsWindow(t *testing.T) {
	// Six transactions of one id begin at events 10, 20, ... 60, with epochs 0 to 5. All are
	// acknowledged. The lost records were committed from event 25 on, and lost at 35.
	loss := checker.Losses{{Offset: 100, First: 25, At: 35, Last: 35}}
	for name, c := range map[string]struct {
		data, state, other checker.Losses
		excused            [6]bool
	}{
		"no loss":           {},
		"another partition": {other: loss},
		"its partition":     {data: loss, excused: [6]bool{1: true, 2: true}},
		"its coordinator":   {state: loss, excused: [6]bool{1: true, 2: true, 3: true}},
	} {
		for aborted, excused := range c.excused {
			r, now := &run{data: Log{Name: "data"}}, int64(0)
			r.Clock = func() int64 { return now }
			r.LogLosses = func(log string) checker.Losses {
				return map[string]checker.Losses{"data": c.data, "other": c.other}[log]
			}
			r.CoordinatorLosses = func(string) (state, offsets checker.Losses) { return c.state, nil }
			for i := range c.excused {
				now += 10
				x := r.Begin("a")
				x.Epoch = int16(i)
				r.write(x)
				r.Wrote(x)
				if i == aborted {
					r.end(x, 0, Committed)
				} else {
					r.end(x, 1, Committed)
				}
			}
			if v := r.Check([]Log{r.data}, nil); v.OK() != excused {
				t.Errorf("%s: transaction %d is aborted after its commit: violations %v", name, aborted, v.Violations)
			}
		}
	}
}

func TestATruncatedCompactedLogExcusesOnlyAMissingOffsetOfItsGroup(t *testing.T) {
	for _, c := range []struct {
		truncated string
		found     int64
		ok        bool
	}{{"a", -1, true}, {"b", -1, false}, {"a", 3, false}, {"b", 5, true}} {
		r := &run{data: Log{Name: "data"}}
		x := r.Begin("a")
		x.Consumes = true
		x.From = -1
		x.To = 5
		r.write(x)
		r.end(x, 1, Committed)
		r.Offsets, r.OffsetsCut = map[string]int64{"a": c.found}, func(group string) bool { return group == c.truncated }
		if v := r.Check([]Log{r.data}, nil); v.OK() != c.ok {
			t.Errorf("%+v: violations %v", c, v.Violations)
		}
	}
}

func TestPollsAreJudgedBelowALossAndAfterIt(t *testing.T) {
	for name, c := range map[string]struct {
		invoke int64
		read   []int // the records that the poll returned: record 0 survives the loss, 1 is lost, and 2 reuses 1's offset
		ok     bool
	}{
		"before":                  {25, []int{0, 1}, true},
		"before, without a kept":  {25, []int{1}, false},
		"after":                   {50, []int{0, 2}, true},
		"after, with a lost one":  {50, []int{0, 1}, false},
		"after, without a stored": {50, []int{0}, false},
	} {
		r, now := &run{data: Log{Name: "data"}}, int64(0)
		r.Clock = func() int64 { return now }
		r.LogLosses = func(string) checker.Losses { return checker.Losses{{Offset: 2, First: 22, At: 30, Last: 30}} }
		var records []Record
		for _, now = range []int64{10, 20, 40} {
			if now == 40 {
				r.data.Batches = r.data.Batches[:2]
			}
			x := r.Begin("a")
			records = append(records, r.write(x))
			r.Wrote(x)
			r.end(x, 1, Committed)
		}
		p := Poll{Log: "data", Next: 4, LastStable: 4, HighWatermark: 4, Invoke: c.invoke}
		for _, i := range c.read {
			p.Records = append(p.Records, records[i])
		}
		r.Polled(p)
		if v := r.Check([]Log{r.data}, nil); v.OK() != c.ok {
			t.Errorf("%s: violations %v", name, v.Violations)
		}
	}
}

func TestEndedTransactionsAreJudgedBeforeALoss(t *testing.T) {
	const abort, commit, none = 0, 1, 2
	for name, c := range map[string]struct {
		marker     byte
		violations int
		excused    int64
	}{
		"committed":                {commit, 0, 0},
		"aborted after its commit": {abort, 1, 0},
		"without its marker yet":   {none, 0, 1},
	} {
		r, now := &run{data: Log{Name: "data"}}, int64(10)
		r.Clock = func() int64 { return now }
		x := r.Begin("a")
		r.write(x)
		r.Wrote(x)
		x.Outcome = Committed
		if c.marker != none {
			r.end(x, c.marker, Committed)
		}
		found := r.CheckBeforeLoss([]Log{r.data}, nil)
		r.LogLosses = func(string) checker.Losses { return checker.Losses{{First: 10, At: 20, Last: 20}} }
		v := r.Check([]Log{{Name: "data"}}, nil)
		if excused := v.Counts().Checks["transactions"].Excused; len(found) != c.violations || !v.OK() || excused != c.excused {
			t.Errorf("%s: found %v before the loss and %v after it, with %d excused", name, found, v.Violations, excused)
		}
	}
}

func TestATableIsJudgedByTheMarkersThatALossHasLeft(t *testing.T) {
	for _, marker := range []byte{0, 1} {
		for read := range 2 {
			r, now := &run{data: Log{Name: "table"}}, int64(10)
			r.Clock = func() int64 { return now }
			r.LogLosses = func(string) checker.Losses { return checker.Losses{{Offset: 4, First: 5, At: 20, Last: 20}} }
			var records []Record
			for _, m := range []byte{1, marker} {
				x := r.Begin("a")
				records = append(records, r.write(x))
				r.Wrote(x)
				r.end(x, m, InDoubt)
			}
			r.Tables, r.TableLogs = map[string][]Record{"table": {records[read]}}, []Log{r.data}
			if v := r.Check(nil, nil); v.OK() != (read == int(marker)) {
				t.Errorf("the second marker is %d, and record %d is read: violations %v", marker, read, v.Violations)
			}
		}
	}
}
