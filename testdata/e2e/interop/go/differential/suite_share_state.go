package main

import (
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareStateAllowed = []allowance{
	{"settings of __share_group_state", "retention.bytes*", "Seedlog keeps a broker's log.retention.bytes from deleting share state."},
	{"*after a delayed release", "*DeliveryState: seedlog=2 kafka=0", "In Kafka a release with a higher delivery count undoes an acceptance."},
	{"*after a repeated initialization", "*", "Seedlog takes an initialization in the same state epoch for a duplicate, once a leader has written."},
	{"ReadShareGroupStateSummary *", "*LeaderEpoch: seedlog=3 kafka=0",
		"Seedlog stores the leader's fence in the snapshot of an initialization. Kafka keeps it only in memory."},
	{"*a range that ends before it begins", "*ErrorCode: seedlog=INVALID_REQUEST kafka=*", "Kafka does not validate state batches."},
}

// shareState talks to the share coordinator as group coordinators and partition leaders do.
func shareState(p *pair) {
	p.create("a", 2, "")
	findShareCoordinators(p)
	request := func(name string, key kmsg.Key, version int16, partition string) {
		p.send(name, key, version, `GroupID:~g Topics:[{TopicID:$id-a Partitions:[{`+partition+`}]}]`)
	}
	show := func(name string, leaderEpoch int) {
		request(name, kmsg.ReadShareGroupStateSummary, 1, ``)
		request(name, kmsg.ReadShareGroupState, 0, fmt.Sprint(`LeaderEpoch:`, leaderEpoch))
	}
	write := func(name, partition string) {
		request(name, kmsg.WriteShareGroupState, 1, partition)
		show("after "+name, 3)
	}
	initialize := func(name, partition string) {
		request(name, kmsg.InitializeShareGroupState, 0, partition)
		show("after "+name, 3)
	}
	const current = `StateEpoch:2 LeaderEpoch:3 `
	write("no state", current)
	initialize("no start offset", `StateEpoch:2 StartOffset:-1`)
	initialize("a start offset in the same epoch", `StateEpoch:2 StartOffset:9`)
	initialize("a lower start offset in the same epoch", `StateEpoch:2 StartOffset:5`)
	initialize("an old state epoch", `StateEpoch:1`)
	show("an old leader epoch", 2)
	write("an old leader epoch", `StateEpoch:2 LeaderEpoch:2 StartOffset:99`)
	write("an old state epoch", `StateEpoch:1 LeaderEpoch:3 StartOffset:99`)
	write("higher epochs", `StateEpoch:7 LeaderEpoch:7 StartOffset:5`)
	write("two ranges", current+`StartOffset:5 DeliveryCompleteCount:3 StateBatches:[`+stateBatch(5, 14, 0, 1)+stateBatch(20, 22, 2, 1)+`]`)
	overlapping := stateBatch(8, 9, 4, 1) + stateBatch(13, 19, 0, 2) + stateBatch(23, 24, 2, 1)
	write("overlaps", current+`StartOffset:5 DeliveryCompleteCount:2 StateBatches:[`+overlapping+`]`)
	write("a start offset inside a range", current+`StartOffset:9 DeliveryCompleteCount:6`)
	write("a lower start offset", current+`StartOffset:6 DeliveryCompleteCount:9 StateBatches:[`+stateBatch(6, 10, 4, 1)+`]`)
	request("without the count", kmsg.WriteShareGroupState, 0, current+`StartOffset:11`)
	request("without the count", kmsg.ReadShareGroupStateSummary, 0, ``)
	write("a delayed release", current+`StartOffset:11 StateBatches:[`+stateBatch(20, 24, 0, 3)+`]`)
	initialize("a repeated initialization", `StateEpoch:2 StartOffset:5`)
	initialize("a new state epoch", `StateEpoch:3 StartOffset:1`)
	request("a range that ends before it begins", kmsg.WriteShareGroupState, 1, `StateEpoch:3 LeaderEpoch:3 StateBatches:[`+stateBatch(9, 8, 0, 1)+`]`)
	for _, name := range []string{"a deletion", "another deletion"} {
		request(name, kmsg.DeleteShareGroupState, 0, ``)
		show("after "+name, 3)
	}
	request("negative", kmsg.InitializeShareGroupState, 0, `StateEpoch:-1`)
	oddShareRequests(p)
}

func stateBatch(first, last, state, count int) string {
	return fmt.Sprintf(`{FirstOffset:%d LastOffset:%d DeliveryState:%d DeliveryCount:%d}`, first, last, state, count)
}

func findShareCoordinators(p *pair) {
	key := func(b *broker) string {
		id := b.vars["$id-a"].([16]byte)
		return `CoordinatorType:2 CoordinatorKeys:['~g:` + base64.RawURLEncoding.EncodeToString(id[:]) + `:0']`
	}
	p.each(func(b *broker) {
		b.retry(kmsg.FindCoordinator, 6, key(b))
		b.retry(kmsg.ReadShareGroupStateSummary, 1, `GroupID:~g Topics:[{TopicID:$id-a Partitions:[{Partition:0}]}]`)
	})
	const id = "AAAAAAAAAAAAAAAAAAAAAg"
	for version := int16(5); version <= 6; version++ {
		p.send("share-partitions", kmsg.FindCoordinator, version, `CoordinatorType:2 CoordinatorKeys:['a:b:`+id+`:0' ':`+id+`:0' 'g:`+id+`:x' 'g:topic:0' g]`)
	}
	p.compare("settings of __share_group_state", func(b *broker) fields {
		set := fields{}
		for name, c := range b.configs(topicResource, "__share_group_state") {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				set[name] = *c.Value
			}
		}
		return set
	})
}

func oddShareRequests(p *pair) {
	for key := kmsg.InitializeShareGroupState; key <= kmsg.ReadShareGroupStateSummary; key++ {
		for _, c := range [][2]string{
			{"no group", `Topics:[{TopicID:$id-a Partitions:[{Partition:0}]}]`},
			{"no partitions", `GroupID:~h Topics:[{TopicID:$id-a}]`},
			{"an unknown topic", `GroupID:~h Topics:[{TopicID:none Partitions:[{Partition:0}]}]`},
			{"several partitions", `GroupID:~h Topics:[{TopicID:$id-a Partitions:[{Partition:0} {Partition:1} {Partition:2} {Partition:-1}]}]`},
		} {
			p.send(c[0], key, 0, c[1])
		}
	}
}
