package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TxnCommit is a TxnOffsetCommit whose topics all have their names filled in. The reply is
// a *kmsg.TxnOffsetCommitResponse in the order of the request. The offsets are pending until
// [Shard.ReplayMarker] ends the producer's transaction.
type TxnCommit struct {
	Ticket Ticket
	Req    *kmsg.TxnOffsetCommitRequest
}

func (TxnCommit) isCommand() {}

// Producer identifies the producer whose transaction a batch belongs to.
type Producer struct {
	ID    int64
	Epoch int16
}

// versionTxnCommitErrors is the first version of TxnOffsetCommit whose response may carry GROUP_ID_NOT_FOUND
// or STALE_MEMBER_EPOCH.
const versionTxnCommitErrors = 6

func (s *Shard) txnCommit(c TxnCommit) {
	req := plainCommit(c.Req)
	code := s.checkTxnCommit(req)
	if c.Req.Version < versionTxnCommitErrors && (code == kerr.GroupIDNotFound.Code || code == kerr.StaleMemberEpoch.Code) {
		code = codeIllegalGeneration
	}
	producer := &Producer{c.Req.ProducerID, c.Req.ProducerEpoch}
	s.storeOffsets(c.Ticket, req, code, producer, func(r *kmsg.OffsetCommitResponse) any { return txnCommitResponse(c.Req.Version, r) })
}

// checkTxnCommit validates the member id and generation of a TxnOffsetCommit (KIP-447). A request that has
// neither is accepted here, so only the check of the producer epoch can stop a zombie producer.
func (s *Shard) checkTxnCommit(req *kmsg.OffsetCommitRequest) int16 {
	g := s.groups[req.Group]
	namesNoMember := req.MemberID == "" && req.InstanceID == nil
	switch {
	case !g.commitsOffsets():
		return kerr.GroupIDNotFound.Code
	case req.Generation < 0 && (g == nil || namesNoMember):
		return codeNone
	case g == nil:
		return kerr.GroupIDNotFound.Code
	case g.hosted() != nil:
		return g.hosted().CheckCommit(s.image(), req)
	case req.Generation < 0 && g.state == Empty:
		return codeNone
	}
	if code := g.check(req.MemberID, req.InstanceID); code != codeNone {
		return code
	}
	if req.Generation != g.generation {
		return codeIllegalGeneration
	}
	return codeNone
}

// plainCommit converts a TxnOffsetCommit to an OffsetCommit with the same member and offsets.
func plainCommit(txn *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	req := &kmsg.OffsetCommitRequest{Version: 10, Group: txn.Group, Generation: txn.Generation, MemberID: txn.MemberID, InstanceID: txn.InstanceID}
	for _, t := range txn.Topics {
		rt := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			})
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func txnCommitResponse(version int16, plain *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	r := &kmsg.TxnOffsetCommitResponse{Version: version}
	for _, t := range plain.Topics {
		rt := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
		}
		r.Topics = append(r.Topics, rt)
	}
	return r
}
