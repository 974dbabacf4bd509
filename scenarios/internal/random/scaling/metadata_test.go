package scaling

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// A change of metadata costs the controller and the brokers nothing for the topics that it does not touch.
func TestMetadataChangesCostOnlyWhatTheyTouch(t *testing.T) {
	if stepCounter == nil && full() {
		rerunWithSteps(t)
		return
	}
	checkGrowth(t, metadataRows(), size{partitions: 40, topics: 40})
}

// metadataRows returns a row for each kind of change that touches at most one partition.
func metadataRows() []row {
	others := []string{
		"CreateTopics", "CreatePartitions", "DeleteTopics, unread", "AlterConfigs", "UpdateFeatures",
		"CreateAcls", "DeleteAcls", "AlterClientQuotas", "AlterUserScramCredentials",
	}
	rows := slices.DeleteFunc(requestRows(), func(r row) bool { return !slices.Contains(others, r.name) })
	rows = append(rows,
		row{name: "CreateTopics with a setting", request: func(c *cluster) kmsg.Request {
			return createTopic(c.name("topic"), 1, "retention.ms=86400000")
		}},
		row{
			name:    "DeleteTopics with a setting",
			prepare: func(c *cluster) { c.create(c.name("topic"), 1, "retention.ms=86400000") },
			request: func(c *cluster) kmsg.Request { return deleteTopic(c.name("topic")) },
		},
		row{name: "IncrementalAlterConfigs of a group", request: func(c *cluster) kmsg.Request {
			return setConfig(kmsg.ConfigResourceTypeGroupConfig, "group-0", "consumer.session.timeout.ms", 50_000+c.round)
		}},
		row{
			name:    "AlterPartitionReassignments of one partition",
			prepare: func(c *cluster) { c.create(c.name("topic"), 1) },
			request: func(c *cluster) kmsg.Request { return reassign(c.name("topic"), 1, 2) },
		},
		leaderChange("small", "leader-began"),
	)
	for i := range rows {
		rows[i].action = func(c *cluster) { c.wait(period / 20) } // the second broker applies the change after the response
	}
	return rows
}

// Images share most of their memory, but each has its own list of chunks. A broker that kept an old image for each topic would
// need memory in proportion to the square of its topics, until its next restart.
func TestBrokersKeepNoOldImages(t *testing.T) {
	const changes, allowed = 60, 6
	c := newCluster(t, size{partitions: 1})
	defer c.world.Close()

	var images []weak.Pointer[meta.Image]
	for i := range changes {
		name := fmt.Sprint("topic-", i)
		c.must(createTopic(name, 1, "retention.ms=86400000"))
		c.wait(period / 20)
		c.fill(name, 1, 1)
		c.must(commit(fmt.Sprint("group-", i), name, 1))
		c.must(&kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: fmt.Sprint("members-", i), MemberID: "m", RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		for _, m := range c.world.Machines() {
			stats, _ := m.Incarnation().Node.Stats()
			images = append(images, weak.Make(stats.Metadata))
		}
	}

	runtime.GC()
	kept := slices.DeleteFunc(images, func(p weak.Pointer[meta.Image]) bool { return p.Value() == nil })
	if len(kept) < 2 || len(kept) > allowed {
		t.Errorf("two brokers keep %d images after %d changes, want 2 to %d", len(kept), changes, allowed)
	}
	runtime.KeepAlive(c)
}
