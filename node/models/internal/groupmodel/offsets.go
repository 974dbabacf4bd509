package groupmodel

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/sim/model"
)

// Offsets is a seeded test that compares a group's committed offsets with the expected ones.
var Offsets = model.Model{
	Name: "offsets", Doc: "plain and transactional offset commits take effect in log order (I28)", Run: runOffsets, Cases: 25,
}

// offsets is the state of the test, which commits offsets for one group without members. Each commit has a
// higher offset than the one before it.
type offsets struct {
	t     *model.T
	shard *group.Shard
	log   []func() // the simulated log; each function replays one record or transaction marker into m.shard
	last  int64
	// committed holds the expected offset of each partition. pending holds the offsets of open transactions,
	// indexed by producer and partition. Zero means no offset.
	committed [2]int64
	pending   [2][2]int64
}

func runOffsets(t *model.T) {
	m := &offsets{t: t}
	m.failOver()
	t.Repeat(50, map[string]model.Action{
		"commit":     {Weight: 3, Do: m.commit},
		"txn-commit": {Weight: 4, Do: m.commitInTxn},
		"marker":     {Weight: 4, Do: m.endTxn},
		"failover":   {Weight: 1, Do: m.failOver},
	}, m.check)
}

func (m *offsets) failOver() {
	m.shard = group.NewShard(group.DefaultConfig(), m.t.Rand)
	for _, replay := range m.log {
		replay()
	}
	m.shard.Loaded(group.Now{})
}

// write passes the commit c to the shard and appends the resulting records to m.log. One time in eight it
// fails the append instead, and returns false.
func (m *offsets) write(c group.Command) bool {
	fx, base, id := m.shard.Handle(c, group.Now{}), int64(len(m.log)), int64(-1)
	if len(fx.Records) == 0 || len(fx.Replies) > 0 {
		m.t.Fatalf("I28: a commit is answered without a write")
	}
	if m.t.OneIn(8, "write fails") {
		m.shard.Refused(refused, group.Now{})
		return false
	}
	if fx.Producer != nil {
		id = fx.Producer.ID
	}
	for i, r := range fx.Records {
		m.log = append(m.log, func() {
			if err := m.shard.Replay(base+int64(i), id, r.Key, r.Value); err != nil {
				m.t.Fatalf("replay: %v", err)
			}
		})
	}
	m.shard.Appended(base, group.Now{})
	return true
}

func (m *offsets) commit() {
	p := model.Range[int32](m.t, "partition", 0, 1)
	m.last++
	topics := []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: m.last}}}}
	if m.write(group.Commit{Ticket: 1, Req: &kmsg.OffsetCommitRequest{Version: 9, Group: "g", Generation: -1, Topics: topics}}) {
		m.committed[p] = m.last
	}
}

func (m *offsets) commitInTxn() {
	id, p := model.Range[int64](m.t, "producer", 0, 1), model.Range[int32](m.t, "partition", 0, 1)
	m.last++
	topics := []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: p, Offset: m.last}}}}
	if m.write(group.TxnCommit{Ticket: 1, Req: &kmsg.TxnOffsetCommitRequest{Version: 4, Group: "g", Generation: -1, ProducerID: id, Topics: topics}}) {
		m.pending[id][p] = m.last
	}
}

// endTxn commits or aborts a random producer's transaction. An offset from the transaction takes effect only
// if no commit for the same partition was written later in the log.
func (m *offsets) endTxn() {
	id, commit := model.Range[int64](m.t, "producer", 0, 1), m.t.OneIn(2, "commit")
	m.log = append(m.log, func() { m.shard.ReplayMarker(id, commit) })
	m.shard.ReplayMarker(id, commit)
	for p, offset := range m.pending[id] {
		if m.pending[id][p] = 0; commit {
			m.committed[p] = max(m.committed[p], offset)
		}
	}
}

func (m *offsets) check() {
	c := group.Fetch{Ticket: 1, Group: "g", RequireStable: m.t.OneIn(2, "stable"), Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	for p, got := range m.shard.Handle(c, group.Now{}).Replies[0].Msg.(group.FetchReply).Group.Topics[0].Partitions {
		offset, code := cmp.Or(m.committed[p], -1), int16(0)
		if c.RequireStable && m.pending[0][p]+m.pending[1][p] > 0 { // a stable fetch fails while a transaction has a pending offset (KIP-447)
			offset, code = -1, kerr.UnstableOffsetCommit.Code
		}
		if got.Offset != offset || got.ErrorCode != code {
			m.t.Fatalf("I28: partition %d has offset %d (%s), want %d (%s)", p, got.Offset, errName(got.ErrorCode), offset, errName(code))
		}
	}
}
