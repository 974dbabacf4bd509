package groupmodel

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/group"
	"seedlog/node/group/grouptest"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/node/mirror/link"
	"seedlog/sim/model"
)

// Offsets is a seeded test that compares a group's committed offsets with the expected ones.
var Offsets = model.Model{
	Name: "offsets", Doc: "plain and transactional offset commits take effect in log order (I28)", Run: runOffsets, Cases: 25,
}

// offsets is the state of the test, which commits offsets for one group without members. The topic is a mirror.
type offsets struct {
	t     *model.T
	cfg   group.Config
	shard *group.Shard
	log   []func() // the simulated log; each function replays one record or transaction marker into m.shard
	// committed holds the expected offset of each partition. pending holds the offsets of open transactions,
	// indexed by producer and partition.
	committed [2]commit
	pending   [2][2]commit
	expiredAt clock.Instant // the time of the last pass of the expiry
	// owesTombstones is set once the log has refused the tombstones of a deleted topic, until the next failover.
	owesTombstones bool
}

// commit is a positive offset and the length of the log after its record. The zero value means no offset.
type commit struct {
	offset int64
	at     int
	copied bool
}

func runOffsets(t *model.T) {
	h := consumerHost(t)
	h.Publish(&meta.ConfigRecord{ResourceType: meta.TopicResource, ResourceName: "t", Name: link.StateSetting, Value: new(string(mirror.Mirroring))})
	m := &offsets{t: t, cfg: h.Config}
	m.failOver()
	t.Repeat(50, map[string]model.Action{
		"commit":     {Weight: 6, Do: m.commit},
		"txn-commit": {Weight: 8, Do: m.commitInTxn},
		"marker":     {Weight: 8, Do: m.endTxn},
		"copy":       {Weight: 4, Do: m.copy},
		"delete":     {Weight: 2, Do: m.delete},
		"expire":     {Weight: 1, Do: m.expire},
		"export":     {Weight: 2, Do: m.export},
		"failover":   {Weight: 2, Do: m.failOver},
	}, m.check)
	if t.OneIn(100, "large group") {
		h.removeLargeGroup()
	}
}

// removeLargeGroup commits offsets under a group ID so long that their tombstones need several batches. They are then
// deleted in one of four ways, while an append may fail. None may be left.
func (h *host) removeLargeGroup() {
	id := strings.Repeat("g", 30_000)
	all := deleteOffset(0)
	all.Req.Group = id
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: id, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}}
	for p := range model.Range[int32](h.t, "partitions", 9, 19) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p})
		all.Req.Topics[0].Partitions = append(all.Req.Topics[0].Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
	}
	h.Ask(group.Commit{Ticket: h.Ticket("commit"), Req: req})
	h.Expect("committed offsets", len(h.Log), fmt.Sprint(len(req.Topics[0].Partitions)))
	h.Refuse = model.Pick(h.t, "append", []int16{0, grouptest.MessageTooLarge})
	switch how := model.Range(h.t, "offsets, group, topic or expiry", 0, 3); how {
	case 0, 1:
		for r := (group.DeleteReply{More: true}); r.More || r.Code == grouptest.MessageTooLarge; {
			all.Ticket = h.Ticket("delete")
			r = h.Ask([]group.Command{all, group.Delete{Ticket: all.Ticket, Group: id}}[how]).(group.DeleteReply)
		}
	case 2:
		h.Do(group.TopicsDeleted{Topics: []string{"t"}})
		h.Advance(time.Duration(h.Config.OffsetsRetentionCheckMs) * time.Millisecond)
	case 3:
		h.Advance(time.Duration(h.Config.OffsetsRetentionMs+2*h.Config.OffsetsRetentionCheckMs) * time.Millisecond)
	}
	h.Expect("topics with offsets", len(h.Query(group.Fetch{Group: id}).(group.FetchReply).Group.Topics), "0")
}

