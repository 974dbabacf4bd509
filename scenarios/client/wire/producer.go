package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Producer is a producer's identity, and builds the requests that carry it. TxnID is empty for an idempotent producer.
type Producer struct {
	TxnID string
	ID    int64
	Epoch int16
}

// NewProducer returns a producer that has no producer ID yet.
func NewProducer(txnID string) Producer { return Producer{txnID, -1, -1} }

// Init asks for a producer ID, or for the next epoch. timeout is that of the producer's transactions.
func (p Producer) Init(version int16, timeout time.Duration) *kmsg.InitProducerIDRequest {
	req := &kmsg.InitProducerIDRequest{Version: version, TransactionTimeoutMillis: ms(timeout), ProducerID: p.ID, ProducerEpoch: p.Epoch}
	if p.TxnID != "" {
		req.TransactionalID = &p.TxnID
	}
	return req
}

// Adopt takes the producer ID and epoch from a successful response to Init, or to End from version 5.
func (p *Producer) Adopt(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		p.ID, p.Epoch = r.ProducerID, r.ProducerEpoch
	case *kmsg.EndTxnResponse:
		p.ID, p.Epoch = r.ProducerID, r.ProducerEpoch
	}
}

// AddPartitions adds partitions of a topic to the transaction, in a version up to 3.
func (p Producer) AddPartitions(version int16, topic string, indexes ...int32) *kmsg.AddPartitionsToTxnRequest {
	topics := []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: indexes}}
	return &kmsg.AddPartitionsToTxnRequest{Version: version, TransactionalID: p.TxnID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Topics: topics}
}

// AddOffsets adds a group to the transaction.
func (p Producer) AddOffsets(version int16, group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{Version: version, TransactionalID: p.TxnID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: group}
}

// Commit commits one offset for partitions of a topic in the transaction, on behalf of a member.
func (p Producer) Commit(version int16, m Member, topic string, id [16]byte, offset int64, indexes ...int32) *kmsg.TxnOffsetCommitRequest {
	rt := kmsg.TxnOffsetCommitRequestTopic{Topic: topic, TopicID: id}
	for _, index := range indexes {
		rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: index, Offset: offset, LeaderEpoch: -1})
	}
	return &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: p.TxnID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
		Group: m.Group, MemberID: m.ID, InstanceID: m.Instance, Generation: m.Generation, Topics: []kmsg.TxnOffsetCommitRequestTopic{rt},
	}
}

// End commits or aborts the transaction.
func (p Producer) End(version int16, commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: version, TransactionalID: p.TxnID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit}
}

// ActiveProducer is a producer as DescribeProducers shows it.
type ActiveProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// AbortHanging aborts a producer's open transaction in one partition, as kafka-transactions.sh does.
func AbortHanging(p ActiveProducer, topic string, index int32) *kmsg.WriteTxnMarkersRequest {
	return &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.ProducerID, ProducerEpoch: int16(p.ProducerEpoch), CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{index}}},
	}}}
}
