package destroy

import (
	"errors"
	"testing"
)

func TestEachReasonCoversOnlyWhatItsEvidenceShows(t *testing.T) {
	const from, to = 10, 20
	for _, c := range []struct{ allows, refuses Reason }{
		{Uncommitted{10}, Uncommitted{11}},
		{TornTail{10}, TornTail{11}},
		{Election{HighWatermark: 10}, Election{HighWatermark: 11}},
		{Election{}, Election{Unclean: true}},
		{Retention{true, 20}, Retention{true, 19}},
		{Retention{true, 30}, Retention{false, 30}},
		{Compaction{true, 20}, Compaction{true, 19}},
		{Compaction{true, 30}, Compaction{false, 30}},
		{Deletion{20}, Deletion{19}},
		{RecordedStart{20}, RecordedStart{19}},
		{Replaced{20}, Replaced{19}},
		{UnfinishedCopy{true}, UnfinishedCopy{}},
		{TopicDeleted{true}, TopicDeleted{}},
		{Moved{1, []int32{2, 3}}, Moved{1, []int32{2, 1}}},
		{Moved{1, []int32{2}}, Moved{1, nil}},
		{Operator{true}, Operator{}},
		{Operator{true}, nil},
	} {
		if err := Check(from, to, c.allows); err != nil {
			t.Error(err)
		}
		if err := Check(from, to, c.refuses); !errors.Is(err, ErrRefused) {
			t.Errorf("%#v: %v, want a refusal", c.refuses, err)
		}
		if err := Check(to, to, c.refuses); err != nil {
			t.Errorf("no records: %v", err)
		}
	}
}