func (m *offsets) failOver() {
	live := m.shard
	m.owesTombstones = false
	m.shard = group.NewShard(m.cfg, m.t.Rand)
	for _, replay := range m.log {
		replay()
	}
	if live != nil { // only the offsets are stored: the group has no record, so it ends with a failover if it has no offsets
		m.t.Same("I27: the offsets after a replay", storedOffsets(m.shard, group.Now{}), storedOffsets(live, group.Now{}))
	}
	m.shard.Loaded(group.Now{})
}

// write passes the command c to the shard and appends the resulting records to m.log. One time in eight it
// fails the append instead, and returns false.
func (m *offsets) write(c group.Command) bool { return m.writeAt(c, group.Now{}) }

func (m *offsets) writeAt(c group.Command, now group.Now) bool {
	fx := m.shard.Handle(c, now)
	base := int64(len(m.log))
	id := int64(-1)
	if len(fx.Records) == 0 {
		return true
	}
	if len(fx.Replies) > 0 {
		m.t.Fatalf("I28: a command is answered before its write")
	}
	if m.t.OneIn(8, "write fails") {
		m.shard.Refused(grouptest.MessageTooLarge, group.Now{})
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

func (m *offsets) draw() (partition int32, offset int64) {
	return model.Range[int32](m.t, "partition", 0, 1), model.Range[int64](m.t, "offset", 1, 15)
}

// epochOf and metadataOf return the leader epoch and the metadata that are committed together with an offset.
func epochOf(offset int64) int32      { return int32(offset) + 100 }
func metadataOf(offset int64) *string { return new(fmt.Sprint("at ", offset)) }

func (m *offsets) commit() {
	p, offset := m.draw()
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, LeaderEpoch: epochOf(offset), Metadata: metadataOf(offset)}}
	topics := []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
	if m.write(group.Commit{Ticket: 1, Req: &kmsg.OffsetCommitRequest{Version: 9, Group: "g", Generation: -1, Topics: topics}}) {
		m.committed[p] = commit{offset: offset, at: len(m.log)}
	}
}

func txnCommit(p int32, offset int64) *kmsg.TxnOffsetCommitRequest {
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, LeaderEpoch: epochOf(offset), Metadata: metadataOf(offset)}}
	topics := []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
	return &kmsg.TxnOffsetCommitRequest{Version: 4, Group: "g", Generation: -1, Topics: topics}
}

func (m *offsets) commitInTxn() {
	p, offset := m.draw()
	req := txnCommit(p, offset)
	req.ProducerID = model.Range[int64](m.t, "producer", 0, 1)
	if m.write(group.TxnCommit{Ticket: 1, Req: req}) {
		m.pending[req.ProducerID][p] = commit{offset: offset, at: len(m.log)}
	}
}

// withCommitted returns the offsets after a producer's commit. An offset from the transaction takes effect only if no
// commit for the same partition was written later in the log.
func (m *offsets) withCommitted(list [2]commit, producer int64) [2]commit {
	for p, c := range m.pending[producer] {
		if c.at > list[p].at {
			list[p] = c
		}
	}
	return list
}

// endTxn commits or aborts a random producer's transaction.
func (m *offsets) endTxn() {
	id := model.Range[int64](m.t, "producer", 0, 1)
	commits := m.t.OneIn(2, "commit")
	m.log = append(m.log, func() { m.shard.ReplayMarker(id, commits) })
	m.shard.ReplayMarker(id, commits)
	if commits {
		m.committed = m.withCommitted(m.committed, id)
	}
	clear(m.pending[id][:])
}

// copy copies an offset from the mirror's source, capped at the mirror's high watermark. It may lower only an earlier
// copy, and only if the source's offset has fallen below that.
func (m *offsets) copy() {
	p, source := m.draw()
	from := group.SourceOffset{TopicID: grouptest.TopicT, Partition: p, Offset: source, HighWatermark: model.Range[int64](m.t, "high watermark", 5, 15)}
	old := m.committed[p]
	offset := min(source, from.HighWatermark)
	if m.write(group.CopyOffsets{Ticket: 1, Group: "g", Offsets: []group.SourceOffset{from}}) && (offset > old.offset || (old.copied && source < old.offset)) {
		m.committed[p] = commit{offset, len(m.log), true}
	}
}

