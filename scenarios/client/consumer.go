package client

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/logfile"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Consumer reads partitions without a group. It uses long polls, random limits, occasional seeks and, from
// version 7, fetch sessions.
type Consumer struct {
	Env
	Topics   []*Topic
	Version  int16
	MaxWait  time.Duration
	MinBytes int32
	MaxBytes int32 // per partition
	SeekOdds int   // each poll is preceded by a seek with probability 1/SeekOdds; 0 means never
	Polls    int   // the number of polls left
	Think    time.Duration
	// Unfenced makes the consumer send no leader epoch, as kafka-go and KafkaJS do. It also stays with a broker for stubbornFor,
	// whatever the errors. A former leader then goes on serving it as a follower.
	Unfenced bool
	// ToEnd makes the consumer read each partition from its log start, and stop once it has reached both the high
	// watermark and the partition's offset in Ends. The keys of Ends are log numbers (see [Recorder.Partition]).
	ToEnd bool
	Ends  map[int]int64

	sources   []*source
	positions []*position
	invoked   history.Stamp
}

// noEpoch means that the leader epoch is unknown. It differs from -1, which is used with a single broker.
const noEpoch = -2

type position struct {
	Partition
	log         int
	next        int64
	seek        bool
	sent        int64 // the fetch offset last sent in this fetch session, or -1
	unset       bool  // the next offset to read is unknown, and must be looked up with ListOffsets
	read        bool  // at least one Fetch response has arrived for this partition
	high        int64 // the high watermark in the last response
	fetchOffset int64 // the fetch offset of the request in flight
	requested   bool  // the request in flight or its session includes the partition
	sessionHigh int64 // the last high watermark received in this session, or -1

	from *source // the broker that the partition is fetched from, or nil
	// epoch is the leader epoch sent in the request. lastEpoch is that of the last batch read, or -1. checked is
	// the epoch in which the position was last validated (KIP-320).
	epoch, lastEpoch, checked int32
	// servedIn is the newest epoch in which the broker that served the last batch had led, if the Fetch had no leader epoch.
	servedIn int32
	// ledIn is the epoch in which the client believes that the source broker leads, or noEpoch. In any other epoch
	// that broker responds as a follower, and may lag.
	ledIn int32
	// preferred is the address of the preferred read replica, or "". It expires at preferredUntil.
	preferred      string
	preferredUntil clock.Instant
	staysUntil     clock.Instant // see Consumer.Unfenced
}

// Run polls until c.Polls reaches 0, the fault phase ends, or the task stops. With c.ToEnd, it instead polls
// until it has read every partition to its end or the task stops.
func (c *Consumer) Run(t *task.T) {
	for _, part := range PartitionsOf(c.Topics...) {
		c.positions = append(c.positions, &position{
			Partition: part, log: c.partition(part.Topic, part.Index),
			sent: -1, sessionHigh: -1, unset: true, epoch: -1, lastEpoch: -1, checked: -1,
		})
	}
	for !t.Stopping() && !c.done() {
		src := c.choose(t)
		if src == nil {
			continue
		}
		if !src.Connected() {
			if !src.openLeader(t) {
				c.dropPreferred(src)
				continue
			}
			c.resetSession(src)
		}
		if err := c.poll(t, src); err != nil {
			src.Close()
			c.Outdated()
			c.dropPreferred(src)
			c.pause(t)
		}
	}
	for _, src := range c.sources {
		src.Close()
	}
	c.CloseRoutes()
}

func (c *Consumer) done() bool {
	if !c.ToEnd {
		return c.Polls <= 0 || c.Enough()
	}
	for _, p := range c.positions {
		if !c.atEnd(p) {
			return false
		}
	}
	return true
}

// resetSession makes the next request start a new fetch session.
func (c *Consumer) resetSession(src *source) {
	src.sessionID = 0
	src.epoch = 0
	src.left = nil
	for _, p := range src.positions(c) {
		p.sent = -1
		p.sessionHigh = -1
	}
}

