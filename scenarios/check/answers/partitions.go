package answers

// This file has the roles and the causes of errors in the APIs that a partition's replicas serve.

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/node/partition"
	"seedlog/node/replica/producersync"
	"seedlog/node/tagged"
	"seedlog/scenarios/observers/ledger"
)

// ofReplicas are the errors that all these APIs can return.
var ofReplicas = join(unknownTopics, denied(kerr.TopicAuthorizationFailed), refusals{
	kerr.NotLeaderForPartition: notLeader,
	kerr.KafkaStorageError:     storageFailed,
})

// ofLeaderEpochs are the errors of an API whose request has the leader epoch that the client knows (KIP-320).
var ofLeaderEpochs = refusals{kerr.FencedLeaderEpoch: epochFenced, kerr.UnknownLeaderEpoch: epochUnknown}

// log returns the history of the result's partition, as of the start of the request or else its end. It returns nil for an unknown partition.
func (r *result) log() *ledger.Log {
	for _, v := range []*ledger.Version{r.during[0], r.during[len(r.during)-1]} {
		if topic := r.topicIn(v.Image); topic.Partition(r.Partition) != nil {
			return r.l.Log(topic.ID, r.Partition)
		}
	}
	return nil
}

// useQueriedTopic gives the result of a replica's query for producer state the topic ID of that query. Such a query is part of a
// ListOffsets request, whose topic name may by now belong to another topic.
func (r *result) useQueriedTopic() {
	req, ok := r.Request.(*kmsg.ListOffsetsRequest)
	if !ok {
		return
	}
	for _, t := range req.Topics {
		for i := range t.Partitions {
			if query, asked := producersync.Asked(&t.Partitions[i]); asked && t.Topic == r.Topic && t.Partitions[i].Partition == r.Partition {
				r.TopicID = query.TopicID
			}
		}
	}
}

// leads requires that the node has led the result's partition.
func leads(r *result) error {
	if r.IsPartition && !r.partitionEver(func(p *meta.Partition) bool { return p.Leader == r.node.ID }) {
		return errors.New("the node answers without an error, but did not lead the partition during the request")
	}
	return nil
}

// hosts requires that the node has had a replica of the result's partition.
func hosts(r *result) error {
	if r.IsPartition && !r.partitionEver(func(p *meta.Partition) bool { return slices.Contains(p.Replicas, r.node.ID) }) {
		return errors.New("the node answers without an error, but had no replica of the partition during the request")
	}
	return nil
}

// inAskedEpoch returns a role that also requires the leader epoch that the request names.
func inAskedEpoch(role func(*result) error) func(*result) error {
	return func(r *result) error {
		if epoch, _ := r.askedEpoch(); epoch >= 0 && !r.partitionEver(func(p *meta.Partition) bool { return p.LeaderEpoch == epoch }) {
			return errors.New("the node answers without an error, but was not in the requested leader epoch during the request")
		}
		return role(r)
	}
}

// mayListOffsets requires the role that a ListOffsets request needs. Only tools and other replicas may ask a follower.
func mayListOffsets(r *result) error {
	if r.Request.(*kmsg.ListOffsetsRequest).ReplicaID != consumerReplica {
		return hosts(r)
	}
	return leads(r)
}

// mayServeFetch requires the role that a Fetch request needs. A consumer may read from a follower from version 11 on (KIP-392).
func mayServeFetch(r *result) error {
	if r.Request.GetVersion() < 11 {
		return leads(r)
	}
	return hosts(r)
}

// notLeader holds unless the node has led the partition steadily. A leader that is elected after a loss takes no writes until the
// controller has recorded its recovery, and then its offset gap. After an offline repair, only the log's folder shows the loss.
func notLeader(r *result) bool {
	t := r.steadyTerm(r.log())
	return t == nil || t.gapOpened >= r.Asked || r.partitionEver(recoversFromLoss)
}

