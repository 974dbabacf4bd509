package mirrors

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/logfile"
)

// entry describes a batch with one record.
type entry struct {
	key, value []byte
	producer   int64
	attributes int16
}

func put(key, value string) entry { return entry{[]byte(key), []byte(value), 1, 0} }

func inTxn(value string) entry { return entry{[]byte(value), []byte(value), 2, 0x10} }

var (
	abort     = entry{[]byte{0, 0, 0, 0}, make([]byte, 6), 2, 0x30}
	commit    = entry{[]byte{0, 0, 0, 1}, make([]byte, 6), 2, 0x30}
	tombstone = entry{key: []byte("a"), producer: 1}
	topicID   = [16]byte{1}
)

func (e entry) at(offset int64, epoch int32) logfile.Batch {
	body := (&kmsg.Record{Key: e.key, Value: e.value}).AppendTo(nil)[1:]
	records := append(binary.AppendVarint(nil, int64(len(body))), body...)
	raw := (&kmsg.RecordBatch{
		FirstOffset: offset, Length: int32(49 + len(records)), PartitionLeaderEpoch: epoch, Magic: 2,
		Attributes: e.attributes, ProducerID: e.producer, NumRecords: 1, Records: records,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	batches, _, _ := logfile.Scan(raw)
	return batches[0]
}

var sourceEntries = []entry{put("a", "1"), put("b", "2"), tombstone, inTxn("x"), abort, inTxn("y"), commit}

// fixture has a compacted source with sourceEntries. Its mirror is promoting in leader epoch 1, and promoted in 2.
type fixture struct {
	*Copy
	t   *testing.T
	all *Checker
}

func (f fixture) must(err error) {
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f fixture) copies(offsets ...int64) {
	for _, offset := range offsets {
		e := sourceEntries[offset]
		e.producer += 100
		f.Commit(e.at(offset, 0))
	}
}

func groupOffset(offset int64, epoch int32, copied bool) logfile.Batch {
	v := kmsg.OffsetCommitValue{Version: 4, Offset: offset, LeaderEpoch: epoch, TopicID: topicID}
	if copied {
		v.UnknownTags.Set(copiedTag, nil)
	}
	return entry{key: (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}).AppendTo(nil), value: v.AppendTo(nil)}.at(0, 0)
}

func (f fixture) stores(batches ...logfile.Batch) {
	for _, b := range batches {
		f.must(f.all.CommitLocalOffsets(b))
	}
}

func check(t *testing.T, name, want string, copied []int64, then func(fixture)) {
	t.Run(name, func(t *testing.T) {
		var v checker.Verdict
		c := New(&v)
		f := fixture{c.Copy("t", topicID, 0), t, c}
		f.source.Compacted = true
		for i, e := range sourceEntries {
			f.must(f.source.Commit(topicID, e.at(int64(i), 7)))
		}
		f.must(c.CommitSourceOffsets(0, groupOffset(2, 7, false)))
		f.Promoting(1)
		f.Promoted(2)
		f.copies(copied...)
		if then != nil {
			then(f)
		}
		if v.OK() != (want == "") || slices.ContainsFunc(v.Violations, func(x checker.Violation) bool { return x.Invariant != want }) {
			t.Errorf("got %v, want only violations of %q", v.Violations, want)
		}
	})
}

func upTo(end int) []int64 { return []int64{0, 1, 2, 3, 4, 5, 6}[:end] }

func TestCopiesAreComparedWithTheSource(t *testing.T) {
	check(t, "compacted", "", []int64{1, 5, 6}, nil)
	check(t, "deleted", "", nil, func(f fixture) { f.source.DeletedBelow = 2; f.copies(2) })
	check(t, "changed", checker.CopiesEqual, nil, func(f fixture) { f.Commit(put("a", "other").at(0, 0)) })
	check(t, "skipped value", checker.CopiesEqual, []int64{0, 2}, nil)
	check(t, "skipped tombstone", checker.CopiesEqual, []int64{0, 1, 3}, nil)
	check(t, "skipped marker", checker.CopiedOutcomesEqual, []int64{1, 3, 5, 6}, nil)
	check(t, "lost later", checker.CopiesEqual, upTo(2), func(f fixture) { f.CheckRead(&contract.Op{Kind: contract.FinalRead}) })
	check(t, "aborted read", checker.CopiedOutcomesEqual, upTo(5), func(f fixture) {
		f.CheckRead(&contract.Op{From: 3, Records: []contract.Record{{ID: "x", Offset: 3}}})
	})
	check(t, "mixed histories", checker.DivergenceReported, upTo(2), func(f fixture) {
		f.must(f.source.Commit(topicID, put("c", "3").at(1, 8)))
		f.must(f.source.Commit(topicID, put("d", "4").at(2, 8)))
		if !f.Diverged(topicID, 3) {
			f.t.Error("the replaced record is not noticed")
		}
		f.Commit(put("d", "4").at(2, 0))
	})
}

func TestPromotionsAreChecked(t *testing.T) {
	local, localAbort := put("c", "3"), abort
	localAbort.producer += 100
	check(t, "planned", "", upTo(7), func(f fixture) { f.Commit(local.at(7, 2)); f.CheckAborts(nil); f.CheckComplete(topicID) })
	check(t, "forced", "", upTo(6), func(f fixture) { f.Commit(localAbort.at(6, 1)); f.CheckAborts([]int64{2}) })
	check(t, "write while mirroring", checker.PromotionFences, upTo(7), func(f fixture) { f.Commit(local.at(7, 0)) })
	check(t, "write while promoting", checker.PromotionFences, upTo(7), func(f fixture) { f.Commit(local.at(7, 1)) })
	check(t, "late copy", checker.PromotionFences, upTo(1), func(f fixture) { f.Commit(sourceEntries[1].at(1, 2)) })
	check(t, "incomplete", checker.PlannedPromotionComplete, upTo(5), func(f fixture) { f.CheckComplete(topicID) })
	check(t, "open transaction", checker.PromotedTopicsWork, upTo(6), func(f fixture) { f.CheckAborts(nil) })
	check(t, "unlisted abort", checker.PromotedTopicsWork, upTo(6), func(f fixture) { f.Commit(localAbort.at(6, 1)); f.CheckAborts(nil) })
	check(t, "colliding producer", checker.PromotedTopicsWork, upTo(7), func(f fixture) { f.Commit(entry{producer: 101}.at(7, 2)) })
}

// gap returns a batch that leaves the offsets [from, 100) unused.
func gap(from int64) logfile.Batch {
	raw := (&kmsg.RecordBatch{Magic: 2}).AppendTo(nil)
	return logfile.Batch{Base: from, Last: 99, Epoch: 2, MaxTs: -1, ProducerID: -1, Raw: raw}
}

func TestAMirrorFollowsAGapOfItsSource(t *testing.T) {
	first, second := put("c", "3"), put("d", "4")
	first.producer = 101
	second.producer = 101
	afterGap := func(then func(fixture)) func(fixture) {
		return func(f fixture) {
			for _, b := range []logfile.Batch{gap(7), put("c", "3").at(100, 8), put("d", "4").at(101, 8)} {
				f.must(f.source.Commit(topicID, b))
			}
			then(f)
		}
	}
	check(t, "copied", "", upTo(7), afterGap(func(f fixture) { f.Commit(first.at(100, 0)); f.Commit(second.at(101, 0)); f.CheckAge(1) }))
	check(t, "skipped after it", checker.CopiesEqual, upTo(7), afterGap(func(f fixture) { f.Commit(second.at(101, 0)) }))
	check(t, "skipped before it", checker.CopiesEqual, upTo(5), afterGap(func(f fixture) { f.Commit(first.at(100, 0)) }))
	check(t, "stuck at it", checker.MirrorsCatchUp, upTo(7), afterGap(func(f fixture) { f.CheckAge(1) }))
}

func TestOnlyAForcedPromotionMayLeaveAGap(t *testing.T) {
	local := put("c", "3")
	check(t, "forced", "", upTo(7), func(f fixture) { f.Forced = true; f.Commit(gap(7)); f.Commit(local.at(100, 2)) })
	check(t, "planned", checker.CopiesEqual, upTo(7), func(f fixture) { f.Commit(gap(7)) })
	check(t, "after deleted records", "", upTo(2), func(f fixture) { f.Forced = true; f.source.DeletedBelow = 7; f.Commit(gap(7)) })
	check(t, "after missing records", checker.CopiesEqual, upTo(2), func(f fixture) { f.Forced = true; f.Commit(gap(9)) })
	check(t, "after a local record", checker.CopiesEqual, upTo(7), func(f fixture) { f.Forced = true; f.Commit(local.at(7, 2)); f.Commit(gap(8)) })
}

func TestCopiedOffsetsAreChecked(t *testing.T) {
	members := entry{
		key:   (&kmsg.GroupMetadataKey{Version: 2, Group: "g"}).AppendTo(nil),
		value: (&kmsg.GroupMetadataValue{Members: make([]kmsg.GroupMetadataValueMember, 1)}).AppendTo(nil),
	}.at(0, 0)
	valid := groupOffset(2, -1, true)
	check(t, "valid", "", upTo(3), func(f fixture) { f.stores(groupOffset(1, 0, false), valid) })
	check(t, "epoch", checker.CopiedOffsetsSafe, upTo(3), func(f fixture) { f.stores(groupOffset(2, 7, true)) })
	afterElection := func(offset int64, epoch int32) func(fixture) {
		return func(f fixture) {
			f.promoting, f.promoted = 5, 6
			f.Mirroring(4)
			f.Mirroring(2) // a node that lags
			e := sourceEntries[1]
			e.producer += 100
			f.Commit(e.at(1, 3))
			f.stores(groupOffset(offset, epoch, true))
		}
	}
	check(t, "own epoch", "", upTo(1), afterElection(2, 4))
	check(t, "no epoch before an election", "", upTo(1), afterElection(1, -1))
	check(t, "no epoch after an election", checker.CopiedOffsetsSafe, upTo(1), afterElection(2, -1))
	check(t, "deposed leader's epoch", checker.CopiedOffsetsSafe, upTo(1), afterElection(2, 2))
	check(t, "beyond the source", checker.CopiedOffsetsSafe, upTo(3), func(f fixture) { f.stores(groupOffset(3, -1, true)) })
	check(t, "beyond the mirror", checker.CopiedOffsetsSafe, upTo(1), func(f fixture) { f.stores(valid) })
	check(t, "active group", checker.CopiedOffsetsSafe, upTo(3), func(f fixture) { f.stores(members, valid) })
	check(t, "rewound local commit", checker.CopiedOffsetsSafe, upTo(3), func(f fixture) { f.stores(groupOffset(3, 0, false), valid) })
}

// Only DeletedBelow excuses a mirror that skips offsets, or that reports being overtaken. All records have the timestamp 0.
func TestADecisionOfRetentionCountsOnlyForExpiredRecords(t *testing.T) {
	skipsTo := func(offset, nowMs int64) func(fixture) {
		return func(f fixture) {
			f.source.Compacted = false
			f.source.Expire(topicID, 1, 1000, nowMs)
			f.copies(offset)
		}
	}
	check(t, "expired", "", nil, skipsTo(1, 1001))
	check(t, "removed too early", checker.CopiesEqual, nil, skipsTo(1, 999))
	check(t, "expired, but not removed", checker.CopiesEqual, nil, skipsTo(2, 1001))
}
