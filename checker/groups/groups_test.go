package groups

import "testing"

func TestMembership(t *testing.T) {
	for name, c := range map[string]struct {
		history Membership
		want    string
	}{
		"handover":        {Membership{Leases: []*Lease{{"t-0", "a", 1, 5}, {"t-0", "b", 6, 9}, {"t-1", "b", 1, 9}}}, ""},
		"two owners":      {Membership{Leases: []*Lease{{"t-0", "a", 1, 7}, {"t-0", "b", 6, 9}}}, "I25"},
		"never confirmed": {Membership{Leases: []*Lease{{"t-0", "a", 7, 0}, {"t-0", "b", 6, 9}}}, ""},
		"released early":  {Membership{Assignments: []AssignmentRead{{"a", []string{"t-0"}, []string{"t-1"}}}}, "I25"},
		"epoch kept":      {Membership{Epochs: []EpochRead{{"a", 3, 3}}}, ""},
		"epoch lost":      {Membership{Epochs: []EpochRead{{"a", 3, 2}}}, "I26"},
	} {
		got := ""
		for _, v := range c.history.Check().Violations {
			got += v.Invariant
		}
		if got != c.want {
			t.Errorf("%s: violations %q, want %q", name, got, c.want)
		}
	}
}

func TestOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		ops []Op
		ok  bool
	}{
		"lost":                       {[]Op{{Commit, 1}, {Read, -1}}, false},
		"back after deletion":        {[]Op{{Commit, 1}, {Delete, 0}, {Read, 1}}, false},
		"expired before the join":    {[]Op{{CommitExpiring, 1}, {Subscribe, 0}, {Read, -1}}, true},
		"expired in use":             {[]Op{{CommitExpiring, 1}, {Subscribe, 0}, {Read, 1}, {Read, -1}}, false},
		"expired in a transaction":   {[]Op{{CommitExpiring, 1}, {Stage, 2}, {CommitTxn, 0}, {Read, -1}}, false},
		"visible before the marker":  {[]Op{{Stage, 2}, {Read, 2}}, false},
		"visible after an abort":     {[]Op{{Stage, 2}, {AbortTxn, 0}, {Read, 2}}, false},
		"later plain commit wins":    {[]Op{{Stage, 2}, {Commit, 3}, {CommitTxn, 0}, {Read, 3}}, true},
		"marker overwrites a commit": {[]Op{{Stage, 2}, {Commit, 3}, {CommitTxn, 0}, {Read, 2}}, false},
		"stable read while pending":  {[]Op{{Stage, 2}, {ReadStable, -1}, {CommitTxn, 0}}, false},
	} {
		if v := (&Offsets{Ops: c.ops}).Check(); v.OK() != c.ok {
			t.Errorf("%s: violations %v", name, v.Violations)
		}
	}
}
