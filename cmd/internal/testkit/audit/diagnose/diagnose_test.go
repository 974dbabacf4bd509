package diagnose

import (
	"fmt"
	"strings"
	"testing"
)

func history(text string) (h History) {
	events := map[string]Event{
		"fetch": {Kind: Fetched}, "commit": {Kind: Committed}, "accept": {Kind: Acknowledged}, "reject": {Kind: Rejected}, "assign": {Kind: Reassigned},
		"reset": {Kind: ResetToEnd}, "seek": {Kind: SoughtToEnd}, "write": {Kind: Written}, "lose": {Kind: SendLost}, "overtake": {Kind: Overtaken},
		"refuse": {Kind: SendFailed, Permanent: true}, "time-out": {Kind: SendFailed}, "abort": {Kind: Aborted}, "uncommitted": {Kind: Uncommitted},
		"kill": {Kind: Killed}, "fail": {Kind: Failed}, "stop": {Kind: Stopped}, "pause": {Kind: Paused}, "exit": {Kind: Exited},
		"txn-write": {Kind: Written, Transactional: true}, "txn-commit": {Kind: Committed, Transactional: true},
		"txn-commit-at": {Kind: CommittedAt, Transactional: true}, "unfenced-commit": {Kind: Committed, Transactional: true, Unfenced: true},
	}
	for name := range strings.FieldsSeq(text) {
		h.Events = append(h.Events, events[name])
	}
	return h
}

func expectDiagnoses(t *testing.T, examine func(History) Diagnosis, cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		if got := fmt.Sprintf("%+v", examine(history(text))); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %q", text, got, want)
		}
	}
}

func TestTheCauseOfAMissingRecord(t *testing.T) {
	expectDiagnoses(t, History.Missing, map[string]string{
		"":                              "has not reached",
		"commit":                        "never fetched",
		"stop fetch commit kill stop":   `History:fetched by client "", offset 0 committed, program killed, output never`,
		"kill reset kill reset":         `History:never fetched, program killed, client "" skipped to offset 0, output never`,
		"fetch kill seek commit":        "Remedy:resume from the committed offset",
		"fetch commit refuse fail":      "Remedy:commit an offset only after",
		"fetch refuse commit kill":      "Remedy:check the result",
		"fetch time-out commit kill":    "Remedy:commit an offset only after",
		"fetch lose commit kill":        "acks=all",
		"fetch commit assign overtake":  "rebalance",
		"fetch commit overtake assign":  Unknown,
		"fetch commit overtake kill":    Unknown,
		"fetch commit exit":             Unknown,
		"fetch uncommitted kill abort":  Unknown,
		"fetch abort txn-commit kill":   "seek back",
		"fetch uncommitted commit kill": "outside the transaction",
		"fetch accept kill":             "share.acknowledgement.mode",
		"fetch reject":                  "dead-letter",
	})
}

func TestTheCauseOfARepeatedRecord(t *testing.T) {
	expectDiagnoses(t, History.Repeated, map[string]string{
		"fetch txn-write kill fetch txn-write txn-commit":                           "did not include the offset",
		"fetch write write commit":                                                  Unknown,
		"fetch txn-write txn-commit fetch txn-write":                                "went back",
		"fetch txn-write pause fetch txn-commit-at txn-write unfenced-commit fetch": "group metadata",
	})
}

func TestTheCauseOfALateRecord(t *testing.T) {
	expectDiagnoses(t, History.Late, map[string]string{"fetch time-out overtake write": "enable.idempotence", "fetch refuse overtake write": "hold back"})
}
