package shareclient

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/checker/queue"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// session is a member's share session with one broker.
type session struct {
	*Member
	link               *client.Link
	id                 int // the session's number in the history
	epoch              int32
	wanted, partitions []*Partition // wanted is what the next request should fetch; partitions is what the broker's session has
	held               []held
}

// held is an acquired record, or an acquired range of offsets without records, that has not been acknowledged
// yet.
type held struct {
	p           *Partition
	first, last int64
	gap         bool
	failed      bool // the record was in one poll with a poison record
	count       int16
	notBefore   time.Duration // the earliest time to acknowledge it, which simulates slow processing
}

func (s *session) close() { s.link.Close() }

func (s *session) reset() {
	s.epoch = 0
	s.partitions = nil
	s.held = nil
}

// The type sent holds the acknowledgements that one request carries for one partition.
type sent struct {
	p       *Partition
	batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	acks    []*queue.Ack
}

// add adds an acknowledgement of h. If h is a single offset that directly follows the last acknowledgement
// batch, and that batch lists one type per offset, add extends the batch. Otherwise it begins a new batch.
func (x *sent) add(h held, kind queue.Kind) {
	if n := len(x.batches) - 1; n >= 0 && h.first == h.last {
		b := &x.batches[n]
		if listed := int64(len(b.AcknowledgeTypes)) == b.LastOffset-b.FirstOffset+1; listed && b.LastOffset+1 == h.first {
			b.LastOffset = h.last
			b.AcknowledgeTypes = append(b.AcknowledgeTypes, int8(kind))
			return
		}
	}
	x.batches = append(x.batches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: h.first, LastOffset: h.last, AcknowledgeTypes: []int8{int8(kind)},
	})
}

// takeAcks chooses acknowledgements for the records in s.held, adds them to the history, and returns them by
// partition.
func (s *session) takeAcks(now queue.Moment, renewal bool) (all []*sent) {
	slices.SortStableFunc(s.held, func(a, b held) int { return cmp.Or(cmp.Compare(a.p.Name, b.p.Name), cmp.Compare(a.first, b.first)) })
	s.held = slices.DeleteFunc(s.held, func(h held) bool {
		kind, ok := s.decide(h, renewal)
		switch {
		case h.gap:
			kind = queue.Gap
		case now.Time < h.notBefore && renewal && s.oneIn(2):
			kind = queue.Renew
		case now.Time < h.notBefore || !ok:
			return false
		}
		if len(all) == 0 || all[len(all)-1].p != h.p {
			all = append(all, &sent{p: h.p})
		}
		x := all[len(all)-1]
		x.add(h, kind)
		if !h.gap {
			a := &queue.Ack{Sent: now, Member: s.Name, Offset: h.first, Kind: kind, Count: h.count}
			x.acks = append(x.acks, a)
			h.p.Acks = append(h.p.Acks, a)
		}
		return kind != queue.Renew
	})
	return all
}

// handleAckResult handles the error code that the broker returned for partition p's acknowledgements. If the code is 0,
// it marks them as confirmed in the history.
func (s *session) handleAckResult(all []*sent, p *Partition, code int16) {
	for _, x := range all {
		if x.p == p && code == 0 {
			now := s.Group.Now().Event
			for _, a := range x.acks {
				a.Confirmed = now
			}
		}
	}
	s.note(p, code)
}

func (s *session) note(p *Partition, code int16) {
	if code != 0 {
		s.Rec.Note(s.ID, "%s: %s", p.Name, client.CodeName(code))
	}
	if code == kerr.NotLeaderForPartition.Code || code == kerr.KafkaStorageError.Code {
		s.Outdated()
	}
}

// advance updates the session from a response's top-level error code, and reports whether it is still open.
func (s *session) advance(code int16, sentAt queue.Moment) bool {
	if code != 0 {
		s.Rec.Note(s.ID, "share session: %s", client.CodeName(code))
		s.Outdated()
		s.reset()
		return false
	}
	s.epoch++
	if s.epoch == 1 {
		s.id = len(s.Group.History.Alive) + 1
	}
	s.Group.History.Alive[s.id] = sentAt.Event
	return true
}

func (s *session) acknowledge(t *task.T, closing bool) {
	req := &kmsg.ShareAcknowledgeRequest{Version: int16(1 + s.Rand.IntN(2)), GroupID: &s.Group.ID, MemberID: &s.Name, ShareSessionEpoch: s.epoch}
	req.IsRenewAck = req.Version == 2
	if closing {
		req.ShareSessionEpoch = -1
		defer s.reset()
	}
	now := s.Group.Now()
	all := s.takeAcks(now, req.IsRenewAck)
	for _, x := range all {
		p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: x.p.Index}
		for _, b := range x.batches {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
		}
		sameTopic := func(t kmsg.ShareAcknowledgeRequestTopic) bool { return t.TopicID == x.p.Topic.ID }
		topic := wire.Entry(&req.Topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: x.p.Topic.ID}, sameTopic)
		topic.Partitions = append(topic.Partitions, p)
	}
	resp, ok := s.link.Ask(t, req)
	if !ok {
		resp = &kmsg.ShareAcknowledgeResponse{ErrorCode: kerr.NetworkException.Code}
	}
	if s.advance(resp.ErrorCode, now) {
		for _, topic := range resp.Topics {
			for _, got := range topic.Partitions {
				s.handleAckResult(all, s.Group.Find(topic.TopicID, got.Partition), got.ErrorCode)
			}
		}
	}
}

