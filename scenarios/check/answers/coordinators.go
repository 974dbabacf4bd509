package answers

// This file has the roles and the causes of errors in the APIs of the three coordinators. The evidence for a coordinator's state is
// a replay of its log, at each end that the log has had during the request.

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/coordinator"
	"seedlog/checker/logfile"
	"seedlog/node/coord"
	"seedlog/node/meta"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
)

// shardKind is a kind of coordinator.
type shardKind struct {
	topic string
	// id returns the key by which a result belongs to a shard, or "" if it has none.
	id func(r *result) string
	// log returns the partition of the topic that stores an id, or nil if the topic does not exist.
	log func(l *ledger.Ledger, id string) *ledger.Log
}

var (
	groups       = shardKind{coord.Topic, func(r *result) string { return r.Group }, (*ledger.Ledger).GroupLog}
	transactions = shardKind{coord.TxnTopic, func(r *result) string { return r.TransactionalID }, (*ledger.Ledger).TransactionLog}
	shares       = shardKind{meta.ShareStateTopic, shareKey, (*ledger.Ledger).ShareLog}
)

func shareKey(r *result) string {
	if !r.IsPartition {
		return ""
	}
	return coordinator.ShareKey(r.Group, r.TopicID, r.Partition)
}

// waitedForCommit reports whether the request has lasted as long as a coordinator waits for its replicas. Only the group coordinator's
// timeout varies between runs.
func (a *answer) waitedForCommit() bool {
	return a.waited(min(time.Duration(a.node.Config.OffsetsCommitTimeoutMs)*time.Millisecond, 5*time.Second))
}

// refusals returns the errors with which a coordinator of this kind says that it cannot serve now.
func (k shardKind) refusals() refusals {
	return refusals{kerr.NotCoordinator: k.elsewhere, kerr.CoordinatorLoadInProgress: k.loading, kerr.CoordinatorNotAvailable: k.cannotCommit}
}

// decides is like inMemory, for errors that only the coordinator of the result's id may return.
func (k shardKind) decides(errs ...*kerr.Error) refusals {
	return because(func(r *result) bool { return k.id(r) == "" || r.everLed(k.log(r.l, k.id(r))) }, errs...)
}

func (k shardKind) shardOf(r *result) *term { return r.steadyShard(k.log(r.l, k.id(r))) }

// elsewhere holds unless the node has had the shard steadily.
func (k shardKind) elsewhere(r *result) bool { return k.shardOf(r) == nil }

// loading holds until the shard has served a request.
func (k shardKind) loading(r *result) bool { return mayLoad(r, k.shardOf(r)) }

func mayLoad(r *result, t *term) bool { return t == nil || t.served == 0 || t.served >= r.Asked }

// cannotCommit holds if the shard's log has refused a batch, or the request has waited for the replicas.
func (k shardKind) cannotCommit(r *result) bool { return mayFailToCommit(r, k.shardOf(r)) }

func mayFailToCommit(r *result, t *term) bool {
	return t == nil || t.refused >= r.Asked || r.waitedForCommit()
}

// tooLarge is the cause of UNKNOWN_SERVER_ERROR, which a coordinator returns if its log refuses a record for its size.
func (k shardKind) tooLarge(r *result) bool { return mayBeDefective(r) && k.cannotCommit(r) }

// groupCoordinatorRefuses holds for a marker in __consumer_offsets if the group coordinator, which writes it, could not serve.
func groupCoordinatorRefuses(r *result) bool {
	t := r.steadyShard(r.log())
	return r.Topic == coord.Topic && (mayLoad(r, t) || mayFailToCommit(r, t) || tooFewInSync(r))
}

// anyShard returns a cause for a request to all shards of the node. It holds if c does for one of them.
func (k shardKind) anyShard(c func(r *result, t *term) bool) cause {
	return func(r *result) bool {
		return slices.ContainsFunc(k.logs(r.answer), func(log *ledger.Log) bool { return r.everLed(log) && c(r, r.steadyShard(log)) })
	}
}

// listRefusals returns the errors of a request that lists what all shards of the node have.
func (k shardKind) listRefusals() refusals {
	return refusals{
		kerr.CoordinatorLoadInProgress: k.anyShard(mayLoad),
		kerr.CoordinatorNotAvailable:   k.anyShard(mayFailToCommit),
	}
}

// logs returns all partitions of the coordinator's topic.
func (k shardKind) logs(a *answer) (list []*ledger.Log) {
	if topic := a.l.Metadata.Latest().Topic(k.topic); topic != nil {
		for index := range topic.Partitions {
			list = append(list, a.l.Log(topic.ID, int32(index)))
		}
	}
	return list
}

// everLed reports whether the node has led a partition at some time during the request. The partition may be nil.
func (a *answer) everLed(log *ledger.Log) bool {
	return log != nil && a.about(log.Topic, log.TopicID, log.Index).partitionEver(func(p *meta.Partition) bool { return p.Leader == a.node.ID })
}

