package moment

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/storage/record"
)

// exchange derives the events of one request and its response. Its methods run with the Watcher locked.
type exchange struct {
	*Watcher
	conn      *connection
	client    string
	handling  intercept.Handling
	holds     []*intercept.Hold // of the request, and later of the response
	skippedBy []*Trap
}

func (x *exchange) begin(body kmsg.Request) {
	switch req := body.(type) {
	case *kmsg.ProduceRequest:
		x.produce(req)
	case *kmsg.FetchRequest:
		x.fetch(req)
	case *kmsg.ShareFetchRequest:
		x.shareFetch(req)
	case *kmsg.ShareAcknowledgeRequest:
		x.shareAcknowledge(req)
	case *kmsg.OffsetCommitRequest:
		x.offsetCommit(req)
	case *kmsg.TxnOffsetCommitRequest:
		x.txnOffsetCommit(req)
	case *kmsg.EndTxnRequest:
		x.endTxn(req)
	case *kmsg.InitProducerIDRequest:
		x.initProducerID(req)
	case *kmsg.OffsetFetchRequest:
		x.offsetFetch(req)
	case *kmsg.MetadataRequest:
		mayCreate := req.AllowAutoTopicCreation || req.Version < 4 // older versions lack the field
		onResponse(x, func(resp *kmsg.MetadataResponse) { x.metadata(resp, mayCreate) })
	default:
		x.membership(body)
	}
}

func onResponse[R kmsg.Response](x *exchange, fn func(R)) {
	x.handling.Responded = func(resp kmsg.Response) []*intercept.Hold {
		x.mu.Lock()
		defer x.mu.Unlock()
		fn(resp.(R))
		return x.holds
	}
}

func (x *exchange) emit(step Step, e Event) {
	e.Step = step
	e.Owner = x.conn.owner
	e.UnknownOwner = x.conn.unknownOwner
	e.ClientID = x.client
	x.traps = slices.DeleteFunc(x.traps, func(t *Trap) bool { return t.spring(x, e) })
	if x.hooks == nil {
		return
	}
	reaction := x.hooks.React(e)
	x.hold(reaction.Hold, e)
	if reaction.Refusal != (intercept.Refusal{}) {
		x.handling.Refusal = reaction.Refusal
	}
}

func (x *exchange) hold(h *intercept.Hold, e Event) {
	if noResponse := e.Step == Stored && e.NoAcks; h != nil && !noResponse {
		x.holds = append(x.holds, h)
	}
}

// in returns an event in a partition whose topic is given by name or by ID.
func (x *exchange) in(topic string, id [16]byte, partition int32) Event {
	if topic == "" {
		if t := x.cluster.Image().TopicByID(id); t != nil {
			topic = t.Name
		}
	}
	return Event{Topic: topic, Partition: partition}
}

func (e Event) between(from, to int64) Event {
	e.From, e.To = from, to
	return e
}

func (x *exchange) produce(req *kmsg.ProduceRequest) {
	counts := map[testcluster.Partition]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			e := x.in(t.Topic, t.TopicID, p.Partition)
			h, err := record.ParseHeader(p.Records)
			if err == nil && req.TransactionID != nil {
				txn := x.transaction(*req.TransactionID, h.ProducerID, h.ProducerEpoch)
				put(txn.partitions, e.Where(), true)
			}
			e.Transactional = req.TransactionID != nil
			e.NoAcks = req.Acks == 0
			counts[e.Where()] = int64(h.Count)
			e.Records = int64(h.Count)
			x.emit(Sending, e)
			if e.NoAcks {
				x.emit(Stored, e)
			}
		}
	}
	onResponse(x, func(resp *kmsg.ProduceResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if e := x.in(t.Topic, t.TopicID, p.Partition); p.ErrorCode == 0 {
					e.Transactional = req.TransactionID != nil
					x.emit(Stored, e.between(p.BaseOffset, p.BaseOffset+counts[e.Where()]))
				}
			}
		}
	})
}

// subscribe handles a subscription at the coordinator, for which a client need not ask for metadata.
func (x *exchange) subscribe(group string, epoch int32, topics []string) {
	if epoch < 0 {
		x.emit(Left, Event{Group: group})
		return
	}
	for _, topic := range topics {
		x.emit(Subscribed, Event{Group: group, Topic: topic})
		if x.cluster.Image().Topic(topic) == nil {
			x.emit(TopicMissing, Event{Topic: topic})
		}
	}
}

// assigned handles an assignment of the coordinator. Only that shows the topics of a subscription by a regular expression.
func (x *exchange) assigned(group string, assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment) {
	if assignment == nil {
		return
	}
	for _, t := range assignment.Topics {
		x.emit(Subscribed, Event{Group: group, Topic: x.in("", t.TopicID, 0).Topic})
	}
}

// join handles the subscription of a member of a classic group.
func (x *exchange) join(req *kmsg.JoinGroupRequest) {
	if req.ProtocolType != "consumer" || len(req.Protocols) == 0 {
		return
	}
	var member kmsg.ConsumerMemberMetadata
	_ = member.ReadFrom(req.Protocols[0].Metadata) // the topics come first, and some clients omit later fields of their version
	for _, topic := range member.Topics {
		x.emit(Subscribed, Event{Group: req.Group, Topic: topic})
	}
}

func (x *exchange) metadata(resp *kmsg.MetadataResponse, mayCreate bool) {
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			x.emit(TopicMissing, Event{Topic: *t.Topic})
			if !mayCreate {
				x.emit(TopicAwaited, Event{Topic: *t.Topic})
			}
		}
	}
}
