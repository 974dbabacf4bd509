package coordinator

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
)

// batch returns a batch with one record. The batch is transactional if producer > 0.
func batch(offset, producer int64, control bool, key, value []byte) *logfile.Batch {
	r := kmsg.Record{Key: key, Value: value}
	body := r.AppendTo(nil)[1:] // drops the record's length prefix, which is recomputed below
	b := &logfile.Batch{Base: offset, Last: offset, Count: 1, ProducerID: producer}
	b.Raw = append(binary.AppendVarint(make([]byte, 61), int64(len(body))), body...)
	if producer > 0 {
		b.Attributes |= 0x10
	}
	if control {
		b.Attributes |= 0x20
	}
	return b
}

func TestTheLaterOffsetRecordWins(t *testing.T) {
	key := (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}).AppendTo(nil)
	offset := func(n int64) []byte { return (&kmsg.OffsetCommitValue{Version: 3, Offset: n}).AppendTo(nil) }
	commit := []byte{0, 0, 0, 1}
	abort := []byte{0, 0, 0, 0}
	epoch := make([]byte, 6)
	var states []Groups
	var s Groups
	for i, step := range []struct {
		b       *logfile.Batch
		want    int64
		pending bool
	}{
		{batch(0, -1, false, key, offset(10)), 10, false},
		{batch(1, 7, false, key, offset(20)), 10, true},
		{batch(2, 7, true, commit, epoch), 20, false},
		{batch(3, 7, false, key, offset(30)), 20, true},
		{batch(4, 7, true, abort, epoch), 20, false},
		{batch(5, 7, false, key, offset(40)), 20, true},
		{batch(6, -1, false, key, offset(50)), 50, true},
		{batch(7, 7, true, commit, epoch), 50, false},
	} {
		next, touched, err := s.Apply(step.b)
		if err != nil || !slices.Equal(touched, []string{"g"}) {
			t.Fatalf("batch %d touches %v: %v", i, touched, err)
		}
		s, states = next, append(states, next)
		if g, p := s["g"], (Partition{"t", 0}); g.Offsets[p].Offset != step.want || g.IsPending(p) != step.pending {
			t.Errorf("after batch %d the offset is %d and pending is %v", i, g.Offsets[p].Offset, g.IsPending(p))
		}
	}
	if first := states[0]["g"]; first.Offsets[Partition{"t", 0}].Offset != 10 || len(first.Pending) > 0 {
		t.Errorf("later batches changed the first state to %+v", first)
	}
}

func classic(generation int32, members ...string) Group {
	v := &kmsg.GroupMetadataValue{Generation: generation, Protocol: new("range"), Leader: new("a")}
	for _, id := range members {
		v.Members = append(v.Members, kmsg.GroupMetadataValueMember{MemberID: id})
	}
	return Group{Classic: v}
}

func consumer(epoch int32, a, b Member) Group {
	return Group{Consumer: true, Epoch: epoch, TargetEpoch: epoch, Members: map[string]Member{"a": a, "b": b}}
}

func TestGroupSteps(t *testing.T) {
	p := []Assigned{{Index: 1}}
	owner, idle := Member{Epoch: 1, Assigned: p}, Member{Epoch: 1}
	revoking, nextOwner := Member{Epoch: 1, Revoking: p}, Member{Epoch: 2}
	gained := Member{Epoch: 2, Assigned: p}
	for _, c := range []struct {
		before, after Group
		want          string // a substring of the expected error; "" for no error
	}{
		{Group{}, classic(1, "a"), ""},
		{classic(1, "a"), classic(2, "a", "b"), ""},
		{classic(2), Group{}, ""},
		{classic(1, "a"), Group{}, "deleted with 1 members"},
		{classic(2, "a"), classic(1, "a"), "back to 1"},
		{classic(1, "a"), classic(3, "a"), "jumps"},
		{classic(1, "a"), classic(1, "a", "b"), "the members of generation 1 change"},
		{classic(1, "a"), classic(2, "b"), "a leader among"},
		{classic(1, "a"), classic(2, "a", "a"), "twice"},
		{consumer(3, owner, idle), classic(2, "a"), "back to generation 2"},
		{consumer(1, owner, idle), consumer(2, revoking, nextOwner), ""},
		{consumer(2, revoking, nextOwner), consumer(2, Member{Epoch: 2}, gained), ""},
		{consumer(2, idle, idle), consumer(1, idle, idle), "back to 1"},
	} {
		_, err := CheckGroupStep(c.before, c.after)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v to %+v: got %v, want %q", c.before, c.after, err, c.want)
		}
	}
}

func TestTransactionSteps(t *testing.T) {
	const (
		empty, ongoing                = kmsg.TransactionStateEmpty, kmsg.TransactionStateOngoing
		prepareCommit, prepareAbort   = kmsg.TransactionStatePrepareCommit, kmsg.TransactionStatePrepareAbort
		completeCommit, completeAbort = kmsg.TransactionStateCompleteCommit, kmsg.TransactionStateCompleteAbort
	)
	state := func(s kmsg.TransactionState, epoch, version int16, partitions int) *Transaction {
		v := kmsg.TxnMetadataValue{State: s, ProducerEpoch: epoch, ClientTransactionVersion: version}
		return &Transaction{v, []Partition{{"t", 0}, {"t", 1}}[:partitions]}
	}
	for _, c := range []struct {
		before, after *Transaction
		legal         bool
	}{
		{nil, state(empty, 0, 0, 0), true},
		{nil, state(ongoing, 0, 0, 1), false},
		{state(ongoing, 0, 0, 1), state(ongoing, 0, 0, 2), true},
		{state(ongoing, 0, 0, 1), state(prepareCommit, 0, 0, 1), true},
		{state(ongoing, 0, 2, 1), state(prepareCommit, 1, 2, 1), true},
		{state(ongoing, 0, 0, 1), state(prepareAbort, 1, 0, 1), true},
		{state(ongoing, 0, 0, 1), state(completeCommit, 0, 0, 1), false},
		{state(ongoing, 0, 0, 1), nil, false},
		{state(prepareAbort, 1, 0, 1), state(completeAbort, 1, 0, 0), true},
		{state(prepareAbort, 1, 0, 1), state(completeCommit, 1, 0, 0), false},
		{state(completeAbort, 1, 0, 0), state(prepareCommit, 1, 0, 0), false},
		{state(completeAbort, 1, 0, 0), state(empty, 0, 0, 0), false},
		{state(completeAbort, 1, 0, 0), nil, true},
	} {
		if err := CheckTransactionStep(c.before, c.after); (err == nil) != c.legal {
			t.Errorf("%v to %v: %v", c.before, c.after, err)
		}
	}
}
