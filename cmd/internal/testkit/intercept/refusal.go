package intercept

// A refused topic is taken out of the Produce request, and its error is added to the response. The broker therefore
// stores nothing, and checks the sequence numbers of later batches as after a refusal of its own.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// abortableSince is the first version of Produce whose clients know TRANSACTION_ABORTABLE (KIP-890).
const abortableSince = 11

// Refusal refuses the records of a Produce request. The zero value refuses nothing.
type Refusal struct {
	// Topic is empty for all topics of the request.
	Topic string
	Code  int16
	// Abort replaces Code by an error after which a producer must abort its transaction, and may then go on. It
	// applies only to transactional requests.
	Abort bool
}

// codeFor returns zero if the refusal does not apply to the request.
func (f Refusal) codeFor(req *kmsg.ProduceRequest) int16 {
	switch {
	case req.Acks == 0, f.Abort && req.TransactionID == nil:
		return 0
	case !f.Abort:
		return f.Code
	case req.Version >= abortableSince:
		return kerr.TransactionAbortable.Code
	}
	return kerr.InvalidRecord.Code
}

// admit returns the frame that the broker gets for a request.
func (i *Interceptor) admit(r *Request, frame []byte) []byte {
	req, ok := r.Body.(*kmsg.ProduceRequest)
	if !ok {
		return frame
	}
	for _, h := range r.handlings {
		if rest := i.refuse(r, req, h.Refusal); rest != nil {
			return rest
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for at, rule := range i.rules {
		refusal := Refusal{rule.Topic, rule.Action.Refuse, rule.Action.Abort}
		applies := refusal.codeFor(req) != 0 && rule.matchesClient(r) && slices.ContainsFunc(req.Topics, i.isTopic(rule.Topic))
		if applies && !rule.spares() {
			i.hit(at, r)
			return i.refuse(r, req, refusal)
		}
	}
	return frame
}

func (i *Interceptor) isTopic(name string) func(kmsg.ProduceRequestTopic) bool {
	return func(t kmsg.ProduceRequestTopic) bool {
		return name == "" || t.Topic == name || (t.Topic == "" && t.TopicID == i.topicID(name))
	}
}

// refuse fills r.refused, and returns the frame of the remaining request. It returns nil if the refusal does not apply.
func (i *Interceptor) refuse(r *Request, req *kmsg.ProduceRequest, f Refusal) []byte {
	code := f.codeFor(req)
	rest := *req
	if code == 0 {
		return nil
	}
	rest.Topics = nil
	for _, t := range req.Topics {
		if !i.isTopic(f.Topic)(t) {
			rest.Topics = append(rest.Topics, t)
			continue
		}
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			result := kmsg.NewProduceResponseTopicPartition()
			result.Partition = p.Partition
			result.ErrorCode = code
			result.BaseOffset = -1
			topic.Partitions = append(topic.Partitions, result)
		}
		r.refused = append(r.refused, topic)
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(r.ClientID)).AppendRequest(nil, &rest, int32(r.correlation))
}
