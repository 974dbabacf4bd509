package client

import (
	"encoding/binary"
	"slices"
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

// Producer writes unique records to random partitions.
//
// An idempotent producer keeps up to five batches per partition in flight. After a lost connection or a
// retriable error, it resends the unacknowledged ones unchanged and in order. Other producers never resend, so
// a batch without a response has an unknown outcome.
type Producer struct {
	Env
	Topics     []*Topic
	Version    int16
	Acks       int16
	Idempotent bool
	Codec      Codec
	Budget     int // the number of batches left to send
	MaxRecords int // the most records in a batch
	MaxValue   int // the most padding bytes in a record
	Depth      int // the most requests in flight on a connection
	// Wanted, if set, says to which partitions a producer without Routes may write now.
	Wanted func(topic string, index int32) bool

	conns    []*brokerConn
	identity wire.Producer // it has no ID until an idempotent producer has got one
	serial   uint64
	targets  []*target
}

// target is the producer's state for one partition.
type target struct {
	Partition
	log      int
	next     int32 // the next sequence number
	batches  int   // the number of batches created
	queue    []*outgoing
	draining bool // a batch was rejected, so nothing is sent until all responses have arrived
	lane     *brokerConn
	// losses is how often the partition may have lost records (Recorder.Losses) before the producer got its id. A
	// higher count later means that the broker may have lost this producer's batches.
	losses int
	// ackedBy is the address of the broker that acknowledged the last batch.
	ackedBy string
}

// outgoing is a batch whose outcome is not known yet.
type outgoing struct {
	to       *target
	bytes    []byte
	n        int32
	sends    []int
	inFlight bool
	loads    int           // the count of broker boots and log reloads (Recorder.Loads) when the batch was first sent
	last     int           // the same count when the batch was last sent
	nth      int           // the batch's position among this producer's batches for the partition
	sentAt   clock.Instant // when the batch was last sent
	// overtakenAfter is the time from sending this batch until the first acknowledgement of a later one, or 0.
	overtakenAfter time.Duration
}

// Run sends new batches until p.Budget reaches 0 or the fault phase ends. It then waits for the outcomes of
// the pending batches, and returns. It returns early if the task stops.
func (p *Producer) Run(t *task.T) {
	p.identity = wire.NewProducer("")
	for _, part := range PartitionsOf(p.Topics...) {
		p.targets = append(p.targets, &target{Partition: part, log: p.partition(part.Topic, part.Index)})
	}
	for !t.Stopping() && ((p.Budget > 0 && !p.Enough()) || p.hasPending()) {
		l := p.choose(t)
		if l == nil || !l.openLeader(t) {
			continue
		}
		if p.Idempotent && p.identity.ID < 0 && !p.initProducer(t, l) {
			p.disconnected(t, l)
			continue
		}
		if err := p.step(t, l); err != nil {
			p.disconnected(t, l)
		}
	}
	for _, l := range p.conns {
		l.Close()
	}
	p.CloseRoutes()
}

// hasPending reports whether any batch still awaits its outcome.
func (p *Producer) hasPending() bool {
	for _, to := range p.targets {
		if len(to.queue) > 0 {
			return true
		}
	}
	return slices.ContainsFunc(p.conns, func(l *brokerConn) bool { return len(l.inFlight) > 0 })
}

// drop abandons the queued batches. Their outcomes stay unknown.
func (to *target) drop() {
	to.queue = nil
	to.draining = false
	to.ackedBy = ""
}

func (p *Producer) initProducer(t *task.T, l *brokerConn) bool {
	req := p.identity.Init(p.Env.Version(0, 5), 0)
	for _, to := range p.targets {
		to.losses = p.Rec.Losses(to.log)
	}
	r, ok := l.Ask(t, req)
	if !ok || r.ErrorCode != 0 {
		return false
	}
	p.identity.Adopt(r)
	p.Rec.producerID(p.ID, p.identity.ID)
	for _, to := range p.targets {
		to.next = 0
	}
	return true
}

// disconnected handles a lost connection.
func (p *Producer) disconnected(t *task.T, l *brokerConn) {
	l.Close()
	for _, request := range l.inFlight {
		for _, o := range request {
			o.inFlight = false
		}
	}
	l.inFlight = nil
	p.Outdated()
	for _, to := range p.targets {
		if to.lane != nil && to.lane != l {
			continue
		}
		to.draining = false
		if !p.Idempotent {
			to.drop()
		}
	}
	p.pause(t)
}

// step sends requests until Depth are in flight, and then reads one response.
func (p *Producer) step(t *task.T, l *brokerConn) error {
	p.throttle(t)
	// The count "sent" bounds the loop for acks=0, whose requests never count as in flight.
	for sent := 0; sent < p.Depth && len(l.inFlight) < p.Depth; sent++ {
		request := p.nextRequest(t, l)
		if len(request) == 0 {
			break
		}
		if p.Acks != 0 && p.Rand.IntN(32) == 0 {
			request = append(request, unknownTopicBatch(request[0]))
		}
		if err := p.send(t, l, request); err != nil {
			return err
		}
	}
	if len(l.inFlight) == 0 {
		p.pause(t)
		return nil
	}
	_, resp, err := l.Conn.Receive(t, p.deadline(t))
	if err != nil {
		return err
	}
	request := l.inFlight[0]
	l.inFlight = l.inFlight[1:]
	p.handleResponse(t, l, request, resp.(*kmsg.ProduceResponse))
	return nil
}

// nextRequest selects the batches for one request, retries first. It takes one batch each from a few
// partitions.
func (p *Producer) nextRequest(t *task.T, l *brokerConn) []*outgoing {
	var request []*outgoing
	here := p.targetsFor(l)
	for _, to := range here {
		if o := to.resend(); o != nil && len(request) < 3 {
			request = append(request, o)
		}
	}
	for len(request) == 0 || (p.Rand.IntN(4) == 0 && len(request) < 3) {
		if p.Budget <= 0 || p.Enough() || len(here) == 0 {
			break
		}
		to := here[p.Rand.IntN(len(here))]
		if to.draining || to.full() || holds(request, to) {
			break
		}
		request = append(request, p.newBatch(t, to))
	}
	return request
}

func holds(request []*outgoing, to *target) bool {
	return slices.ContainsFunc(request, func(o *outgoing) bool { return o.to == to })
}

// resend returns the first batch to retry, or nil if there is none or the partition must wait.
func (to *target) resend() *outgoing {
	if to.draining && to.hasInFlight() {
		return nil
	}
	to.draining = false
	for _, o := range to.queue {
		if !o.inFlight {
			return o
		}
	}
	return nil
}

func (p *Producer) newBatch(t *task.T, to *target) *outgoing {
	p.Budget--
	n := 1 + p.Rand.IntN(p.MaxRecords)
	spec := NoProducer
	if p.Idempotent {
		spec = SpecOf(p.identity, to.next)
	}
	spec.Codec = p.Codec
	o := &outgoing{to: to, n: int32(n), loads: p.Rec.Loads()}
	records := make([]Record, n)
	stamp := p.Rec.Stamp()
	shifted := to.Topic.TimestampShift != 0 && p.Rand.IntN(100) >= to.Topic.UnshiftedPercent
	for i := range records {
		records[i] = p.record(t, to.Topic.maxPadding(n), to.Topic.Keys)
		if shifted {
			records[i].Timestamp += to.Topic.TimestampShift.Milliseconds()
		}
		o.sends = append(o.sends, p.Rec.Send(history.Send{
			Client: p.ID, Partition: to.log, Digest: Digest(records[i].Key, records[i].Value, records[i].Headers),
			Invoke: stamp, Offset: -1, Acks: int8(p.Acks), Idempotent: p.Idempotent, BatchOrdinal: i,
		}))
	}
	o.bytes = Encode(spec, records)
	to.next = logfile.Add(to.next, o.n)
	to.batches++
	o.nth = to.batches
	to.queue = append(to.queue, o)
	return o
}

// record returns a new record that carries a unique id, made of the client id and a serial number. Normally
// the value holds the id, followed by at most "room" bytes of padding. If the value is null, the key holds the
// id.
//
// If the "keys" argument is positive, the record's key is one of that many fixed keys, and a tombstone carries
// the id in a header.
func (p *Producer) record(t *task.T, room, keys int) Record {
	p.serial++
	id := binary.BigEndian.AppendUint64(nil, uint64(p.ID)<<48|p.serial)
	r := Record{Timestamp: t.UnixMilli() - int64(p.Rand.IntN(50))}
	fill := make([]byte, p.Rand.IntN(min(p.MaxValue, room)+1))
	for i := range fill {
		fill[i] = byte(p.Rand.IntN(7) * 37)
	}
	if keys > 0 {
		// Keys 0 and 1 deliberately have the same bytes as the keys of transaction markers, which compaction must not
		// confuse with them.
		k := p.Rand.IntN(1 + p.Rand.IntN(keys))
		r.Key = binary.BigEndian.AppendUint32(make([]byte, k/2%3*8), uint32(k))
		r.Value = append(id, fill...)
		if p.Rand.IntN(5) == 0 {
			r.Value = nil
			r.Headers = []logfile.Header{{Key: "id", Value: id}}
		}
		if p.Rand.IntN(10) == 0 {
			r.Timestamp += p.Rand.Int64N(10_000) - 5_000
		}
		return r
	}
	switch p.Rand.IntN(8) {
	case 0:
		r.Key = id // the value stays null, so the key carries the id
	case 1:
		r.Key, r.Value = []byte{}, append(id, fill...)
	case 2:
		r.Key, r.Value = fill[:len(fill)/2], append(id, fill[len(fill)/2:]...)
		r.Headers = []logfile.Header{{Key: "h", Value: fill[:len(fill)/3]}, {Key: "", Value: nil}}
	default:
		r.Value = append(id, fill...)
	}
	return r
}

func (p *Producer) send(t *task.T, l *brokerConn, request []*outgoing) error {
	req := &kmsg.ProduceRequest{Version: p.Version, Acks: p.Acks, TimeoutMillis: int32(p.RequestTimeout.Milliseconds() / 2)}
	for _, o := range request {
		o.inFlight = true
		o.to.lane = l
		o.last = p.Rec.Loads()
		o.sentAt = t.Now()
		wire.AddProduce(req, o.to.Topic.Name, o.to.Topic.ID, o.to.Index, o.bytes)
	}
	err := l.Conn.Send(t, req, p.deadline(t))
	if p.Acks == 0 {
		for _, o := range request {
			o.to.queue = nil // acks=0 has no response, so the outcome stays unknown
		}
		return err
	}
	l.inFlight = append(l.inFlight, request)
	return err
}

func (p *Producer) handleResponse(t *task.T, l *brokerConn, request []*outgoing, resp *kmsg.ProduceResponse) {
	for _, o := range request {
		o.inFlight = false
		switch r := o.to.ResultIn(resp); {
		case r == nil:
			p.Rec.Failf(checker.TimelyResponses, o.to.String(), "the Produce response to client %d lacks its partition", p.ID)
			o.to.draining = true
		case o.to.log < 0:
			p.checkUnknownTopic(r.ErrorCode)
		default:
			p.updateLeader(o.to, r.ErrorCode, r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch)
			p.outcome(t, l, o, r.ErrorCode, r.BaseOffset)
		}
	}
}

// unknownTopicBatch returns a batch for a topic that does not exist, as a producer with stale metadata would
// send. It must not affect the other batches in its request.
func unknownTopicBatch(like *outgoing) *outgoing {
	return &outgoing{to: &target{Topic: &Topic{Name: "unheard-of"}, log: -1}, bytes: like.bytes}
}

// checkUnknownTopic checks the error code for an unknownTopicBatch.
func (p *Producer) checkUnknownTopic(code int16) {
	want := kerr.UnknownTopicOrPartition.Code
	if p.Version >= 13 {
		want = kerr.UnknownTopicID.Code
	}
	if code != want {
		p.Rec.Failf(checker.KafkaErrorCodes, "unheard-of", "client %d: Produce to an unknown topic returned the wrong error, %s", p.ID, name(code))
	}
}

func (p *Producer) outcome(t *task.T, l *brokerConn, o *outgoing, code int16, base int64) {
	if !slices.Contains(o.to.queue, o) {
		return
	}
	first := o.to.queue[0] == o
	switch {
	case code == 0:
		o.to.noteOvertaken(o, t.Now())
		p.recordOutcome(o, history.OK, base, l.Addr)
	case !p.Idempotent && definite(code, p.Acks == -1 || o.to.Topic.Synced || base >= 0): // a held write has its offset in the error
		p.recordOutcome(o, history.Failed, -1, l.Addr)
	case !p.Idempotent:
		o.to.remove(o)
	case code == kerr.DuplicateSequenceNumber.Code:
		// The broker must answer a retry with the original offset instead of this code. It must remember a producer's
		// last five batches, and this producer never has more than five in flight.
		p.Rec.Failf(checker.ProducerStateMatchesLog, o.to.String(),
			"client %d: the retry of sequence %d of producer %d, one of its last five batches, did not get its original offset",
			p.ID, o.sequence(), p.identity.ID)
		o.to.remove(o)
	case code == kerr.OutOfOrderSequenceNumber.Code && first && !o.to.draining:
		p.recordOutOfOrder(o, l.Addr)
		p.renew(t, l)
	case code == kerr.InvalidProducerEpoch.Code, code == kerr.UnknownProducerID.Code:
		if p.Rec.Losses(o.to.log) == o.to.losses {
			p.Rec.Failf(checker.ProducerStateMatchesLog, o.to.String(),
				"client %d: %s for sequence %d of producer %d", p.ID, name(code), o.sequence(), p.identity.ID)
		} else {
			p.Rec.Excuse(checker.Rejections, checker.LostRecords)
		}
		p.renew(t, l)
	case code == kerr.MessageTooLarge.Code || code == kerr.InvalidTimestamp.Code || code == kerr.InvalidRecord.Code || code == kerr.CorruptMessage.Code:
		p.Rec.Failf(checker.KafkaErrorCodes, o.to.String(), "client %d: a valid batch was refused with %s", p.ID, name(code))
		o.to.remove(o)
	default:
		if first {
			p.Rec.Note(p.ID, "%s for sequence %d of %v", name(code), o.sequence(), o.to)
		}
		if code == kerr.RequestTimedOut.Code && p.Prompt != nil && p.Prompt() && p.RequestTimeout >= 2*time.Second {
			p.Rec.Failf(checker.TimelyResponses, o.to.String(),
				"client %d: sequence %d was not committed within %v, although no fault delays it", p.ID, o.sequence(), p.RequestTimeout/2)
		}
		o.to.draining = true
		p.pause(t)
	}
}

// noteOvertaken records that the batch "later" is acknowledged before the batches that precede it in the queue.
func (to *target) noteOvertaken(later *outgoing, now clock.Instant) {
	for _, o := range to.queue[:slices.Index(to.queue, later)] {
		if o.overtakenAfter == 0 {
			o.overtakenAfter = now.Sub(o.sentAt)
		}
	}
}

// recordOutOfOrder records that a broker rejected a batch as out of order, and whether its log has the batch.
func (p *Producer) recordOutOfOrder(o *outgoing, by string) {
	// Another leader may have stored this batch, and the producer may have expired since. So the broker had to accept the
	// later batch with any sequence, whether or not it has ever expired a producer itself.
	if o.overtakenAfter > 0 && p.Rec.MayExpireIn != nil && p.Rec.MayExpireIn(o.overtakenAfter) {
		p.Rec.Excuse(checker.Rejections, checker.ExpiredProducer)
		return
	}

	held := history.Unseen
	if !p.Rec.started(by, o.last) && !p.Rec.Loaded(o.to.log, by, o.last) { // the broker has neither restarted nor truncated since the request
		held = p.Rec.held(o.sends[0], by)
	}
	deposed := o.to.ackedBy != "" && o.to.ackedBy != by && !p.Rec.leads(o.to.log, by)
	for _, s := range o.sends {
		p.Rec.Disowned(s, history.Send{
			Restarted: p.Rec.Loaded(o.to.log, by, o.loads), Deposed: deposed,
			Bereft: p.Rec.Losses(o.to.log) > o.to.losses, Held: held,
		})
	}
}

// full reports whether the partition must not get a new batch, because four have been created since its oldest
// pending one. A broker remembers only a producer's last five batches, so after one more it would not
// recognize a retry of the oldest.
func (to *target) full() bool { return len(to.queue) > 0 && to.batches-to.queue[0].nth >= 4 }

func (o *outgoing) sequence() int32 { return int32(binary.BigEndian.Uint32(o.bytes[53:])) }

// renew gets a new producer id after the broker has lost this producer's state. Whether that loss was
// permitted is checked at the end of the run.
func (p *Producer) renew(t *task.T, l *brokerConn) {
	// Pending batches cannot be retried under a new producer id, so their outcomes stay unknown.
	for _, to := range p.targets {
		to.drop()
	}
	for _, o := range p.conns { // close the other connections, because their requests in flight carry the old producer id
		if o != l {
			o.Close()
			o.inFlight = nil
		}
	}
	p.identity = wire.NewProducer("")
	p.disconnected(t, l)
	if l.openLeader(t) && !p.initProducer(t, l) {
		p.disconnected(t, l)
	}
}

func (p *Producer) recordOutcome(o *outgoing, outcome history.Outcome, base int64, by string) {
	for i, s := range o.sends {
		off := int64(-1)
		if outcome == history.OK && base >= 0 {
			off = base + int64(i)
		}
		p.Rec.Settle(s, outcome, off, o.to.Topic.Synced && outcome == history.OK, by)
	}
	if outcome == history.OK {
		o.to.ackedBy = by
	}
	o.to.remove(o)
}

func (to *target) remove(o *outgoing) {
	to.queue = slices.DeleteFunc(to.queue, func(q *outgoing) bool { return q == o })
}
