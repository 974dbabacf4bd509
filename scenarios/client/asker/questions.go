package asker

import (
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/scenarios/client/wire"
)

// question draws a request about something that is known.
func (k *Known) question(rng *rand.Rand) kmsg.Request {
	switch kind := rng.IntN(8); {
	case kind < 3 && len(k.partitions) > 0:
		return aboutPartition(rng, pick(rng, k.partitions...))
	case kind < 5 && len(k.groups) > 0:
		return aboutGroup(rng, pick(rng, k.groups...))
	case kind < 6 && len(k.transactionalIDs) > 0:
		return aboutTransaction(rng, pick(rng, k.transactionalIDs...))
	}
	return aboutBroker(rng)
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// version draws a version in the given range.
func version(rng *rand.Rand, least, most int) int16 { return int16(least + rng.IntN(most-least+1)) }

func aboutBroker(rng *rand.Rand) kmsg.Request {
	switch rng.IntN(10) {
	case 0, 1, 2:
		return &kmsg.MetadataRequest{Version: version(rng, 10, 13)}
	case 3, 4, 5:
		return &kmsg.ListGroupsRequest{Version: version(rng, 0, 5)}
	case 6, 7:
		return &kmsg.ListTransactionsRequest{Version: version(rng, 0, 2), DurationFilterMillis: -1}
	}
	return pick[kmsg.Request](rng,
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000},
		&kmsg.DescribeClusterRequest{Version: version(rng, 0, 2), EndpointType: 1},
		&kmsg.DescribeLogDirsRequest{Version: version(rng, 1, 5)},
		&kmsg.ListConfigResourcesRequest{Version: 1},
		&kmsg.DescribeClientQuotasRequest{Version: version(rng, 0, 1)},
		&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 200},
	)
}

func aboutPartition(rng *rand.Rand, p partition) kmsg.Request {
	// The leader epoch is the known one, a neighbour of it, or none.
	current := pick(rng, -1, -1, p.epoch, p.epoch, p.epoch+1, max(p.epoch-1, 0))
	switch rng.IntN(11) {
	case 0, 1, 2, 3:
		const latest, earliest, largest = -1, -2, -3
		timestamp := pick(rng, latest, latest, earliest, largest, p.timestamp, max(p.timestamp-rng.Int64N(1000), 0))
		req := wire.ListOffsets(version(rng, 7, 10), p.topic, p.index, timestamp)
		req.IsolationLevel = pick[int8](rng, 0, 0, 1)
		req.Topics[0].Partitions[0].CurrentLeaderEpoch = current
		return req
	case 4, 5:
		return wire.EpochEnds(version(rng, 2, 4), p.topic, p.index, current, max(p.epoch+1-rng.Int32N(6), 0))
	case 6, 7:
		req, asked := wire.Fetch(version(rng, 10, 17), p.topic, p.id, p.index, max(p.end-rng.Int64N(3), 0))
		req.MaxBytes = 1
		asked.CurrentLeaderEpoch = current
		return req
	case 8:
		return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: p.topic, Partitions: []int32{p.index}}}}
	case 9:
		topics := []kmsg.DescribeLogDirsRequestTopic{{Topic: p.topic, Partitions: []int32{p.index}}}
		return &kmsg.DescribeLogDirsRequest{Version: version(rng, 1, 5), Topics: topics}
	}
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.topic}
	return &kmsg.DescribeConfigsRequest{Version: version(rng, 1, 4), Resources: []kmsg.DescribeConfigsRequestResource{resource}}
}

func aboutGroup(rng *rand.Rand, group string) kmsg.Request {
	const ofGroup = 0
	stable := rng.IntN(2) == 0
	allOffsets := []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}
	return pick[kmsg.Request](rng,
		wire.FindCoordinator(version(rng, 1, 3), ofGroup, group),
		&kmsg.OffsetFetchRequest{Version: version(rng, 2, 7), Group: group, RequireStable: stable},
		&kmsg.OffsetFetchRequest{Version: version(rng, 8, 10), Groups: allOffsets, RequireStable: stable},
		&kmsg.DescribeGroupsRequest{Version: version(rng, 4, 6), Groups: []string{group}},
		&kmsg.ConsumerGroupDescribeRequest{Version: version(rng, 0, 1), Groups: []string{group}},
		&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{group}},
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}},
		&kmsg.HeartbeatRequest{Version: version(rng, 0, 4), Group: group, MemberID: ClientID, Generation: 1},
	)
}

func aboutTransaction(rng *rand.Rand, id string) kmsg.Request {
	const ofTransaction = 1
	if rng.IntN(3) == 0 {
		return wire.FindCoordinator(version(rng, 1, 3), ofTransaction, id)
	}
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}
}
