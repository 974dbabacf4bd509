package standby

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/node/mirror"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/client/wire"
)

// readerGroup has members in both clusters.
const readerGroup = "readers"

// changeSource is the source's operator. It creates sideTopic, adds partitions and changes settings.
func (s *Scenario) changeSource(c *session) {
	for c.sleep(300*time.Millisecond, 2*time.Second) && !c.Enough() {
		side := c.topic(sideTopic)
		topic := c.topic(c.Pick(s.operator.mirrored...))
		switch step := c.Operation("add-partitions", "alter-retention", "alter-topic", "delete-topic", "crash", "crash"); {
		case side == nil:
			s.createSideTopic(c)
		case step == "add-partitions" && len(topic.Partitions) < 3:
			c.call(c.anyServer(), wire.CreatePartitions(0, time.Second, topic.Name, int32(len(topic.Partitions)+1)))
		case step == "alter-retention":
			c.set(kmsg.ConfigResourceTypeTopic, topic.Name, "delete.retention.ms", draw(c.Rand, 200, 20_000))
		case step == "alter-topic":
			c.set(kmsg.ConfigResourceTypeTopic, sideTopic, "message.timestamp.type", c.Pick("CreateTime", "LogAppendTime"))
			c.set(kmsg.ConfigResourceTypeTopic, topic.Name, "index.interval.bytes", c.Pick("100", "200", ""))
		case step == "delete-topic" && s.fate == recreated:
			c.site.NoteFault("", "the source deletes the topic %s", sideTopic)
			c.deleteTopic(side)
		case step == "crash" && s.fate == truncated:
			if leader := c.leader(side, 0); leader.Up() && c.site.CanLoseData(leader) {
				s.sourceFaults.Crash(leader, true)
			}
		}
	}
}

func (s *Scenario) createSideTopic(c *session) {
	topic := &client.Topic{Name: sideTopic, Partitions: 1, Replication: 3}
	if s.fate == truncated {
		topic.Replication = 1
	}
	var configs [][2]string
	if s.fate == intact && s.standby.Tiers == nil { // the source's active segment never expires, so neither may the mirror's copy of it
		configs = [][2]string{{"internal.segment.bytes", "1000000"}, {"segment.index.bytes", "10000"}, {"retention.bytes", "1"}}
	}
	if err := client.Create(c.t, c.Env, topic, configs); err != nil {
		c.Rec.Failf(checker.StepsSucceed, sideTopic, "%v", err)
	}
}

// writeSideTopic writes batches with every compression codec.
func (s *Scenario) writeSideTopic(c *session) {
	for batch := 0; c.sleep(50*time.Millisecond, 600*time.Millisecond) && !c.Enough(); batch++ {
		records := make([]client.Record, 1+c.Rand.IntN(4))
		for i := range records {
			records[i] = client.Record{Timestamp: c.t.UnixMilli() - c.Rand.Int64N(1000), Value: fmt.Appendf(nil, "side%d.%d", batch, i)}
		}
		if topic := c.topic(sideTopic); topic != nil {
			c.produce(topic, c.Rand.Int32N(int32(len(topic.Partitions))), client.Codec(c.Rand.IntN(5)), records...)
		}
	}
}

// writeMirrors is a producer that was pointed at the standby cluster too early.
func (s *Scenario) writeMirrors(c *session) {
	for c.sleep(20*time.Millisecond, 500*time.Millisecond) && !c.Enough() && s.movedAt == 0 {
		topic, id := c.topic(c.Pick(s.topics...)), fmt.Sprint("stray", len(s.strayWrites))
		if topic == nil {
			continue
		}
		op := contract.Op{Kind: contract.Send, Client: id, Partition: topic.Name + "-0", Record: contract.Record{ID: id, Key: id, Offset: -1}}
		op.OK = c.produce(topic, 0, client.Uncompressed, client.Record{Timestamp: c.t.UnixMilli(), Key: []byte(id), Value: []byte(id)})
		if state := s.state(topic.Name); op.OK && state != mirror.Promoted {
			c.site.Failf(checker.PromotionFences, op.Partition, "a write is acknowledged in the state %q", state)
		} else if !op.OK {
			s.strayFailedAt = c.site.World.Now()
		}
		s.strayWrites = append(s.strayWrites, op)
	}
}

// read repeatedly runs a member of readerGroup for a few seconds. The pauses let the group become empty.
func (s *Scenario) read(c *session) {
	for c.sleep(200*time.Millisecond, 4*time.Second) && !c.Enough() && (c.site == s.standby || !s.leaving) {
		topic := c.topic(c.Pick(s.topics...))
		if topic == nil {
			continue
		}
		m := &libclient.Member{Group: readerGroup, Partitions: []libclient.Partition{partitionOf(topic, 0)}, Session: time.Second}
		m.Client = c.newConsumer(func(op *contract.Op) {
			if op.Kind == contract.Poll && c.site == s.standby {
				s.checker.Copy(topic.Name, topic.ID, 0).CheckRead(op)
			}
		})
		c.t.Go("stop", func(t *task.T) {
			t.Sleep(t.Now().Add(2 * time.Second))
			m.Close()
		})
		for m.Alive() && c.sleep(10*time.Millisecond, 100*time.Millisecond) {
			if _, ok := m.Join(c.t); ok {
				consume(c, m)
			}
		}
		m.Close()
	}
}

func consume(c *session, m *libclient.Member) {
	at := &libclient.Cursor{Partition: m.Partitions[0], ReadCommitted: true}
	for ok := m.Seek(c.t, at, libclient.Earliest); ok && c.sleep(100*time.Millisecond, 400*time.Millisecond); {
		m.Poll(c.t, at)
		ok = m.Heartbeat(c.t) && m.Commit(c.t, at)
	}
}