func (c *Consumer) poll(t *task.T, src *source) error {
	c.Polls--
	c.throttle(t)
	for _, p := range src.positions(c) {
		if p.unset || (c.SeekOdds > 0 && c.Rand.IntN(c.SeekOdds) == 0) {
			if !c.leads(src, p) {
				continue // only the leader knows the log's bounds
			}
			if err := c.locate(t, src, p); err != nil {
				return err
			}
		}
		if err := c.validate(t, src, p); err != nil {
			return err
		}
	}
	if c.Think > 0 && !c.ToEnd && c.Rand.IntN(3) == 0 {
		t.Sleep(t.Now().Add(time.Duration(c.Rand.Int64N(int64(c.Think)))))
	}
	c.invoked = c.Rec.Stamp()
	req := c.request(src)
	resp, err := src.Conn.Call(t, req, t.Now().Add(c.MaxWait+c.RequestTimeout))
	if err != nil {
		return err
	}
	return c.handleResponse(t, src, resp.(*kmsg.FetchResponse))
}

// locate requests the log's bounds, and moves the position to the start or to a random offset.
func (c *Consumer) locate(t *task.T, src *source, p *position) error {
	losses := c.Rec.PowerLosses()
	start, end, err := Bounds(t, &c.Env, src.Conn, p.Topic, p.Index)
	if err != nil || start < 0 {
		p.unset = true
		if err == nil {
			c.Outdated()
		}
		return err
	}
	p.unset = false
	p.seek = true
	p.lastEpoch = -1
	p.next = start
	if !c.ToEnd && end > start {
		p.next = start + c.Rand.Int64N(end-start+1)
	}
	if !c.ToEnd && c.Rand.IntN(2) == 0 {
		return c.queryEpochs(t, src, p, losses, end)
	}
	return nil
}

func (c *Consumer) request(src *source) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = c.Version
	req.MaxWaitMillis = int32(c.MaxWait.Milliseconds())
	req.MinBytes = c.MinBytes
	req.MaxBytes = 4 * c.MaxBytes
	req.IsolationLevel = int8(c.ID % 2) // half of the consumers use read_committed, which is librdkafka's default
	if c.Version >= 7 {
		req.SessionID, req.SessionEpoch = src.sessionID, src.epoch
	}
	if c.Routes != nil && c.Version >= 11 {
		req.Rack = c.Routes.Rack
	}
	incremental := c.Version >= 7 && src.sessionID != 0
	if incremental {
		src.addForgotten(req)
	}
	for _, p := range src.positions(c) {
		p.requested = !p.unset
		if !p.requested {
			continue
		}
		p.fetchOffset = p.next
		leader, epoch := c.Leader(p.Topic, p.Index)
		if c.Unfenced {
			epoch = -1
		}
		if incremental && p.sent == p.next && p.epoch == epoch {
			continue
		}
		p.sent = p.next
		p.epoch = epoch
		if leader == src.Addr && !c.Unfenced {
			p.ledIn = epoch
		}
		part := wire.AddFetch(req, p.Topic.Name, p.Topic.ID, p.Index, p.next)
		part.PartitionMaxBytes = c.MaxBytes
		part.CurrentLeaderEpoch = epoch
		if c.Routes != nil && !c.Unfenced {
			part.LastFetchedEpoch = p.lastEpoch
		}
	}
	return req
}

