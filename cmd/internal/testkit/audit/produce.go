package audit

import (
	"hash/maphash"
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// inflatedMaxBytes is how much of a compressed batch is read.
const inflatedMaxBytes = 64 << 20

// attempt is one try to produce a batch to a partition.
type attempt struct {
	partition replica.Key
	client    string
	conn      uint64
	at        time.Time // when the request arrived, and later when it finished
	from      int64     // the lowest offset at which the batch can be stored
	crashes   int32     // the value of Audit.crashes when the request arrived
	acks      int16
	errorCode int16 // zero if the broker accepted the batch or did not respond
	finished  bool
}

// inFlight is an attempt with the state that is needed only until its response.
type inFlight struct {
	*attempt
	count          int64
	transactional  bool
	idempotent     bool
	batch          []byte
	payloads       []payload
	sent           []*sentRecord
	contents       []recordHash
	reusesSequence bool
	untracked      bool // some of the records did not fit into Audit.unconfirmed
	accepted       *ack
}

// payload identifies a record by the hashes of its key and its value. An empty key or value has the hash 0.
type payload struct{ key, value recordHash }

func (a *Audit) payloadOf(r *record.Record) (p payload) {
	if len(r.Key) > 0 {
		p.key = recordHash(maphash.Bytes(a.seed, r.Key))
	}
	if len(r.Value) > 0 {
		p.value = recordHash(maphash.Bytes(a.seed, r.Value))
	}
	return p
}

// produce records a Produce request and its outcome.
func (a *Audit) produce(r *intercept.Request, req *kmsg.ProduceRequest) intercept.Watch {
	client := unique.Make(r.ClientID).Value() // attempts outlive their requests, so they share one copy of the string
	batches := map[replica.Key]*inFlight{}
	for _, topic := range req.Topics {
		id := a.topicID(topic.Topic, topic.TopicID)
		for _, p := range topic.Partitions {
			key := replica.Key{Topic: id, Partition: p.Partition}
			if h, err := record.ParseHeader(p.Records); err == nil && batches[key] == nil {
				batches[key] = &inFlight{count: int64(h.Count), transactional: h.IsTransactional(), attempt: &attempt{
					partition: key, client: client, conn: r.Conn, at: time.Now(), crashes: a.crashes, acks: req.Acks,
				}}
				batches[key].batch = p.Records
				batches[key].idempotent = h.HasProducerID()
				a.beginAttempt(r.Node, batches[key])
				batches[key].reusesSequence = h.HasProducerID() && a.reusesSequence(batches[key], &h)
			}
		}
	}
	opened := a.mayOpen(r.ClientID, req.TransactionID)
	watch := onResponse(a, func(resp *kmsg.ProduceResponse) {
		for _, topic := range resp.Topics {
			id := a.topicID(topic.Topic, topic.TopicID)
			for _, p := range topic.Partitions {
				b := batches[replica.Key{Topic: id, Partition: p.Partition}]
				if b == nil {
					continue
				}
				b.errorCode = p.ErrorCode
				a.endIfFenced(req.TransactionID, p.ErrorCode)
				if p.ErrorCode == 0 {
					b.accepted = a.ack(r.Node, b, p.BaseOffset)
					a.noteStored(b, p.BaseOffset)
					opened()
				}
			}
		}
	})
	watch.Finished = func(delivered bool) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, b := range batches {
			a.finishAttempt(b, delivered && b.accepted != nil)
		}
	}
	return watch
}

func (a *Audit) beginAttempt(node int, b *inFlight) {
	a.sendsInFlight++
	own := a.cluster.Replica(node, b.partition)
	if own != nil {
		b.from = own.Log().HighWatermark()
	}
	records := record.NewRecords(b.batch, &a.decompressor, inflatedMaxBytes)
	defer records.Close()
	for len(b.payloads) < unconfirmedMax && records.Next() {
		p := a.payloadOf(records.Record())
		b.payloads = append(b.payloads, p)
		a.beginCopy(b, a.contentHash(p, records.Record()))
		if own != nil && !records.Header().HasProducerID() {
			a.sending(node, b, a.hashes(b.partition, p, records.Record()))
		}
		// A transactional producer responds to a failure by aborting, and need not send the records again.
		if !b.transactional && !a.unconfirmed.add(p, b.attempt) {
			b.untracked = true
		}
	}
}

func (a *Audit) finishAttempt(b *inFlight, acknowledged bool) {
	b.finished = true
	a.journal.addSend(b, acknowledged) // first, while b.at is still the time of the request
	b.at = time.Now()
	a.sendsInFlight--
	setOutcome(b.sent, acknowledged || b.acks == 0)
	a.finishCopies(b, acknowledged || b.acks == 0)
	a.noteOutcome(b, acknowledged)
	switch {
	case acknowledged:
		a.unconfirmed.confirm(b.payloads)
		if b.reusesSequence {
			a.acknowledgeReuse(b)
		}
		if key := b.accepted.key; key.epoch >= 0 {
			a.addSpan(entry(a, a.acknowledged, key, len(key.client)), b.accepted.offsets)
		}
	case b.acks == 0:
		a.noteStored(b, 0) // no response gives the offsets, which only an input needs
		a.noteUnchecked("client %q produces with acks=0, and the report cannot see the records that never reached a broker", b.client)
	default:
		a.unconfirmed.fail(b.payloads)
	}
	if b.untracked && !acknowledged {
		a.untracked = true
		a.noteUnchecked("client %q has more records without an acknowledgement than the report can follow", b.client)
	}
}