// delete deletes one offset, the topic or the group. As in Kafka, that includes the offsets of open transactions.
func (m *offsets) delete() {
	one := model.Range[int32](m.t, "partition", 0, 1)
	how := model.Range(m.t, "offset, topic or group", 0, 2)
	if m.write([]group.Command{deleteOffset(one), group.TopicsDeleted{Topics: []string{"t"}}, group.Delete{Ticket: 1, Group: "g"}}[how]) {
		for p := range int32(2) {
			if how > 0 || p == one {
				m.committed[p] = commit{}
				m.pending[0][p] = commit{}
				m.pending[1][p] = commit{}
			}
		}
	} else if how == 1 {
		m.owesTombstones = true
	}
}

// expire runs the expiry long after all commits. An offset stays if an open transaction has a new value for it (KAFKA-19163), or if it is
// a copy that the mirror keeps up to date.
func (m *offsets) expire() {
	if m.owesTombstones {
		return // the pass would write those too, which removeLargeGroup checks
	}
	m.expiredAt = m.expiredAt.Add(2 * time.Duration(m.cfg.OffsetsRetentionCheckMs) * time.Millisecond)
	now := group.Now{Mono: m.expiredAt, UnixMs: 2 * m.cfg.OffsetsRetentionMs}
	if m.writeAt(group.Expired{Key: group.TimerKey{Kind: group.TimerRetention}}, now) {
		for p, c := range m.committed {
			if m.pending[0][p].offset+m.pending[1][p].offset == 0 && !c.copied {
				m.committed[p] = commit{}
			}
		}
	}
}

func deleteOffset(p int32) group.DeleteOffsets {
	topics := []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: p}}}}
	return group.DeleteOffsets{Ticket: 1, Req: &kmsg.OffsetDeleteRequest{Group: "g", Topics: topics}}
}

// export checks the offsets that a backup gets, also for transactions whose markers are still on their way.
func (m *offsets) export() {
	expected := m.committed
	var committing []int64
	for _, id := range model.Subset(m.t, "committing", 0, 2, 0, 1) {
		committing = append(committing, int64(id))
		expected = m.withCommitted(expected, int64(id))
	}
	exported := m.shard.Handle(group.Export{Ticket: 1, Committing: committing}, group.Now{}).Replies[0].Msg.([]group.CommittedOffset)
	group.SortOffsets(exported)
	var got, want string
	for _, o := range exported {
		got += fmt.Sprintf(" %d=%d", o.Key.Partition, o.Offset.Offset)
	}
	for p, c := range expected {
		if c.offset > 0 {
			want += fmt.Sprintf(" %d=%d", p, c.offset)
		}
	}
	if got != want {
		m.t.Fatalf("the export has%s, want%s", got, want)
	}
}

func (m *offsets) check() {
	topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0, 1}}}
	c := group.Fetch{Ticket: 1, Group: "g", RequireStable: m.t.OneIn(2, "stable"), Topics: topics}
	for p, got := range m.shard.Handle(c, group.Now{}).Replies[0].Msg.(group.FetchReply).Group.Topics[0].Partitions {
		offset := cmp.Or(m.committed[p].offset, -1)
		code := int16(0)
		if c.RequireStable && m.pending[0][p].offset+m.pending[1][p].offset > 0 { // a stable fetch fails while a transaction has a pending offset (KIP-447)
			offset = -1
			code = kerr.UnstableOffsetCommit.Code
		}
		if got.Offset != offset || got.ErrorCode != code {
			m.t.Fatalf("I28: partition %d has offset %d (%s), want %d (%s)", p, got.Offset, grouptest.ErrName(got.ErrorCode), offset, grouptest.ErrName(code))
		}
		if offset > 0 && !m.committed[p].copied {
			m.t.Same("I28: the leader epoch and metadata", []any{got.LeaderEpoch, got.Metadata}, []any{epochOf(offset), metadataOf(offset)})
		}
	}
}