// coordinates requires that the node has been the coordinator of the result's id. It also notes that the shard serves.
func (k shardKind) coordinates(r *result) error {
	id := k.id(r)
	if id == "" {
		return nil
	}
	log := k.log(r.l, id)
	if !r.everLed(log) {
		return errors.New("the node answers without an error, but was not the coordinator during the request")
	}

	// As in Kafka, a Heartbeat succeeds during a load too.
	t := r.steadyShard(log)
	if t != nil && t.served == 0 && t.loaded != 0 && t.loaded < r.Asked && kmsg.Key(r.Request.Key()) != kmsg.Heartbeat {
		t.served = r.processes.now()
	}
	return nil
}

// ofPartitions restricts a role to the results of partitions, for an API whose handler answers a request without any by itself.
func ofPartitions(role func(*result) error) func(*result) error {
	return func(r *result) error {
		if !r.IsPartition {
			return nil
		}
		return role(r)
	}
}

// storedEver reports whether test held for the coordinator's stored state at some time during the request. A node that has never led
// the log has no state, and must say so instead of answering as if it were empty.
func (k shardKind) storedEver(r *result, test func(ledger.Stored) bool) bool {
	id := k.id(r)
	log := k.log(r.l, id)
	if !r.everLed(log) {
		return false
	}
	if r.placed[id] || slices.ContainsFunc(log.Tips(r.node.ID, r.Asked), func(tip ledger.Tip) bool { return test(tip.Stored()) }) {
		return true
	}
	return r.wasCut(log, id) && r.r.Excuse(checker.Refusals, checker.CutCompactedLog)
}

// notePlaced fills w.placed from a Produce request.
func (w *watcher) notePlaced(x *wiretap.Exchange) {
	req, ok := x.Request.(*kmsg.ProduceRequest)
	if !ok || len(req.Topics) != 1 || req.Topics[0].Topic != coord.TxnTopic {
		return
	}
	for _, p := range req.Topics[0].Partitions {
		batches, _, _ := logfile.Scan(p.Records)
		for i := range batches {
			_, ids, _ := coordinator.Transactions(nil).Apply(&batches[i])
			for _, id := range ids {
				w.placed[id] = true
			}
		}
	}
}

// groupEver returns a cause that holds if test did for the stored group.
func groupEver(test func(r *result, g coordinator.Group) bool) cause {
	return func(r *result) bool {
		return groups.storedEver(r, func(s ledger.Stored) bool { return test(r, s.Groups[r.Group]) })
	}
}

// The kinds of stored groups.
func isShare(g coordinator.Group) bool    { return g.ShareGroup().Membership.Consumer }
func isConsumer(g coordinator.Group) bool { return g.Consumer && !g.IsStreams() }
func isStreams(g coordinator.Group) bool  { return g.Consumer && g.IsStreams() }
func isClassic(g coordinator.Group) bool {
	return !g.Consumer && !isShare(g) && (g.Classic != nil || len(g.Offsets) > 0)
}
func exists(g coordinator.Group) bool { return isClassic(g) || g.Consumer || isShare(g) }

// lacksGroup returns a cause that holds if the group was not of the given kind.
func lacksGroup(kind func(coordinator.Group) bool) cause {
	return groupEver(func(_ *result, g coordinator.Group) bool { return !kind(g) })
}

// mayHaveMembers holds unless the group was stored without members. A classic group stores a new member only with its next generation.
var mayHaveMembers = groupEver(func(_ *result, g coordinator.Group) bool {
	if isShare(g) {
		return g.ShareGroup().Membership.Size() > 0
	}
	return !g.Consumer || g.Size() > 0
})

// member is what a request says about the member of a group that sends it.
type member struct {
	id       string
	instance *string
	// generation is the generation of a classic group, or the member epoch.
	generation int32
}

func memberOf(r *result) member {
	switch req := r.Request.(type) {
	case *kmsg.HeartbeatRequest:
		return member{req.MemberID, req.InstanceID, req.Generation}
	case *kmsg.SyncGroupRequest:
		return member{req.MemberID, req.InstanceID, req.Generation}
	case *kmsg.OffsetCommitRequest:
		return member{req.MemberID, req.InstanceID, req.Generation}
	case *kmsg.TxnOffsetCommitRequest:
		return member{req.MemberID, req.InstanceID, req.Generation}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return member{req.MemberID, req.InstanceID, req.MemberEpoch}
	case *kmsg.StreamsGroupHeartbeatRequest:
		return member{req.MemberID, req.InstanceID, req.MemberEpoch}
	case *kmsg.ShareGroupHeartbeatRequest:
		return member{req.MemberID, nil, req.MemberEpoch}
	case *kmsg.OffsetFetchRequest:
		i := slices.IndexFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool { return g.Group == r.Group })
		if i >= 0 && req.Groups[i].MemberID != nil {
			return member{*req.Groups[i].MemberID, nil, req.Groups[i].MemberEpoch}
		}
	}
	return member{generation: -1}
}

