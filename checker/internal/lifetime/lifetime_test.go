package lifetime

import "testing"

// Each case asks about offset 4, which was sent at time 5 and has that timestamp. The read lasts from time 20 to 30.
func TestWhetherARecordExists(t *testing.T) {
	const must, may, mustNot = "must", "may", "must not"
	type step func(*Log, *Record)
	deletion := func(below, call, acknowledged int64) step {
		return func(l *Log, _ *Record) { l.Delete(below, Request{call, acknowledged}) }
	}
	topicDeletion := func(call, acknowledged int64) step {
		return func(l *Log, _ *Record) { l.Topic.Delete(Request{call, acknowledged}) }
	}
	decision := func(below int64) step { return func(l *Log, _ *Record) { l.Decide(below) } }
	limit := func(age, bytes int64) step { return func(l *Log, _ *Record) { l.Topic.Limit(Retention{age, bytes}) } }
	write := func(r Record) step { return func(l *Log, _ *Record) { l.Write(&r) } }
	unplaced := func(_ *Log, r *Record) { r.Unplaced = true }
	young := write(Record{Offset: 3, Timestamp: 29})

	for _, c := range []struct {
		name, want string
		steps      []step
	}{
		{"nothing happens", must, nil},
		{"deleted before the read", mustNot, []step{deletion(5, 10, 19)}},
		{"deleted during the read", may, []step{deletion(5, 10, 20)}},
		{"deleted after the read", must, []step{deletion(5, 31, 32)}},
		{"deletion times out", may, []step{deletion(5, 10, Never)}},
		{"deletion ends at it", must, []step{deletion(4, 10, 19)}},
		{"deletion may reach its unknown offset", may, []step{unplaced, deletion(5, 10, 19)}},
		{"sent after a deletion", must, []step{unplaced, deletion(5, 1, 2)}},
		{"deletion in another partition", must, []step{func(l *Log, _ *Record) { l.Topic.Partition("t-1").Decide(5) }}},
		{"deletion is decided", may, []step{decision(5), decision(2)}},
		{"decision ends at it", must, []step{decision(4)}},
		{"topic is deleted", mustNot, []step{topicDeletion(10, 19)}},
		{"topic is being deleted", may, []step{topicDeletion(30, 31)}},
		{"topic is deleted later", must, []step{topicDeletion(31, 32)}},
		{"expired", may, []step{limit(25, Unlimited)}},
		{"about to expire", must, []step{limit(26, Unlimited)}},
		{"longest retention", must, []step{limit(Never, Unlimited)}},
		{"retention is raised", may, []step{limit(25, Unlimited), limit(Unlimited, Unlimited)}},
		{"expired behind a younger record", must, []step{young, limit(25, Unlimited)}},
		{"expired behind a deleted record", may, []step{young, limit(25, Unlimited), deletion(4, 10, 19)}},
		{"beyond the size limit", may, []step{limit(Unlimited, 100)}},
		{"within the size limit", must, []step{limit(Unlimited, 101)}},
		{"tombstone", may, []step{func(_ *Log, r *Record) { r.Tombstone = true }}},
		{"replaced", may, []step{write(Record{Key: "k", Offset: 5})}},
		{"replaced after the read", must, []step{write(Record{Key: "k", Offset: 5, Request: Request{31, 32}})}},
		{"successor is aborted", must, []step{write(Record{Key: "k", Offset: 5, Uncommitted: true})}},
		{"key has an older record", must, []step{write(Record{Key: "k", Offset: 3})}},
		{"key has a record above its lowest offset", may, []step{unplaced, write(Record{Key: "k", Offset: 5, Request: Request{1, Never}})}},
		{"key has a record below its lowest offset", must, []step{unplaced, write(Record{Key: "k", Offset: 3, Request: Request{1, Never}})}},
		{"older send may arrive late", may, []step{write(Record{Key: "k", Unplaced: true, Request: Request{1, Never}})}},
		{"older send was acknowledged", must, []step{write(Record{Key: "k", Unplaced: true, Request: Request{1, 2}})}},
	} {
		log := new(Topic).Partition("t-0")
		r := &Record{Request: Request{5, 6}, Offset: 4, Timestamp: 5, BytesAfter: 100, Key: "k"}
		log.Write(r)
		for _, step := range c.steps {
			step(log, r)
		}

		got := may
		switch view := log.During(20, 30); {
		case view.MustExist(r):
			got = must
		case view.TopicDeleted, !r.Unplaced && r.Offset < view.DeletedBelow:
			got = mustNot
		}
		if got != c.want {
			t.Errorf("%s: the record %s exist, want %q", c.name, got, c.want)
		}
	}
}
