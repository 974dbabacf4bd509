package checker

// Tally counts the work of the checks in one run. It is a plain value, and the zero value is empty.
type Tally struct {
	operations, excused [numChecks]int64
	exemptions          [numExemptions]int64
}

// Count notes n operations that a check applies to, whether or not an exemption then excuses them.
func (t *Tally) Count(c Check, n int) { t.operations[c] += int64(n) }

// Excuse notes that an exemption kept a check from judging one counted operation. It returns true,
// so that it can end a condition:
//
//	if !stored && !(lost(offset) && v.Excuse(checker.Sends, checker.LostRange)) {
func (t *Tally) Excuse(c Check, e Exemption) bool {
	t.excused[c]++
	t.exemptions[e]++
	return true
}

// Add adds another tally.
func (t *Tally) Add(o *Tally) {
	for c := range t.operations {
		t.operations[c] += o.operations[c]
		t.excused[c] += o.excused[c]
	}
	for e := range t.exemptions {
		t.exemptions[e] += o.exemptions[e]
	}
}

// Counts returns what is not zero, by name.
func (t *Tally) Counts() Counts {
	n := Counts{Checks: map[string]Share{}, Exemptions: map[string]int64{}}
	for c := range numChecks {
		if all, excused := t.operations[c], t.excused[c]; all+excused > 0 {
			n.Checks[c.String()] = Share{Judged: max(0, all-excused), Excused: excused}
		}
	}
	for e := range numExemptions {
		if used := t.exemptions[e]; used > 0 {
			n.Exemptions[e.String()] = used
		}
	}
	return n
}

// Counts is the sum of tallies in the form that campaigns store.
type Counts struct {
	Checks     map[string]Share `json:"checks"`
	Exemptions map[string]int64 `json:"exemptions"`
}

// Share divides the operations that a check applies to.
type Share struct {
	Judged  int64 `json:"judged"`
	Excused int64 `json:"excused"`
}

// Percent is the share that was judged, rounded down to two decimals.
func (s Share) Percent() float64 { return float64(s.Judged*10_000/max(1, s.Judged+s.Excused)) / 100 }

// Add adds other counts.
func (n *Counts) Add(o Counts) {
	if n.Checks == nil || n.Exemptions == nil {
		n.Checks, n.Exemptions = map[string]Share{}, map[string]int64{}
	}
	for name, s := range o.Checks { //order: into a map
		n.Checks[name] = Share{n.Checks[name].Judged + s.Judged, n.Checks[name].Excused + s.Excused}
	}
	for name, used := range o.Exemptions { //order: into a map
		n.Exemptions[name] += used
	}
}

// Idle lists the checks for such runs that judged nothing.
func (n *Counts) Idle(runs Runs) (idle []Check) {
	for c := range numChecks {
		if c.Runs()&runs != 0 && n.Checks[c.String()].Judged == 0 {
			idle = append(idle, c)
		}
	}
	return idle
}
