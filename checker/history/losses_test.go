package history

import "testing"

// loseLast returns a history in which a power loss at event 8 removed the second record. The argument is a
// copy of the log's last records, taken just before the loss.
func loseLast(before *Witness) *History {
	h := validHistory()
	h.Logs[0], h.Cuts = Log{End: 1, Records: []Seen{{0, 0xa}}}, []Cut{{At: 8, Offset: 1, Before: before}}
	return h
}

func TestLostRecordsAreJudgedByTheLogBeforeTheLoss(t *testing.T) {
	witness := func(at Stamp, records ...Seen) *Witness { return &Witness{at, Log{Start: 1, End: 2, Records: records}} }
	for name, c := range map[string]struct {
		before              *Witness
		violations, excused int
	}{
		"the log is not known":          {nil, 0, 2},
		"it had the record":             {witness(7, Seen{1, 0xb}), 0, 0},
		"it lacked the record":          {witness(7), 2, 0},
		"it had another record":         {witness(7, Seen{1, 0xc}), 2, 0},
		"it was read before the poll":   {witness(5), 1, 1},
		"it was read before both ended": {witness(3), 0, 2},
	} {
		v := loseLast(c.before).Check()
		if excused := v.Counts().Exemptions["lost-records"]; len(v.Violations) != c.violations || excused != int64(c.excused) {
			t.Errorf("%s: %d operations are excused, and the violations are %v", name, excused, v.Violations)
		}
	}
}

func TestALeaderOnlyAckIsExcusedOnlyByAnotherLeader(t *testing.T) {
	for ok, epochs := range map[bool][]EpochStart{false: {{0, 0}}, true: {{0, 0}, {1, 1}}} {
		h := validHistory()
		h.Replicated, h.Epochs[0] = []bool{true}, epochs
		h.Sends[1].Acks, h.Sends[1].Alone = 1, true
		h.Logs[0].Records[1].Digest, h.Polls[0].Records[1].Digest = 0xc, 0xc
		if v := h.Check(); v.OK() != ok {
			t.Errorf("with the epochs %v, the violations are %v", epochs, v.Violations)
		}
		h.Sends[1].Reelected = true
		if v := h.Check(); !v.OK() {
			t.Errorf("with the epochs %v and a later one that may have acknowledged, the violations are %v", epochs, v.Violations)
		}
	}
}
