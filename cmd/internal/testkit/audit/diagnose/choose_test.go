package diagnose

import "testing"

func TestOnlyAFailedSendWinsOverAMoreFrequentUnknownCause(t *testing.T) {
	unknown := Diagnosis{Cause: Unknown + ": no output"}
	failed := Diagnosis{Cause: ignoredFailure}
	other := Diagnosis{Cause: NotReached}
	for _, c := range []struct {
		all   []Diagnosis
		want  Diagnosis
		votes int
	}{
		{[]Diagnosis{unknown, unknown, failed}, failed, 1},
		{[]Diagnosis{other, unknown, unknown}, unknown, 2},
		{[]Diagnosis{failed, other, other}, other, 2},
	} {
		if got, votes := Choose(c.all); got != c.want || votes != c.votes {
			t.Errorf("Choose(%v) = %v, %d; want %v, %d", c.all, got, votes, c.want, c.votes)
		}
	}
}
