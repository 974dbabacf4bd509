package cluster

import (
	"slices"
	"testing"

	"seedlog/checker"
)

func TestSnapshotsMustMatchTheReplayedLog(t *testing.T) {
	part := Partition{ID: topicID(9), Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1}
	after := part
	after.ISR = []int32{2}
	after.Leader = 2
	after.LeaderEpoch = 1
	after.Epoch = 1
	stale, fenced := after, brokerRec(1, 5, 1)
	stale.Epoch = 0
	const end = 13
	for _, c := range []struct {
		name    string
		end     int64
		epoch   int32
		records [][]byte
		want    string
	}{
		{"the same in another order", end, 1, [][]byte{featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(after), fenced}, ""},
		{"what was removed is there", end, 1, [][]byte{
			featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(after), fenced, configRec("u", "k", "v")}, "I31"},
		{"a broker is missing", end, 1, [][]byte{featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(after)}, "I31"},
		{"an old epoch of a partition", end, 1, [][]byte{featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(stale), fenced}, "I31"},
		{"an old level", end, 1, [][]byte{featureRec("f", 1), topicRec("t", topicID(9)), partitionRec(after), fenced}, "I31"},
		{"another epoch", end, 2, [][]byte{featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(after), fenced}, "I31"},
		{"within a batch", end - 1, 1, [][]byte{featureRec("f", 2), topicRec("t", topicID(9)), partitionRec(after), fenced}, "I31"},
		{"beyond what is committed", end + 5, 1, [][]byte{featureRec("f", 3)}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var v checker.Verdict
			q := three(&v)
			q.State = NewState(new(checker.Verdict)) // give State a separate Verdict, so that its violations do not end up in v
			log := logs{leaderBatch(0, 1, 1),
				batch(1, 1, -1, featureRec("f", 1), topicRec("t", topicID(9)), partitionRec(part), brokerRec(1, 5, 0)),
				batch(5, 1, -1, rec(23, 0).uvarint(0).b, featureRec("g", 1), rec(25, 0).uvarint(0).b,
					rec(23, 0).uvarint(0).b, changeRec(topicID(9), []int32{2}, nil, nil, nil, nil, 2),
					fenceRec(1, 5, 1), featureRec("f", 2), rec(24, 0).uvarint(0).b)}
			for id := int32(1); id <= 3; id++ {
				q.See(id, 0, log, 0, end)
			}
			q.Snapshot("a snapshot", c.end, c.epoch, logs{batch(0, 1, -1, c.records...)})
			q.Advance()
			wantViolation(t, &v, c.want)
		})
	}
}

func TestImagesDifferInEveryStoredField(t *testing.T) {
	part := partitionRec(Partition{ID: topicID(9), Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	broker := rec(0, 4).i32(1).i8(0).id(topicID(1)).i64(5).uvarint(1).uvarint(1).uvarint(0).i8(0).i8(0).uvarint(0).b
	withTag := func(record []byte, tag uint64, field *writer) []byte {
		return (&writer{b: slices.Clone(record[:len(record)-1])}).uvarint(1).tag(tag, field).b
	}
	sum := func(records ...[]byte) uint64 {
		m := newImage()
		for _, r := range records {
			if err := m.apply(r); err != nil {
				t.Fatal(err)
			}
		}
		return m.sum
	}
	removals := func(w *writer) *writer { return w.i64(0).i32(0).i64(0).uvarint(1).tag(2, new(writer).i64(7)) }
	cordoned := new(writer).uvarint(2).id(topicID(3))
	recovering := rec(3, 2).i32(0).id(topicID(9)).i32s([]int32{1}).i32s([]int32{1}).i32s(nil).i32s(nil).i32(1).i32(1).i32(1).uvarint(1)
	for name, c := range map[string]struct{ first, change, complete, lacking []byte }{
		"removals": {
			part, rec(20, 0).uvarint(1).tag(removalsTag, removals(new(writer).i32(0).id(topicID(9)))).b,
			withTag(part, removalsTag, removals(new(writer))), part,
		},
		"cordoned directories": {broker, rec(17, 3).i32(1).i64(5).uvarint(1).tag(3, cordoned).b, withTag(broker, 1, cordoned), broker},
		"unclean epoch": {
			part, rec(5, 2).i32(0).id(topicID(9)).uvarint(2).tag(1, new(writer).i32(1)).tag(5, new(writer).i8(1)).b,
			(&writer{b: slices.Clone(recovering.b)}).uvarint(2).tag(0, new(writer).i8(1)).tag(uncleanEpochTag, new(writer).i32(1)).b,
			recovering.uvarint(1).tag(0, new(writer).i8(1)).b,
		},
	} {
		log := sum(c.first, c.change)
		if sum(c.complete) != log {
			t.Errorf("a snapshot with the %s differs from the log", name)
		}
		if sum(c.lacking) == log {
			t.Errorf("a snapshot without the %s equals the log", name)
		}
	}
}