func recoversFromLoss(p *meta.Partition) bool {
	return p.LeaderRecoveryState != 0 || p.Removals.Loss.Pending()
}

// notFollower holds if a Fetch names a follower that was not a replica, or had registered again.
func notFollower(r *result) bool {
	req := r.Request.(*kmsg.FetchRequest)
	id, epoch := fetcherOf(req)
	if id < 0 {
		return false
	}
	registeredAgain := r.during.ever(func(image *meta.Image) bool {
		b := image.Broker(id)
		return b != nil && epoch != -1 && b.Epoch > epoch
	})
	return registeredAgain || r.partitionEver(func(p *meta.Partition) bool { return id == p.Leader || !slices.Contains(p.Replicas, id) })
}

// fetcherOf returns the replica ID and the broker epoch in a Fetch request. Each may be -1.
func fetcherOf(req *kmsg.FetchRequest) (id int32, epoch int64) {
	if req.Version >= 15 {
		return req.ReplicaState.ID, req.ReplicaState.Epoch
	}
	return req.ReplicaID, -1
}

// markerOfOtherEpoch holds if a coordinator has bound its marker to a leader epoch, and the partition had another one. The tagged field
// has a serial number, and then an epoch for each partition.
func markerOfOtherEpoch(r *result) bool {
	for _, marker := range r.Request.(*kmsg.WriteTxnMarkersRequest).Markers {
		for _, t := range marker.Topics {
			i := slices.Index(t.Partitions, r.Partition)
			if value := tagged.MarkerAttempt.Value(&t.UnknownTags); t.Topic == r.Topic && i >= 0 && len(value) == 8+4*len(t.Partitions) {
				bound := int32(binary.BigEndian.Uint32(value[8+4*i:]))
				return r.partitionEver(func(p *meta.Partition) bool { return p.LeaderEpoch != bound })
			}
		}
	}
	return false
}

// storageFailed holds if the node has had a reason not to use the partition's log. A read finds damaged bytes before the node reports them.
// A node that has restarted without a replica's folder creates none until the controller knows of the loss, and reports that only if
// the replica was electable.
func storageFailed(r *result) bool {
	log := r.log()
	lackedFolder := log != nil && r.node.Boots > 1 && !r.node.loadedAtStart[log]
	return r.node.storageFailed(log) || lackedFolder || r.node.DiskLostData() || r.node.Disk.HadFlaws("/")
}

// fetched returns the result's partition in its Fetch request. It returns nil if the request leaves that partition to its fetch session,
// or has it twice.
func (r *result) fetched() (found *kmsg.FetchRequestTopicPartition) {
	for _, t := range r.Request.(*kmsg.FetchRequest).Topics {
		for i := range t.Partitions {
			if t.Topic != r.Topic || t.TopicID != r.TopicID || t.Partitions[i].Partition != r.Partition {
				continue
			}
			if found != nil {
				return nil
			}
			found = &t.Partitions[i]
		}
	}
	return found
}

// askedEpoch returns the leader epoch that the request has for the result's partition. The epoch is -1 if the client does not check it.
// It is also -1 if the request does not tell, and then known is false.
func (r *result) askedEpoch() (epoch int32, known bool) {
	var epochs []int32
	note := func(topic string, index, epoch int32) {
		if topic == r.Topic && index == r.Partition {
			epochs = append(epochs, epoch)
		}
	}
	switch req := r.Request.(type) {
	case *kmsg.FetchRequest:
		if p := r.fetched(); p != nil && p.CurrentLeaderEpoch != partition.RepairEpoch {
			return p.CurrentLeaderEpoch, true
		}
	case *kmsg.ListOffsetsRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				note(t.Topic, p.Partition, p.CurrentLeaderEpoch)
			}
		}
	case *kmsg.OffsetForLeaderEpochRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				note(t.Topic, p.Partition, p.CurrentLeaderEpoch)
			}
		}
	}
	if len(slices.Compact(epochs)) != 1 {
		return -1, false
	}
	return epochs[0], true
}