// membership returns the members of the group that the request's API concerns.
func membership(r *result, g coordinator.Group) coordinator.Group {
	if kmsg.Key(r.Request.Key()) == kmsg.ShareGroupHeartbeat {
		return g.ShareGroup().Membership
	}
	return g
}

// unknownMember holds unless the member was stored, with the request's instance ID. It always holds in a classic group, which
// removes a member at once and stores that only with its next generation.
var unknownMember = groupEver(lacksMember)

func lacksMember(r *result, g coordinator.Group) bool {
	asked := memberOf(r)
	stored, ok := membership(r, g).Members[asked.id]
	otherInstance := asked.instance != nil && (stored.Instance == nil || *stored.Instance != *asked.instance)
	return !ok || otherInstance
}

// otherGeneration holds unless the member was stored with the request's generation or member epoch.
var otherGeneration = groupEver(func(r *result, g coordinator.Group) bool {
	asked := memberOf(r)
	stored, isMember := membership(r, g).Generation(asked.id)
	return !isMember || stored != asked.generation
})

// offsetPending holds if a transaction had an offset for the partition that was not yet committed or aborted.
var offsetPending = groupEver(func(r *result, g coordinator.Group) bool {
	name := r.Topic
	if log := r.l.Log(r.TopicID, 0); log != nil {
		name = log.Topic
	}
	return g.IsPending(coordinator.Partition{Topic: name, Index: r.Partition})
})

// transactionEver returns a cause that holds if test did for the stored state of the transactional id, which may be nil.
func transactionEver(test func(r *result, t *coordinator.Transaction) bool) cause {
	return func(r *result) bool {
		return transactions.storedEver(r, func(s ledger.Stored) bool { return test(r, s.Transactions[r.TransactionalID]) })
	}
}

// producerOf returns the producer ID and epoch with which a request uses the result's transactional id.
func producerOf(r *result) (id int64, epoch int16) {
	switch req := r.Request.(type) {
	case *kmsg.InitProducerIDRequest:
		return req.ProducerID, req.ProducerEpoch
	case *kmsg.AddOffsetsToTxnRequest:
		return req.ProducerID, req.ProducerEpoch
	case *kmsg.EndTxnRequest:
		return req.ProducerID, req.ProducerEpoch
	case *kmsg.AddPartitionsToTxnRequest:
		for _, t := range req.Transactions {
			if t.TransactionalID == r.TransactionalID {
				return t.ProducerID, t.ProducerEpoch
			}
		}
		return req.ProducerID, req.ProducerEpoch
	}
	return -1, -1
}

var (
	unknownTransaction = transactionEver(func(_ *result, t *coordinator.Transaction) bool { return t == nil })

	otherProducer = transactionEver(func(r *result, t *coordinator.Transaction) bool {
		id, _ := producerOf(r)
		return t == nil || t.ProducerID != id
	})

	otherProducerEpoch = transactionEver(func(r *result, t *coordinator.Transaction) bool {
		id, epoch := producerOf(r)
		return t != nil && (t.ProducerID != id || t.ProducerEpoch != epoch)
	})

	notOngoing = transactionEver(func(_ *result, t *coordinator.Transaction) bool { return !t.Ongoing() })

	// transactionEnding holds while a transaction waits for its markers.
	transactionEnding = transactionEver(func(_ *result, t *coordinator.Transaction) bool { return t.Prepared() })
)

// transactionChanged holds if the stored state of the transactional id changed during the request.
func transactionChanged(r *result) bool {
	log := r.l.TransactionLog(r.TransactionalID)
	return r.everLed(log) && slices.ContainsFunc(log.Tips(r.node.ID, r.Asked), func(tip ledger.Tip) bool {
		return tip.Stored().Transactions[r.TransactionalID] != log.Tip(r.node.ID).Stored().Transactions[r.TransactionalID]
	})
}

// ofTransactions are the errors of the requests that a producer sends within a transaction.
var ofTransactions = join(transactions.refusals(), denied(kerr.TransactionalIDAuthorizationFailed), defective(kerr.InvalidRequest), refusals{
	kerr.UnknownServerError:       transactions.tooLarge,
	kerr.InvalidProducerIDMapping: otherProducer,
	kerr.InvalidProducerEpoch:     otherProducerEpoch,
	kerr.ProducerFenced:           otherProducerEpoch,
	kerr.ConcurrentTransactions:   either(transactionEnding, transactionChanged),
})

// ofGroups are the errors of all requests to a group's coordinator.
var ofGroups = join(groups.refusals(), denied(kerr.GroupAuthorizationFailed), defective(kerr.InvalidGroupID), refusals{
	kerr.UnknownServerError: groups.tooLarge,
})

// ofShareState are the errors of all requests to the share coordinator.
var ofShareState = join(shares.refusals(), denied(kerr.ClusterAuthorizationFailed), defective(kerr.InvalidRequest), refusals{
	kerr.UnknownTopicOrPartition: unknownTopic,
	kerr.UnknownServerError:      shares.tooLarge,
})