func (c *Consumer) handleResponse(t *task.T, src *source, resp *kmsg.FetchResponse) error {
	if resp.ErrorCode != 0 {
		c.resetSession(src)
		switch resp.ErrorCode {
		case kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code,
			kerr.InconsistentTopicID.Code, kerr.UnknownTopicID.Code:
		default:
			c.pause(t)
		}
		return nil
	}
	if c.Version >= 7 {
		src.sessionID = resp.SessionID
		if src.sessionID != 0 {
			src.epoch++
		} else {
			c.resetSession(src)
		}
	}
	c.checkProgress(src, resp)
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			if p := c.find(topic.Topic, topic.TopicID, topic.Partitions[i].Partition); p != nil && p.from == src && !p.unset {
				// The condition above skips a partition whose position is unset. The request did not name such a partition,
				// but the fetch session may still have it from an earlier request.
				if err := c.handlePartition(t, src, p, &topic.Partitions[i]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkProgress checks that a fetch makes progress (invariant I29). A response without record bytes is correct
// only if every partition has an error or nothing to read. Any other response must contain at least one whole
// batch, whatever the size limits.
func (c *Consumer) checkProgress(src *source, resp *kmsg.FetchResponse) {
	bytes := 0
	whole := false
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			r := &topic.Partitions[i]
			bytes += len(r.RecordBatches)
			if !whole && len(r.RecordBatches) > 0 {
				batches, _, _ := logfile.Scan(r.RecordBatches)
				whole = len(batches) > 0
			}
			if p := c.find(topic.Topic, topic.TopicID, r.Partition); p != nil {
				p.sessionHigh = r.HighWatermark
				if r.ErrorCode != 0 || r.PreferredReadReplica >= 0 || r.DivergingEpoch.EndOffset >= 0 {
					p.sessionHigh = -1
					p.requested = false
				}
			}
		}
	}
	if bytes > 0 && !whole {
		c.Rec.Failf(checker.FetchesComplete, c.Name, "client %d fetched %d bytes without one complete batch", c.ID, bytes)
	}
	for _, p := range src.positions(c) {
		if bytes == 0 && p.requested && p.sessionHigh > p.fetchOffset && !c.Rec.ExcuseDownload(c.Rec.Name(p.log), src.Addr, p.fetchOffset) {
			c.checkEmptyResponse(p)
		}
	}
}

// checkEmptyResponse reports a violation for a response that has no records although the high watermark is
// above the fetch offset. There are two exceptions:
//   - Compaction has removed all records between the two offsets.
//   - A fault was allowed to destroy records of the log. The old high watermark may then lie inside a new
//     batch, which is not sent until the high watermark advances.
func (c *Consumer) checkEmptyResponse(p *position) {
	const format = "client %d fetched from offset %d, below the high watermark %d, but the response has no records"
	past := c.Rec.CompactedPast
	inGap := past != nil && past(c.Rec.Name(p.log), p.fetchOffset, p.sessionHigh)
	if inGap && c.Rec.Excuse(checker.Polls, checker.NewLeaderLag) {
		return
	}
	if c.Routes != nil {
		c.Rec.Unless(p.log, p.sessionHigh, checker.FetchesComplete, format, c.ID, p.fetchOffset, p.sessionHigh)
		return
	}
	c.Rec.Failf(checker.FetchesComplete, p.String(), format, c.ID, p.fetchOffset, p.sessionHigh)
}

func (c *Consumer) find(name string, id [16]byte, index int32) *position {
	for _, p := range c.positions {
		if p.Is(name, id, index) {
			return p
		}
	}
	return nil
}

// atEnd reports whether the position has reached both the last high watermark and its offset in Ends.
func (c *Consumer) atEnd(p *position) bool { return p.read && p.next >= max(p.high, c.Ends[p.log]) }

// handlePartition processes one partition of a Fetch response.
func (c *Consumer) handlePartition(t *task.T, src *source, p *position, r *kmsg.FetchResponseTopicPartition) error {
	where := p.String()
	switch {
	case r.ErrorCode == kerr.OffsetOutOfRange.Code && p.preferred != "":
		p.preferred, p.sent = "", -1 // the follower may lag, so return to the leader
		return nil
	case r.ErrorCode == kerr.OffsetOutOfRange.Code:
		p.unset = true
		p.sent = -1
		return c.outOfRange(t, src, p)
	case r.ErrorCode != 0:
		p.sent = -1
		p.preferred = ""
		c.Rec.Note(c.ID, "%s for offset %d of %s", name(r.ErrorCode), p.fetchOffset, where)
		c.refused(p.Partition, r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch)
		c.pause(t)
		return nil
	case c.Routes != nil && r.DivergingEpoch.EndOffset >= 0:
		c.truncated(p, r.DivergingEpoch.EndOffset)
		return nil
	case c.Routes != nil && c.Version >= 11 && r.PreferredReadReplica >= 0:
		c.setPreferred(t, p, r.PreferredReadReplica)
		return nil
	}
	seen, next, epoch, why := seenFrom(r.RecordBatches, p.fetchOffset)
	if why != "" {
		c.Rec.Failf(checker.FetchesComplete, where, "client %d fetched from offset %d and got an invalid batch: %s", c.ID, p.fetchOffset, why)
	}
	start := r.LogStartOffset
	if c.Version < 5 {
		start = -1
	}
	returned := c.Rec.Stamp()
	c.Rec.Poll(history.Poll{
		Client: c.ID, Partition: p.log, Invoke: c.invoked, Return: returned, From: p.fetchOffset, HighWatermark: r.HighWatermark,
		LogStart: start, Records: seen, Next: next, Seek: p.seek, Synced: p.Topic.Synced,
		LeaderEpoch: c.epochOf(p), Follower: p.ledIn != p.epoch, Node: src.Addr,
	})
	p.seek = false
	if next > p.fetchOffset {
		p.next = next
		p.lastEpoch = epoch
		if c.epochOf(p) < 0 && c.Rec.LedIn != nil {
			p.servedIn = c.Rec.LedIn(p.log, src.Addr, returned)
		}
		c.Rec.countRemoteRead(where, src.Addr, p.fetchOffset)
	}
	if next > p.fetchOffset && p.next > r.HighWatermark && r.HighWatermark >= 0 {
		c.Rec.Failf(checker.ReadRecordsStay, where, "client %d read up to offset %d, above the high watermark %d of the same response",
			c.ID, p.next, r.HighWatermark)
	}
	p.read = true
	p.high = r.HighWatermark
	if c.ToEnd && !c.atEnd(p) {
		c.Rec.Note(c.ID, "%s is read up to offset %d; its high watermark is %d and its end offset %d", where, p.next, r.HighWatermark, c.Ends[p.log])
	}
	return nil
}

// seenFrom is like Seen, and also returns the last batch's end offset and leader epoch.
func seenFrom(b []byte, from int64) (out []history.Seen, next int64, epoch int32, why string) {
	f := wire.Read(b, from, nil)
	for _, r := range f.Records {
		out = append(out, history.Seen{Offset: r.Offset, Digest: Digest(r.Key, r.Value, r.Headers)})
	}
	if f.Last == nil {
		return nil, 0, -1, f.Invalid
	}
	if f.Err != nil {
		f.Invalid = f.Err.Error()
	}
	return out, f.Last.Last + 1, f.Last.Epoch, f.Invalid
}

// outOfRange checks that an OFFSET_OUT_OF_RANGE error was justified. The fetch offset must be outside the
// log's current bounds, unless they have moved since the fetch.
func (c *Consumer) outOfRange(t *task.T, src *source, p *position) error {
	asked := c.invoked
	from := p.fetchOffset
	start, end, err := Bounds(t, &c.Env, src.Conn, p.Topic, p.Index)
	if err != nil || start < 0 {
		return err
	}
	if p.fetchOffset >= start && p.fetchOffset <= end {
		// The error is excused if a permitted data loss has truncated the log below the fetch offset, or may have
		// lowered the log start offset since the fetch.
		now := c.Rec.Stamp()
		excuses := func(loss history.Cut) bool { return loss.At < now && (loss.Offset < from || loss.At > asked) }
		c.Rec.unlessLost(p.log, excuses, checker.FetchesComplete, "client %d: OFFSET_OUT_OF_RANGE for offset %d, but the log has [%d, %d]",
			c.ID, p.fetchOffset, start, end)
	}
	return nil
}

// Bounds returns a partition's log start offset and high watermark. start is -1 if the partition is
// unavailable.
func Bounds(t *task.T, e *Env, conn *Conn, topic *Topic, index int32) (start, end int64, err error) {
	start, err = ListOffset(t, e, conn, topic, index, -2)
	if err != nil || start < 0 {
		return -1, -1, err
	}
	end, err = ListOffset(t, e, conn, topic, index, -1)
	if end < 0 {
		start = -1
	}
	return start, end, err
}

// ListOffset returns the offset for a timestamp, or for -2 (earliest), -1 (latest), -3 (largest timestamp) or
// -4 (local log start). It returns -1 if there is none, or after a transient error.
func ListOffset(t *task.T, e *Env, conn *Conn, topic *Topic, index int32, when int64) (int64, error) {
	req := wire.ListOffsets(int16(1+e.Rand.IntN(9)), topic.Name, index, when)
	if when == -3 {
		req.Version = max(req.Version, 7)
	}
	if when == -4 {
		req.Version = max(req.Version, 8)
	}
	resp, err := conn.Call(t, req, e.deadline(t))
	if err != nil {
		return -1, err
	}
	r := resp.(*kmsg.ListOffsetsResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		e.Rec.Failf(checker.TimelyResponses, topic.Name, "the ListOffsets response has %d topics, want one topic with one partition", len(r.Topics))
		return -1, nil
	}
	p := r.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return -1, nil
	}
	return p.Offset, nil
}
