package history

import (
	"slices"
	"testing"
)

// validHistory returns a minimal valid history: two sends, one poll, and a log with both records.
func validHistory() *History {
	return &History{
		Partitions: []Partition{{Topic: "t"}},
		Deleted:    []bool{false},
		Logs:       []Log{{Start: 0, End: 2, Records: []Seen{{0, 0xa}, {1, 0xb}}}},
		Sends: []Send{
			{Digest: 0xa, Invoke: 1, Return: 2, Outcome: OK, Offset: 0, Acks: -1},
			{Digest: 0xb, Invoke: 3, Return: 4, Outcome: OK, Offset: 1, Acks: -1},
		},
		Polls:       []Poll{{Client: 9, Invoke: 5, Return: 6, From: 0, HighWatermark: 2, Records: []Seen{{0, 0xa}, {1, 0xb}}}},
		Epochs:      make([][]EpochStart, 1),
		Final:       true,
		FinalClient: 9,
	}
}

// writtenAgain deletes the value at offset 0 and stores it again at offset 2, where epoch 1 begins.
func writtenAgain(h *History) {
	h.Replicated, h.Epochs[0] = []bool{true}, []EpochStart{{0, 0}, {1, 2}}
	h.Logs[0] = Log{Start: 1, End: 3, Records: []Seen{{1, 0xb}, {2, 0xa}}}
	h.Removals = []Removal{{Before: 1}}
	h.Polls = append(h.Polls, Poll{Client: 9, Invoke: 7, Return: 8, From: 2, HighWatermark: 3, Records: []Seen{{2, 0xa}}})
}