// epochFenced holds if the partition had a later leader epoch than the request.
func epochFenced(r *result) bool {
	asked, known := r.askedEpoch()
	return !known || (asked != -1 && r.partitionEver(func(p *meta.Partition) bool { return p.LeaderEpoch > asked }))
}

// epochUnknown holds if the node had not reached the request's leader epoch.
func epochUnknown(r *result) bool {
	asked, known := r.askedEpoch()
	if !known {
		return true
	}
	t := r.steadyTerm(r.log())
	return asked >= 0 && (t == nil || t.epoch < asked)
}

// outOfRange holds unless a steady leader had the fetch offset between its log start and a high watermark that it had shown to a client.
func outOfRange(r *result) bool {
	log, asked := r.log(), r.fetched()
	t := r.steadyTerm(log)
	if t == nil || asked == nil {
		return true
	}
	return asked.FetchOffset < startOf(log, t) || asked.FetchOffset > t.committed.before(r.Asked) || asked.LastFetchedEpoch > t.epoch
}

// startOf returns the highest log start offset of any replica, during a term. An aged log has begun above 0.
func startOf(log *ledger.Log, t *term) int64 {
	if len(log.Batches) == 0 {
		return max(log.Start, t.start)
	}
	return max(log.Start, log.Batches[0].Base)
}

// newLeader holds until a leader has shown a high watermark at or above the start of its epoch (KIP-207).
func newLeader(r *result) bool {
	t := r.steadyTerm(r.log())
	return t == nil || t.committed.before(r.Asked) < t.start
}

// following holds if the node was not the leader.
func following(r *result) bool { return r.steadyTerm(r.log()) == nil }

// tooFewInSync holds if the partition's ISR was smaller than min.insync.replicas.
func tooFewInSync(r *result) bool {
	return r.during.ever(func(image *meta.Image) bool {
		p := r.partitionIn(image)
		if p == nil || len(p.ISR) == len(p.Replicas) {
			return false
		}
		own := image.Config(meta.TopicResource, r.topicIn(image).Name).Map()
		return len(p.ISR) < int(r.node.SettingsIn(image).Topic(own).MinInsyncReplicas)
	})
}

// ofProducer holds if the batch has a producer ID. The checks of sequences and transactions judge the errors that depend on its state.
func ofProducer(r *result) bool {
	for _, t := range r.Request.(*kmsg.ProduceRequest).Topics {
		for _, p := range t.Partitions {
			var batch kmsg.RecordBatch
			if t.Topic == r.Topic && t.TopicID == r.TopicID && p.Partition == r.Partition && (batch.ReadFrom(p.Records) != nil || batch.ProducerID != -1) {
				return true
			}
		}
	}
	return false
}

// inTransaction holds if a Produce request has a transactional id.
func inTransaction(r *result) bool { return r.Request.(*kmsg.ProduceRequest).TransactionID != nil }

// inSession holds if a Fetch request continues a fetch session.
func inSession(r *result) bool { return r.Request.(*kmsg.FetchRequest).SessionEpoch != -1 }

// isAcknowledgement holds for the result of a share group's acknowledgements. As in Kafka, a leader that has not loaded the
// share-partition calls it unknown.
func isAcknowledgement(r *result) bool {
	return r.Acknowledgement || kmsg.Key(r.Request.Key()) == kmsg.ShareAcknowledge
}

// leaderless holds if the node had no leader to name for the partition. It names none that is fenced, and does not name itself while it
// sends its clients away.
func leaderless(r *result) bool {
	return r.node.sendsClientsAway(r.Asked) || unknownTopic(r) || r.during.ever(func(image *meta.Image) bool {
		p := r.partitionIn(image)
		return p != nil && !serving(image, p.Leader)
	})
}

// serving reports whether a broker is registered and not fenced.
func serving(image *meta.Image, id int32) bool {
	b := image.Broker(id)
	return b != nil && !b.Fenced
}
