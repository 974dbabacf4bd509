package txnclient

import (
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Keys is the number of keys that transactions write.
const Keys = 6

// Producer runs a consume-transform-produce loop. Producers with the same TxnID fence each other.
//
// In version 1 of the transaction protocol, a broker cannot tell a delayed request from a request of the next
// transaction (KAFKA-17754). A version 1 producer therefore gets a new epoch before its next transaction if
// any of its requests may still be in flight.
type Producer struct {
	*Client
	TxnID   string // the transactional ID, which is also used as the consumer group ID
	V2      bool
	Timeout time.Duration
	Txns    int // the number of transactions left to attempt
	// The producer reads Input, and writes to Logs and to the compacted Tables.
	Input        Partition
	Logs, Tables []Partition
	// These are "one in n" rates; 0 is never. StallOdds is for keeping a transaction open longer than Timeout,
	// DuplicateOdds for delivering a request again later, and CancelOdds for aborting while a Produce is in
	// flight.
	StallOdds, DuplicateOdds, CancelOdds int
	// RepeatOdds is the same kind of rate for repeating an earlier commit as Flink does. It applies only with V2.
	RepeatOdds int
	// Probe counts a named situation, so that tests can check that runs reach it.
	Probe func(name string)

	self      wire.Producer
	sequences map[Partition]int32
	delayed   *task.Group
	retry     func() // if not nil, resends a Produce request whose response the producer stopped waiting for
	repeats   repeats
}

// Run attempts transactions until p.Txns has counted down to 0 or p.Enough reports true.
func (p *Producer) Run(t *task.T) {
	p.delayed = task.NewGroup(t.Runtime(), "delayed requests")
	defer p.delayed.Wait(t)
	defer p.Close()
	p.self = wire.NewProducer(p.TxnID)
	for ready := false; p.Txns > 0 && !p.Enough(); p.Txns-- {
		ready = (ready || p.init(t)) && p.transact(t) && (p.V2 || !p.unanswered)
		p.sleep(t, p.Pace/16, p.Pace)
	}
}

// CommitOne restarts the producer on the client c, and tries up to five times to commit a transaction. It
// reports whether it succeeded.
func (p *Producer) CommitOne(t *task.T, c *Client) bool {
	p.Client = c
	p.Timeout = 10 * time.Second
	p.DuplicateOdds = 0
	p.CancelOdds = 0
	for range 5 {
		p.self = wire.NewProducer(p.TxnID)
		if !p.init(t) {
			continue
		}
		if x := p.begin(); p.write(t, x, p.Input) && p.end(t, x, true, p.Input) {
			return true
		}
	}
	return false
}

func (p *Producer) begin() *transaction.Txn {
	x := p.History.Begin(p.TxnID)
	x.Producer = p.Name
	x.ProducerID = p.self.ID
	x.Epoch = p.self.Epoch
	p.repeats.provable = nil
	return x
}

// init gets a new producer epoch with InitProducerId, and reports whether it succeeded. After a failure it
// forgets the producer id and epoch, as a restarted producer would.
func (p *Producer) init(t *task.T) bool {
	p.unanswered = false
	p.repeats.provable = nil
	resp, code := p.call(t, client.TxnCoordinator(p.TxnID), p.self.Init(p.Version(0, 5), p.Timeout))
	if !p.succeeded(code) {
		p.self = wire.NewProducer(p.TxnID)
		p.sleep(t, 10*time.Millisecond, 2*time.Second)
		return false
	}
	p.self.Adopt(resp)
	p.sequences = map[Partition]int32{}
	return true
}

func (p *Producer) succeeded(code int16) bool {
	switch kerr.ErrorForCode(code) {
	case kerr.ProducerFenced, kerr.InvalidProducerEpoch:
		p.Probe("txn-producer-fenced")
	case kerr.UnknownServerError, kerr.InvalidRequest, kerr.InvalidRecord:
		p.Rec.Failf(checker.KafkaErrorCodes, p.Name, "a valid request of %s failed with %s", p.TxnID, client.CodeName(code))
	}
	return code == 0
}

// transact runs one transaction. It returns false if the producer must get a new epoch with Producer.init
// before its next transaction.
func (p *Producer) transact(t *task.T) bool {
	refusal := p.repeatCommit(t)
	x := p.begin()
	first := p.Pick(p.Logs...)
	ok := p.write(t, x, first)
	if ok {
		p.repeats.opened(x, refusal)
	}
	for steps := p.Rand.IntN(4); ok && steps > 0; steps-- {
		if p.OneIn(p.StallOdds) {
			p.sleep(t, p.Timeout/2, 2*p.Timeout)
		}
		if !x.Consumes && p.OneIn(2) {
			ok = p.consume(t, x)
		} else {
			ok = p.write(t, x, p.Pick(p.Pick(p.Logs, p.Tables)...))
		}
	}
	p.repeatCommit(t) // now the coordinator's state is that of a later transaction
	if ok && p.Sometimes("abandon-transaction", 20) {
		return false // imitates a crash; the next init or the timeout aborts the transaction
	}
	ended := p.end(t, x, ok && !p.Sometimes("abort", 4), first)
	if p.retry != nil {
		p.retry()
		p.retry = nil
		p.sleep(t, 100*time.Millisecond, 500*time.Millisecond) // let requests in flight arrive before the next epoch fences them
	}
	return ended && (ok || p.V2)
}

// send sends req with Client.call, and reports whether it succeeded. With the odds DuplicateOdds, it also
// delivers a duplicate of the request later.
func (p *Producer) send(t *task.T, to client.Destination, req kmsg.Request) (kmsg.Response, bool) {
	resp, code := p.call(t, to, req)
	if p.OneIn(p.DuplicateOdds) {
		p.sendLate(p.lastAddr, req, 8*p.Pace)
	}
	return resp, p.succeeded(code)
}

// enlist sends req, an AddPartitionsToTxn or AddOffsetsToTxn, and reports whether it succeeded. Only version 1
// of the transaction protocol needs these requests, so a version 2 producer sends nothing.
func (p *Producer) enlist(t *task.T, req kmsg.Request) bool {
	if p.V2 {
		return true
	}
	_, ok := p.send(t, client.TxnCoordinator(p.TxnID), req)
	return ok
}

// version returns a random request version that fits the producer's transaction protocol: from [firstV2,
// newest] for version 2, and from [oldest, firstV2) for version 1.
func (p *Producer) version(oldest, firstV2, newest int16) int16 {
	if p.V2 {
		return p.Version(firstV2, newest)
	}
	return p.Version(oldest, firstV2-1)
}

func (p *Producer) write(t *task.T, x *transaction.Txn, to Partition) bool {
	indexes := []int32{to.Index}
	if !p.V2 && to.Index > 0 && p.Sometimes("add-unused-partition", 4) { // a partition that is added gets a marker, even without records
		indexes = append(indexes, to.Index-1)
	}
	if !p.enlist(t, p.self.AddPartitions(p.Version(0, 3), to.Topic.Name, indexes...)) {
		return false
	}
	records := make([]client.Record, 1+p.Rand.IntN(3))
	first := len(x.Writes)
	for i := range records {
		w := p.History.Write(x, to.String(), strconv.Itoa(p.Rand.IntN(Keys)))
		records[i] = client.Record{Timestamp: t.UnixMilli(), Key: []byte(w.Key), Value: []byte(w.Value)}
	}
	batch := client.Encode(client.SpecOf(p.self, p.sequences[to]), records)
	req := client.ProduceRequest(to.Topic, to.Index, p.version(3, 12, 13), -1, batch)
	req.TransactionID = &p.TxnID
	req.TimeoutMillis = int32(p.RequestTimeout.Milliseconds())
	if p.OneIn(p.CancelOdds) {
		p.abandon(t, to.Locate(t, &p.Router), req)
		return false
	}
	resp, ok := p.send(t, to, req)
	if ok {
		p.History.Wrote(x)
		p.sequences[to] += int32(len(records))
		for i, w := range x.Writes[first:] {
			w.Offset = resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset + int64(i)
		}
	}
	return ok
}

// consume polls p.Input from the group's committed offset, and commits the new position as part of the
// transaction x.
func (p *Producer) consume(t *task.T, x *transaction.Txn) bool {
	from, ok := p.StableOffset(t, p.TxnID, p.Input, p.Tables[0])
	if !ok {
		return false
	}
	poll, _ := p.Poll(t, p.Input, max(from, 0), 0)
	x.Consumes = true
	x.From = from
	x.To = poll.Next
	x.Reads = poll.Records
	if !p.enlist(t, p.self.AddOffsets(p.Version(0, 4), p.TxnID)) {
		return false
	}
	commit := p.self.Commit(p.version(0, 5, 6), wire.Outsider(p.TxnID), p.Input.Topic.Name, p.Input.Topic.ID, x.To, p.Input.Index)
	_, ok = p.send(t, client.GroupCoordinator(p.TxnID), commit)
	return ok
}

// end commits or aborts x with EndTxn, and reports whether it succeeded. With p.V2, it sometimes also sends a
// delayed duplicate of the transaction marker to the given partition.
func (p *Producer) end(t *task.T, x *transaction.Txn, commit bool, partition Partition) bool {
	if commit {
		x.Outcome = transaction.InDoubt
	}
	resp, ok := p.send(t, client.TxnCoordinator(p.TxnID), p.self.End(p.version(0, 5, 5), commit))
	if ok && commit {
		x.Outcome = transaction.Committed
		p.Probe("txn-committed")
	}
	if !ok || !p.V2 {
		return ok
	}
	if commit {
		p.repeats.provable = x
	}
	before := p.self
	p.self.Adopt(resp)
	if p.self.ID != before.ID {
		p.Probe("txn-epoch-exhausted")
	} else if p.OneIn(p.DuplicateOdds) {
		p.duplicateMarker(t, partition, commit)
	}
	if p.self != before {
		clear(p.sequences)
	}
	return true
}

// RunNearExhaustion is like Run, but starts p.TxnID with a producer epoch near the maximum, which no run is
// long enough to reach by itself. It writes a record with that epoch directly to __transaction_state, and
// waits until a coordinator has loaded it. It returns false if the run ends first.
func (p *Producer) RunNearExhaustion(t *task.T, stateTopic *client.Topic) bool {
	p.plant(t, stateTopic)
	for !p.Enough() {
		if s, _ := p.Describe(t, p.TxnID); s.Name != "" {
			p.Run(t)
			return true
		}
		p.sleep(t, 200*time.Millisecond, time.Second)
	}
	p.Close()
	return false
}

func (p *Producer) plant(t *task.T, stateTopic *client.Topic) {
	admin := New(p.Env, nil)
	admin.Name = "__admin_client" // this client id is allowed to write to internal topics
	defer admin.Close()
	resp, code := admin.call(t, client.AnyBroker{}, &kmsg.InitProducerIDRequest{})
	if code != 0 {
		return
	}
	key := kmsg.TxnMetadataKey{TransactionalID: p.TxnID}
	value := kmsg.TxnMetadataValue{
		ProducerID: resp.(*kmsg.InitProducerIDResponse).ProducerID, ProducerEpoch: math.MaxInt16 - 1 - int16(p.Rand.IntN(5)),
		TimeoutMillis: 1, StartTimestamp: -1, LastUpdateTimestamp: t.UnixMilli(),
	}
	batch := client.Encode(client.NoProducer,
		[]client.Record{{Timestamp: t.UnixMilli(), Key: key.AppendTo(nil), Value: value.AppendTo(nil)}})
	to := Partition{Topic: stateTopic, Index: coord.Partition(p.TxnID, stateTopic.Partitions)}
	// Send only once, because a retry could overwrite the coordinator's later records.
	admin.once(t, to, client.ProduceRequest(stateTopic, to.Index, 9, -1, batch))
}
