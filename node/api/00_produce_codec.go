package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"

	"seedlog/node/internal/rpc/txnrpc"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// produceRequest is a decoded Produce request, together with the results for its response. Names and records
// point into the request frame. S is the state that the handler keeps for each partition.
type produceRequest struct {
	version       int16
	transactional bool
	txnID         []byte
	acks          int16
	timeoutMs     int32
	topics        []produceTopic
	parts         []producePart // of all topics, in order
	throttleMs    int32         // the throttle time of the response
}

type produceTopic struct {
	frame  []byte   // the name within the request frame; up to version 12
	name   string   // the name for the response, which the handler sets; up to version 12
	id     [16]byte // from version 13
	count  int      // the number of partitions
	denied int16    // the error code if the client may not write to the topic
}

type producePart struct {
	topic   int // an index into ProduceRequest.Topics
	index   int32
	records []byte
	txn     *txnrpc.Write // of a transactional batch
	produceResult
}

// produceResult is one partition of a Produce response.
type produceResult struct {
	code         int16
	baseOffset   int64
	appendTimeMs int64
	logStart     int64
	message      string               // error_message, if not empty
	bad          []record.RecordError // the records that failed validation
	leader       int32                // Leader and LeaderEpoch are sent as CurrentLeader if HasLeader is set
	leaderEpoch  int32
	tellLeader   bool

	// What the answer waits for.
	part     *replica.Partition // nil: nothing
	required int64              // until this offset is committed, or synced
	epoch    int32              // in which it was appended
	onlySync bool               // synced will do (acks=1)
}

// partitionsMax limits the partitions of one Produce or Fetch request. Real clients stay far below it.
const partitionsMax = 100_000

var errTooManyPartitions = errors.New("request names too many partitions")

// decode reads a request body, reusing q's slices. It returns ErrTooManyPartitions if the topics and
// partitions together exceed limit.
func (q *produceRequest) decode(body []byte, version int16, most int) error {
	r := wireReader{Reader: kbin.Reader{Src: body}, flexible: version >= 9}
	q.version = version
	q.txnID, q.transactional = r.nullableText()
	q.acks = r.Int16()
	q.timeoutMs = r.Int32()
	q.topics, q.parts = q.topics[:0], q.parts[:0]
	for n := r.array(2); n > 0; n-- {
		if err := q.decodeTopic(&r, most); err != nil {
			return err
		}
	}
	r.tags(nil)
	return r.err()
}

func (q *produceRequest) decodeTopic(r *wireReader, most int) error {
	var topic produceTopic
	if q.version >= 13 {
		topic.id = r.Uuid()
	} else {
		topic.frame = r.text()
	}
	topic.count = r.array(5)
	if len(q.parts)+len(q.topics)+topic.count >= most {
		return errTooManyPartitions
	}
	for range topic.count {
		p := producePart{topic: len(q.topics), index: r.Int32(), records: r.nullableBytes()}
		r.tags(nil)
		p.baseOffset, p.appendTimeMs, p.logStart = -1, -1, -1
		q.parts = append(q.parts, p)
	}
	r.tags(nil)
	q.topics = append(q.topics, topic)
	return nil
}

// forget drops all references into the request frame.
func (q *produceRequest) forget() {
	q.txnID = nil
	clear(q.topics)
	clear(q.parts)
}

// encode appends the response to buf.
func (q *produceRequest) encode(buf []byte, endpoints []endpoint) []byte {
	w := wireWriter{buf: buf, flexible: q.version >= 9}
	w.array(len(q.topics))
	next := 0
	for i := range q.topics {
		topic := &q.topics[i]
		if q.version >= 13 {
			w.uuid(topic.id)
		} else {
			w.text(topic.name)
		}
		w.array(topic.count)
		for range topic.count {
			q.encodePart(&w, &q.parts[next])
			next++
		}
		w.noTags()
	}
	w.int32(q.throttleMs)
	if q.version >= 10 {
		w.endpointTags(endpoints)
	} else {
		w.noTags()
	}
	return w.buf
}

func (q *produceRequest) encodePart(w *wireWriter, p *producePart) {
	w.int32(p.index)
	w.int16(p.code)
	w.int64(p.baseOffset)
	w.int64(p.appendTimeMs)
	if q.version >= 5 {
		w.int64(p.logStart)
	}
	if q.version >= 8 {
		q.encodeErrors(w, p)
	}
	switch {
	case q.version >= 10 && p.tellLeader:
		w.uvarint(1)
		w.leaderTag(0, p.leader, p.leaderEpoch)
	default:
		w.noTags()
	}
}

func (q *produceRequest) encodeErrors(w *wireWriter, p *producePart) {
	w.array(len(p.bad))
	for _, b := range p.bad {
		w.int32(b.Index)
		w.nullableText(b.Message, b.Message == "")
		w.noTags()
	}
	w.nullableText(p.message, p.message == "")
}
