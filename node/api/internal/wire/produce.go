package wire

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"

	"seedlog/storage/record"
)

// ProduceRequest is a decoded Produce request, together with the results for its response. Names and records
// point into the request frame. S is the state that the handler keeps for each partition.
type ProduceRequest[S any] struct {
	Version       int16
	Transactional bool
	TxnID         []byte
	Acks          int16
	TimeoutMs     int32
	Topics        []ProduceTopic
	Parts         []ProducePart[S] // the partitions of all topics, in request order
	ThrottleMs    int32            // the throttle time of the response
}

// ProduceTopic is one topic of a Produce request.
type ProduceTopic struct {
	RawName []byte   // the name within the request frame; up to version 12
	Name    string   // the name for the response, which the handler sets; up to version 12
	ID      [16]byte // from version 13
	Count   int      // the number of partitions
	Denied  int16    // the error code if the client may not write to the topic
}

// ProducePart is one partition of a Produce request, with its result.
type ProducePart[S any] struct {
	Topic   int // an index into ProduceRequest.Topics
	Index   int32
	Records []byte
	State   S
	ProduceResult
}

// ProduceResult is one partition of a Produce response.
type ProduceResult struct {
	Code         int16
	BaseOffset   int64
	AppendTimeMs int64
	LogStart     int64
	Message      string               // error_message, if not empty
	RecordErrors []record.RecordError // the records that failed validation
	Leader       int32                // Leader and LeaderEpoch are sent as CurrentLeader if HasLeader is set
	LeaderEpoch  int32
	HasLeader    bool
}

// Fail sets an error code and message, and clears the offsets.
func (p *ProduceResult) Fail(code int16, message string) {
	p.Code, p.Message = code, message
	p.BaseOffset = -1
	p.AppendTimeMs = -1
	p.LogStart = -1
}

// PartitionsMax limits the partitions of one Produce or Fetch request. Real clients stay far below it.
const PartitionsMax = 100_000

// ErrTooManyPartitions means that a Produce or Fetch request exceeds its limit on partitions.
var ErrTooManyPartitions = errors.New("request names too many partitions")

// Decode reads a request body, reusing q's slices. It returns ErrTooManyPartitions if the topics and
// partitions together exceed limit.
func (q *ProduceRequest[S]) Decode(body []byte, version int16, limit int) error {
	r := reader{Reader: kbin.Reader{Src: body}, flexible: version >= 9}
	q.Version = version
	q.TxnID, q.Transactional = r.nullableText()
	q.Acks = r.Int16()
	q.TimeoutMs = r.Int32()
	q.Topics = q.Topics[:0]
	q.Parts = q.Parts[:0]
	for n := r.array(2); n > 0; n-- {
		if err := q.decodeTopic(&r, limit); err != nil {
			return err
		}
	}
	r.tags(nil)
	return r.err()
}

func (q *ProduceRequest[S]) decodeTopic(r *reader, limit int) error {
	var topic ProduceTopic
	if q.Version >= 13 {
		topic.ID = r.Uuid()
	} else {
		topic.RawName = r.text()
	}
	topic.Count = r.array(5)
	if len(q.Parts)+len(q.Topics)+topic.Count >= limit {
		return ErrTooManyPartitions
	}
	for range topic.Count {
		p := ProducePart[S]{Topic: len(q.Topics), Index: r.Int32(), Records: r.nullableBytes()}
		r.tags(nil)
		p.BaseOffset = -1
		p.AppendTimeMs = -1
		p.LogStart = -1
		q.Parts = append(q.Parts, p)
	}
	r.tags(nil)
	q.Topics = append(q.Topics, topic)
	return nil
}

// Clear drops all references into the request frame.
func (q *ProduceRequest[S]) Clear() {
	q.TxnID = nil
	clear(q.Topics)
	clear(q.Parts)
}

// Encode appends the response to buf.
func (q *ProduceRequest[S]) Encode(buf []byte, endpoints []Endpoint) []byte {
	w := Writer{Buf: buf, Flexible: q.Version >= 9}
	w.Array(len(q.Topics))
	next := 0
	for i := range q.Topics {
		topic := &q.Topics[i]
		if q.Version >= 13 {
			w.UUID(topic.ID)
		} else {
			w.text(topic.Name)
		}
		w.Array(topic.Count)
		for range topic.Count {
			q.encodePart(&w, &q.Parts[next])
			next++
		}
		w.NoTags()
	}
	w.Int32(q.ThrottleMs)
	if q.Version >= 10 {
		w.endpointTags(endpoints)
	} else {
		w.NoTags()
	}
	return w.Buf
}

func (q *ProduceRequest[S]) encodePart(w *Writer, p *ProducePart[S]) {
	w.Int32(p.Index)
	w.Int16(p.Code)
	w.Int64(p.BaseOffset)
	w.Int64(p.AppendTimeMs)
	if q.Version >= 5 {
		w.Int64(p.LogStart)
	}
	if q.Version >= 8 {
		q.encodeErrors(w, p)
	}
	switch {
	case q.Version >= 10 && p.HasLeader:
		w.uvarint(1)
		w.leaderTag(0, p.Leader, p.LeaderEpoch)
	default:
		w.NoTags()
	}
}

func (q *ProduceRequest[S]) encodeErrors(w *Writer, p *ProducePart[S]) {
	w.Array(len(p.RecordErrors))
	for _, b := range p.RecordErrors {
		w.Int32(b.Index)
		w.NullableText(b.Message, b.Message == "")
		w.NoTags()
	}
	w.NullableText(p.Message, p.Message == "")
}
