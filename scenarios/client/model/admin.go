package model

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// setting is a configuration key, with values that can be set without affecting any other check.
type setting struct {
	name   string
	values []string
}

var (
	topicSettings = []setting{
		{"segment.ms", []string{"50", "1000", "60000"}},
		{"flush.ms", []string{"10", "500", "5000"}},
		{"file.delete.delay.ms", []string{"0", "20", "2000"}},
		{"max.message.bytes", []string{"200000", "2000000"}},
		{"leader.replication.throttled.replicas", []string{"*"}},
		{"follower.replication.throttled.replicas", []string{"*"}},
	}
	brokerSettings = []setting{
		{"log.roll.ms", []string{"500", "60000"}},
		{"log.segment.delete.delay.ms", []string{"0", "20", "2000"}},
		{"num.replica.fetchers", []string{"1", "2"}},
		{"leader.replication.throttled.rate", []string{"20000", "1000000"}},
		{"follower.replication.throttled.rate", []string{"20000", "1000000"}},
	}
)

// Administer repeatedly alters the given topics and the brokers' settings, and sends describe requests.
func (c *Client) Administer(topics []*client.Topic) {
	for c.pause(time.Second) {
		conn := c.dialAny()
		topic := c.Pick(topics...)
		switch c.Operation("alter-topic", "alter-topic", "alter-broker", "add-partitions", "describe", "describe") {
		case "alter-topic":
			// Do not change flush.ms=0: the checks may rely on it to expect that acknowledged records survive a power
			// loss.
			if s := c.Pick(topicSettings...); s.name != "flush.ms" || c.Rec.TopicConfigs(topic.Name)[s.name] != "0" {
				conn.alter(kmsg.ConfigResourceTypeTopic, topic.Name, s)
			}
		case "alter-broker":
			conn.alter(kmsg.ConfigResourceTypeBroker, c.Pick("", strconv.Itoa(1+c.Rand.IntN(len(c.Run.BrokerNodes)))), c.Pick(brokerSettings...))
		case "add-partitions":
			conn.call(wire.CreatePartitions(c.Version(0, 3), time.Second, topic.Name, topic.Partitions+1))
		default:
			conn.describe(topic.Name)
		}
		conn.close()
	}
}

// alter changes setting s of the named topic or broker to a random one of its values. One time in three, it
// deletes the setting instead.
func (c *conn) alter(kind kmsg.ConfigResourceType, name string, s setting) {
	value := new(c.Pick(s.values...))
	if c.OneIn(3) {
		value = nil
	}
	c.call(wire.ChangeConfig(c.Version(0, 1), kind, name, s.name, value))
}

// describe sends read-only requests in any version that the broker offers. Each response must decode.
func (c *conn) describe(topic string) {
	versions := &kmsg.ApiVersionsRequest{Version: c.Version(0, 5), NodeID: -1, ClientSoftwareName: "model", ClientSoftwareVersion: "1"}
	offered, ok := c.ask(versions)
	if !ok {
		return
	}
	for _, req := range []kmsg.Request{
		kmsg.NewPtrMetadataRequest(), kmsg.NewPtrDescribeClusterRequest(), kmsg.NewPtrDescribeLogDirsRequest(), kmsg.NewPtrListGroupsRequest(),
		kmsg.NewPtrDescribeTopicPartitionsRequest(), kmsg.NewPtrListTransactionsRequest(), kmsg.NewPtrListConfigResourcesRequest(),
		&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 1000},
		&kmsg.DescribeGroupsRequest{Groups: []string{"g"}},
		wire.DescribeProducers(topic, 0),
		wire.DescribeTopicConfigs(4, topic),
	} {
		i := slices.IndexFunc(offered.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() })
		if i >= 0 && c.Rand.IntN(3) == 0 {
			req.SetVersion(c.Version(offered.ApiKeys[i].MinVersion, min(offered.ApiKeys[i].MaxVersion, req.MaxVersion())))
			c.call(req)
		}
	}
}

// CheckRecreation creates a topic, uses it and deletes it while it is in use, again and again. Each
// record holds the id of the topic that it was sent to, and must never show up in another (I32).
// The topic has the given settings and a random one.
func (c *Client) CheckRecreation(name string, settings ...[2]string) {
	for c.rest(500 * time.Millisecond) {
		conn := c.dialAny()
		s := c.Pick(topicSettings...)
		configs := append([][2]string{{s.name, s.values[0]}}, settings...)
		resp, ok := conn.ask(wire.CreateTopic(7, time.Second, name, 1, int16(min(3, len(c.Run.BrokerNodes))), configs...))
		if ok && resp.Topics[0].ErrorCode == 0 {
			topic := &client.Topic{Name: name, ID: resp.Topics[0].TopicID}
			conn.checkOverrides(topic, len(configs))
			c.use(topic, conn)
		}
		if !c.Enough() {
			conn.deleteTopic(name)
		}
		conn.close()
	}
}

func (c *conn) deleteTopic(name string) { c.call(wire.DeleteTopic(c.Version(1, 6), time.Second, name)) }

// checkOverrides checks that a recreated topic has only the given number of settings, and has inherited none.
func (c *conn) checkOverrides(topic *client.Topic, settings int) {
	resp, ok := c.ask(wire.DescribeTopicConfigs(4, topic.Name))
	if !ok || resp.Resources[0].ErrorCode != 0 {
		return
	}
	var set []string
	for _, config := range resp.Resources[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			set = append(set, config.Name)
		}
	}
	if len(set) != settings {
		c.Rec.Failf(checker.FilesMatchTopicID, topic.Name, "was created with %d settings, but has %v", settings, set)
	}
}

// use writes to a topic and reads it. It then deletes the topic over the connection admin, while a fetch is
// waiting.
func (c *Client) use(topic *client.Topic, admin *conn) {
	for left := c.Rand.IntN(6); left >= 0 && c.rest(500*time.Millisecond); left-- {
		v := &logView{conn: c.dialLeader(topic, 0), topic: topic, epoch: -1}
		records := []client.Record{{Timestamp: c.T.UnixMilli(), Value: topic.ID[:]}}
		batch := client.Encode(client.NoProducer, records)
		v.call(client.ProduceRequest(topic, 0, 13, 1, batch))
		req := v.fetchRequest(0)
		req.Version = c.Version(13, 18)
		batches, _, _ := logfile.Scan(v.fetch(req).RecordBatches)
		for _, b := range batches {
			if !bytes.Contains(b.Raw, topic.ID[:]) {
				c.Rec.Failf(checker.FilesMatchTopicID, topic.Name+"-0", "offset %d holds a record of a deleted topic of the same name", b.Base)
			}
		}
		if left == 0 {
			req.MinBytes = 1 << 10
			req.MaxWaitMillis = 1000
			v.send(req)
			admin.deleteTopic(topic.Name)
			v.receive()
		}
		v.close()
	}
}
