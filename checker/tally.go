package checker

import "slices"

// Tally counts the operations that each [Check] verified or skipped in one run. It may be copied, and the zero
// value is empty.
type Tally struct {
	operations [numChecks]int64
	// uses must be cloned before each change, because copies of the Tally share its backing array.
	uses []use
}

// use counts the operations that one check skipped because of one [Exemption].
type use struct {
	check     Check
	exemption Exemption
	n         int64
}

// Count notes n operations that a check applies to, including any that it then skips (see [Tally.Excuse]).
func (t *Tally) Count(c Check, n int) { t.operations[c] += int64(n) }

// Excuse records that check c skipped one operation because of exemption e. The operation must also be counted
// with [Tally.Count]. Excuse always returns true, so that it can end a condition:
//
//	if !stored && !(lost(offset) && v.Excuse(checker.Sends, checker.LostRecords)) {
func (t *Tally) Excuse(c Check, e Exemption) bool {
	t.addUse(use{c, e, 1})
	return true
}

func (t *Tally) addUse(u use) {
	t.uses = slices.Clone(t.uses)
	if i := slices.IndexFunc(t.uses, func(o use) bool { return o.check == u.check && o.exemption == u.exemption }); i >= 0 {
		t.uses[i].n += u.n
	} else {
		t.uses = append(t.uses, u)
	}
}

// Add adds another tally.
func (t *Tally) Add(o *Tally) {
	for c := range t.operations {
		t.operations[c] += o.operations[c]
	}
	for _, u := range o.uses {
		t.addUse(u)
	}
}

// Counts returns the non-zero counts, by name.
func (t *Tally) Counts() Counts {
	n := Counts{Checks: map[string]Share{}, Exemptions: map[string]int64{}, Uses: map[string]int64{}}
	var excusedOf [numChecks]int64
	for _, u := range t.uses {
		excusedOf[u.check] += u.n
		n.Exemptions[u.exemption.String()] += u.n
		n.Uses[useName(u.check, u.exemption)] = u.n
	}
	for c := range numChecks {
		if all, excused := t.operations[c], excusedOf[c]; all+excused > 0 {
			n.Checks[c.String()] = Share{Judged: max(0, all-excused), Excused: excused}
		}
	}
	return n
}

// Counts is a sum of [Tally] values, in the JSON form that the campaign command stores.
type Counts struct {
	Checks     map[string]Share `json:"checks"`
	Exemptions map[string]int64 `json:"exemptions"`
	// Uses breaks the counts in Exemptions down by check. Its keys have the form "check/exemption".
	Uses map[string]int64 `json:"uses,omitempty"`
}

func useName(c Check, e Exemption) string { return c.String() + "/" + e.String() }

// Used returns how many operations check c skipped because of exemption e.
func (n *Counts) Used(c Check, e Exemption) int64 { return n.Uses[useName(c, e)] }

// Share counts the operations that a check verified (Judged) and those that an [Exemption] let it skip
// (Excused).
type Share struct {
	Judged  int64 `json:"judged"`
	Excused int64 `json:"excused"`
}

// Percent returns the percentage of operations that were verified, rounded down to two decimals.
func (s Share) Percent() float64 { return float64(s.Judged*10_000/max(1, s.Judged+s.Excused)) / 100 }

// Add adds other counts.
func (n *Counts) Add(o Counts) {
	if n.Checks == nil || n.Exemptions == nil {
		n.Checks = map[string]Share{}
		n.Exemptions = map[string]int64{}
	}
	for name, s := range o.Checks { //order: into a map
		n.Checks[name] = Share{n.Checks[name].Judged + s.Judged, n.Checks[name].Excused + s.Excused}
	}
	for name, used := range o.Exemptions { //order: into a map
		n.Exemptions[name] += used
	}
	if n.Uses == nil {
		n.Uses = map[string]int64{}
	}
	for name, used := range o.Uses { //order: into a map
		n.Uses[name] += used
	}
}

// Idle lists the checks that apply to the given kinds of runs, but have not verified a single operation.
func (n *Counts) Idle(runs Runs) (idle []Check) {
	for c := range numChecks {
		if c.Runs()&runs != 0 && n.Checks[c.String()].Judged == 0 {
			idle = append(idle, c)
		}
	}
	return idle
}