// Each case changes a valid history, and names the rule that it then violates, if any.
func TestEachAnomalyIsNamed(t *testing.T) {
	for _, c := range []struct {
		want  string // "" for none
		spoil func(h *History)
	}{
		{"", func(h *History) {}},
		{"I4", func(h *History) {
			h.Logs[0].Records = h.Logs[0].Records[:1]
			h.Polls[0].Records = h.Polls[0].Records[:1]
		}},
		{"", func(h *History) {
			h.Logs[0].Records = h.Logs[0].Records[:1]
			h.Cuts = []Cut{{At: 7, Offset: 1}}
		}},
		{"I4", func(h *History) {
			h.Logs[0].Records = h.Logs[0].Records[:1]
			h.Cuts = []Cut{{At: 7, Offset: 1}}
			h.Sends[1].Synced = true
		}},
		{"I4", func(h *History) {
			// A power loss before the send does not excuse losing the value.
			h.Logs[0].Records = h.Logs[0].Records[:1]
			h.Polls[0].Records = h.Polls[0].Records[:1]
			h.Cuts = []Cut{{At: 2, Offset: 1}}
		}},
		{"I5", func(h *History) {
			h.Logs[0].Records = h.Logs[0].Records[:1]
			h.Cuts = []Cut{{At: 7, Offset: 1}}
			h.Polls[0].Synced = true
		}},
		{"", func(h *History) {
			// Only the leader acknowledged the record, and the next leader lacks it.
			h.Replicated, h.Epochs = []bool{true}, make([][]EpochStart, 1)
			h.Sends[1].Acks, h.Sends[1].Alone = 1, true
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Polls[0].Records, h.Polls[0].HighWatermark = h.Polls[0].Records[:1], 1
		}},
		{"I5", func(h *History) {
			// Only the leader acknowledged the record, but consumers could read it.
			h.Replicated, h.Epochs = []bool{true}, make([][]EpochStart, 1)
			h.Sends[1].Acks, h.Sends[1].Alone = 1, true
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
		}},
		{"I4", func(h *History) {
			// All replicas acknowledged the record.
			h.Replicated, h.Epochs = []bool{true}, make([][]EpochStart, 1)
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Polls[0].Records, h.Polls[0].HighWatermark = h.Polls[0].Records[:1], 1
		}},
		{"", func(h *History) {
			// An unclean election in epoch 1 lost the record, while the old leader still served it.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}}
		}},
		{"I5", func(h *History) {
			// The uncleanly elected leader served the record, so the election does not excuse its loss.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}}
			h.Polls[0].LeaderEpoch = 1
		}},
		{"", func(h *History) {
			// A follower responded, which may not have known of the election.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}}
			h.Polls[0].LeaderEpoch, h.Polls[0].Follower = 1, true
		}},
		{"I4", func(h *History) {
			// The uncleanly elected leader acknowledged the record.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}}
			h.Sends[1].LeaderEpoch = 1
		}},
		{"I4", func(h *History) {
			// A power loss removed the record. The earlier unclean election is irrelevant.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}, {At: 7, Offset: 1, Epoch: 2}}
			h.Sends[1].LeaderEpoch, h.Sends[1].Synced = 1, true
		}},
		{"I6", func(h *History) {
			// Both leaders were elected after the loss.
			h.Replicated, h.Epochs = []bool{true}, [][]EpochStart{{{0, 0}, {1, 1}, {2, 1}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 1}}
			h.Polls[0].LeaderEpoch = 1
			h.Polls = append(h.Polls, Poll{Client: 8, Invoke: 7, Return: 8, HighWatermark: 1, LeaderEpoch: 2})
		}},
		{"", func(h *History) {
			h.Replicated, h.Epochs = []bool{true}, [][]EpochStart{{{0, 0}, {1, 1}, {2, 1}}}
			h.Cuts = []Cut{{At: 1, Offset: 1, Unclean: true, Epoch: 2}}
			h.Polls[0].LeaderEpoch = 1
			h.Polls = append(h.Polls, Poll{Client: 8, Invoke: 7, Return: 8, HighWatermark: 1, LeaderEpoch: 2})
		}},
		{"", func(h *History) {
			// A follower that did not know of the loss yet returned its old records.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 4, Offset: 1}}
			h.Polls[0].Bygone = true
		}},
		{"I5", func(h *History) {
			// A broker that has led since the loss must not return the lost records.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xa}}}
			h.Cuts = []Cut{{At: 4, Offset: 1}}
		}},
		{"I5", func(h *History) {
			// Records below the loss must not change.
			h.Logs[0] = Log{End: 1, Records: []Seen{{0, 0xc}}}
			h.Cuts = []Cut{{At: 4, Offset: 1}}
			h.Polls[0].Bygone = true
		}},
		{"I6", func(h *History) {
			h.Replicated, h.Epochs = []bool{true}, [][]EpochStart{{{0, 0}, {1, 1}}}
			h.Polls = append(h.Polls, Poll{Client: 8, Invoke: 7, Return: 8, HighWatermark: 1, LeaderEpoch: 1})
		}},
		{"", func(h *History) {
			// The new leader's high watermark has not reached the start of its epoch yet.
			h.Replicated, h.Epochs = []bool{true}, [][]EpochStart{{{0, 0}, {1, 2}}}
			h.Polls = append(h.Polls, Poll{Client: 8, Invoke: 7, Return: 8, HighWatermark: 1, LeaderEpoch: 1})
		}},
		{"", func(h *History) {
			// A follower may lag behind.
			h.Polls = append(h.Polls, Poll{Client: 8, Invoke: 7, Return: 8, HighWatermark: 1, Follower: true})
		}},
		{"duplicate", func(h *History) {
			h.Logs[0] = Log{End: 3, Records: []Seen{{0, 0xa}, {1, 0xb}, {2, 0xb}}}
			h.Polls[0].Records = append(h.Polls[0].Records, Seen{2, 0xb})
		}},
		{"duplicate", func(h *History) {
			// Producer expiry does not excuse a duplicate of a record that was sent only once.
			h.ProducersExpire = true
			h.Logs[0] = Log{End: 3, Records: []Seen{{0, 0xa}, {1, 0xb}, {2, 0xb}}}
			h.Polls[0].Records = append(h.Polls[0].Records, Seen{2, 0xb})
		}},
		{"", func(h *History) {
			// A retry arrived after its producer had expired, so it was stored again and acknowledged.
			h.ProducersExpire = true
			h.Logs[0] = Log{End: 3, Records: []Seen{{0, 0xa}, {1, 0xb}, {2, 0xb}}}
			h.Polls[0].Records = append(h.Polls[0].Records, Seen{2, 0xb})
			h.Sends[1].Idempotent, h.Sends[1].Offset = true, 2
		}},
		{"I4", func(h *History) {
			h.ProducersExpire = true
			h.Logs[0] = Log{End: 4, Records: []Seen{{0, 0xa}, {1, 0xb}, {2, 0xb}, {3, 0xc}}}
			h.Sends[1].Idempotent, h.Sends[1].Offset = true, 3
		}},
		{"I17", func(h *History) {
			h.Sends[1] = Send{Digest: 0xb, Invoke: 3, Return: 4, Offset: -1, Idempotent: true, Disowned: true, Restarted: true, Deposed: true}
		}},
		{"I17", func(h *History) {
			// A later loss does not excuse a rejection by a broker that lacked the batch.
			h.Sends = append(h.Sends, Send{Digest: 0xc, Invoke: 3, Return: 4, Offset: -1, Idempotent: true, Disowned: true, Restarted: true, Held: Hasnt})
			h.Cuts = []Cut{{At: 5, Offset: 2}}
		}},
		{"I17", func(h *History) {
			// A broker that has the batch and has not restarted must recognize a retry.
			h.Sends[1] = Send{Digest: 0xb, Invoke: 3, Return: 4, Offset: -1, Idempotent: true, Disowned: true, Held: Has}
		}},
		{"", func(h *History) {
			h.Sends = append(h.Sends, Send{Digest: 0xc, Invoke: 3, Return: 4, Offset: -1, Idempotent: true, Disowned: true, Bereft: true})
		}},
		{"", func(h *History) {
			// The producer expired, and its first batch was stored again. Its third batch is then rightly rejected as out
			// of order.
			writtenAgain(h)
			h.Sends[0].Offset, h.Sends[0].Return = 2, 7
			h.ProducersExpire, h.Expired = true, func(_ int, after, _ int64) bool { return after < 2 }
			h.Sends = append(h.Sends, Send{Digest: 0xc, Invoke: 5, Return: 8, Offset: -1, Idempotent: true, Disowned: true})
		}},
		{"G1a", func(h *History) { h.Sends[0].Outcome = Failed }},
		{"inconsistent-offsets", func(h *History) { h.Sends[0].Offset = 1 }},
		{"nonmonotonic-send", func(h *History) {
			h.Sends[0].Invoke, h.Sends[0].Return, h.Sends[1].Invoke, h.Sends[1].Return = 3, 4, 1, 2
		}},
		{"", func(h *History) { h.Sends[1].Invoke = 2 }},
		{"int-poll-skip", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 6, From: 0, HighWatermark: 2, Records: []Seen{{1, 0xb}}})
		}},
		{"int-nonmonotonic-poll", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 6, From: 1, HighWatermark: 2, Records: []Seen{{0, 0xa}}})
		}},
		{"poll-skip", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 6, From: 0, HighWatermark: 2},
				Poll{Client: 1, Invoke: 7, Return: 8, From: 1, HighWatermark: 2, Records: []Seen{{1, 0xb}}})
		}},
		{"I5", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 6, From: 1, HighWatermark: 2, Records: []Seen{{1, 0xc}}})
		}},
		{"I6", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 7, Return: 8, From: 1, HighWatermark: 1})
		}},
		{"I14", func(h *History) {
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 7, Return: 8, From: 1, HighWatermark: 2, LogStart: 3})
		}},
		{"", func(h *History) {
			// The poll was sent before the power loss, and returned after a later poll.
			h.Cuts = []Cut{{At: 7, Offset: 1}}
			h.Logs[0].Records[1].Digest, h.Polls[0].Records[1].Digest = 0xd, 0xd
			h.Sends = append(h.Sends, Send{Digest: 0xd, Invoke: 8, Return: 9, Outcome: OK, Offset: 1, Acks: -1})
			h.Polls[0].Invoke, h.Polls[0].Return = 10, 11
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 12, From: 1, HighWatermark: 2, Records: []Seen{{1, 0xb}}})
		}},
		{"inconsistent-offsets", func(h *History) {
			// There is no power loss between the two polls.
			h.Cuts = []Cut{{At: 4, Offset: 1}}
			h.Polls = append(h.Polls, Poll{Client: 1, Invoke: 5, Return: 12, From: 1, HighWatermark: 2, Records: []Seen{{1, 0xc}}})
		}},
		{"unseen", func(h *History) { h.Polls[0].Records = h.Polls[0].Records[:1] }},
		{"I4", func(h *History) {
			// The log's first record is gone, although no client asked to delete it.
			h.Logs[0] = Log{Start: 1, End: 2, Records: []Seen{{1, 0xb}}}
		}},
		{"", func(h *History) {
			h.Logs[0] = Log{Start: 1, End: 2, Records: []Seen{{1, 0xb}}}
			h.Removals = []Removal{{Before: 1}}
		}},
		{"I4", writtenAgain}, // deleting a batch does not delete its producer's state
		{"", func(h *History) {
			// A delayed request arrived after its producer had expired.
			writtenAgain(h)
			h.Sends[0].Idempotent, h.ProducersExpire, h.Expired = true, true, func(int, int64, int64) bool { return true }
		}},
		{"I4", func(h *History) {
			// Producers could have expired, but none did between the two appends.
			writtenAgain(h)
			h.Sends[0].Idempotent, h.ProducersExpire, h.Expired = true, true, func(int, int64, int64) bool { return false }
		}},
		{"duplicate", func(h *History) {
			// The deleted value is still in its segment.
			writtenAgain(h)
			h.Sends[0].Idempotent = true
			h.Logs[0].Records = append([]Seen{{0, 0xa}}, h.Logs[0].Records...)
		}},
		{"I24", func(h *History) {
			// Records reappear after their deletion was acknowledged.
			h.Removals = []Removal{{Before: 1, Acked: true}}
		}},
		{"", func(h *History) {
			h.Removals = []Removal{{Before: 1}}
		}},
	} {
		h := validHistory()
		c.spoil(h)
		v := h.Check()
		var got []string
		for _, x := range v.Violations {
			got = append(got, x.Invariant)
		}
		if c.want == "" && len(got) > 0 || c.want != "" && !slices.Contains(got, c.want) {
			t.Errorf("want %q, got %v", c.want, v.Violations)
		}
	}
}