func (s *session) fetchRequest(all []*sent, renewal bool) *kmsg.ShareFetchRequest {
	req := &kmsg.ShareFetchRequest{
		Version: int16(1 + s.Rand.IntN(2)), GroupID: &s.Group.ID, MemberID: &s.Name, ShareSessionEpoch: s.epoch,
		MaxWaitMillis: 100, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 1 + s.Rand.Int32N(50), ShareAcquireMode: int8(s.Rand.IntN(2)),
	}
	if !s.draining {
		req.MaxWaitMillis = s.Rand.Int32N(4) * 200
		req.MaxRecords = 1 << s.Rand.IntN(8)
		req.MinBytes = []int32{0, 1, 1, 1, 1, 1, 1 << 11, 1 << 16}[s.Rand.IntN(8)]
		req.MaxBytes = 1 << (6 + s.Rand.IntN(15))
	}
	if renewal { // such a request must not fetch (KIP-1222)
		req.Version = 2
		req.IsRenewAck = true
		req.MaxWaitMillis = 0
		req.MinBytes = 0
		req.MaxBytes = 0
		req.MaxRecords = 0
	}
	name := func(p *Partition, batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) {
		sameTopic := func(t kmsg.ShareFetchRequestTopic) bool { return t.TopicID == p.Topic.ID }
		topic := wire.Entry(&req.Topics, kmsg.ShareFetchRequestTopic{TopicID: p.Topic.ID}, sameTopic)
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.Index, AcknowledgementBatches: batches})
		s.partitions = append(s.partitions, p)
	}
	for _, x := range all {
		name(x.p, x.batches)
	}
	for _, p := range s.Group.Partitions {
		switch wanted, known := slices.Contains(s.wanted, p), slices.Contains(s.partitions, p); {
		case wanted && !known:
			name(p, nil)
		case known && !wanted:
			forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: p.Topic.ID, Partitions: []int32{p.Index}}
			req.ForgottenTopicsData = append(req.ForgottenTopicsData, forgotten)
		}
	}
	s.partitions = slices.Clone(s.wanted)
	return req
}

// fetch sends a ShareFetch, which also carries the pending acknowledgements. It reports whether the response
// had records.
func (s *session) fetch(t *task.T) (delivered bool) {
	now := s.Group.Now()
	renewal := len(s.held) > 0 && s.sometimes("renew", 8)
	all := s.takeAcks(now, renewal)
	resp, ok := s.link.Ask(t, s.fetchRequest(all, renewal))
	if !ok {
		resp = &kmsg.ShareFetchResponse{ErrorCode: kerr.NetworkException.Code}
	}
	if !s.advance(resp.ErrorCode, now) {
		return false
	}
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			got := &topic.Partitions[i]
			p := s.Group.Find(topic.TopicID, got.Partition)
			s.handleAckResult(all, p, got.AcknowledgeErrorCode)
			s.note(p, got.ErrorCode)
			s.receive(p, got, now)
			delivered = delivered || len(got.AcquiredRecords) > 0
		}
	}
	return delivered
}

// receive checks the acquired ranges of a response against the acquisitions that the leader reported
// (queue.Grant) and against the returned batches. It adds the ranges to s.held.
func (s *session) receive(p *Partition, got *kmsg.ShareFetchResponseTopicPartition, asked queue.Moment) {
	batches, _, why := logfile.Scan(got.Records)
	if why != "" {
		s.Rec.Note(s.ID, "%s: %s", p.Name, why) // the batches are corrupt because of an injected fault; acknowledge nothing and let the locks expire
		return
	}
	for _, a := range got.AcquiredRecords {
		g := s.grantOf(p, a, asked)
		if g == nil || !fill(g, batches) {
			s.Rec.Failf(checker.OneHolderPerRecord, p.Name, "%s gets offsets %d to %d without their locks or without their batches",
				s.Name, a.FirstOffset, a.LastOffset)
			return
		}
		g.Session = s.id
		g.Requested = asked.Time
		s.hold(p, g)
	}
}

func (s *session) grantOf(p *Partition, a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, asked queue.Moment) *queue.Grant {
	for _, g := range slices.Backward(p.Grants) {
		toSession := g.Member == s.Name && g.Broker == s.link.Addr
		sameDelivery := g.First == a.FirstOffset && g.Last == a.LastOffset && g.Count == a.DeliveryCount
		if g.Event > asked.Event && toSession && sameDelivery {
			return g
		}
	}
	return nil
}

// fill records in g which of its acquired offsets have a record in the fetched batches. It returns false if
// the batches do not cover all offsets of g.
func fill(g *queue.Grant, batches []logfile.Batch) bool {
	next := g.First
	for _, b := range batches {
		if b.Base > next || b.Last < next || next > g.Last || b.IsControl() {
			continue
		}
		records, _ := b.Records()
		for _, r := range records {
			if r.Offset >= next && r.Offset <= g.Last {
				g.Offsets = append(g.Offsets, r.Offset)
			}
		}
		next = b.Last + 1
		g.LastBatch = b.Base
	}
	return next > g.Last
}

func (s *session) hold(p *Partition, g *queue.Grant) {
	s.held = slices.DeleteFunc(s.held, func(h held) bool { return h.p == p && h.first <= g.Last && h.last >= g.First })
	next := g.First
	for _, offset := range append(slices.Clone(g.Offsets), g.Last+1) {
		if offset > next {
			s.held = append(s.held, held{p: p, first: next, last: offset - 1, gap: true})
		}
		next = offset + 1
		if offset > g.Last {
			break
		}
		h := held{p: p, first: offset, last: offset, count: g.Count}
		if s.oneIn(4 * s.TroubleOdds) {
			h.notBefore = g.Time + time.Duration(s.Rand.Int64N(int64(2*s.Group.History.LockDuration)))
		}
		s.held = append(s.held, h)
	}
}
