package model

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/controller"
	"seedlog/node/event"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// topicModel tracks a topic that only one client changes. It remembers every value that was ever requested,
// because a broker may lag and a request may take effect late.
type topicModel struct {
	*conn
	name       string
	replicas   int
	partitions int32               // the highest count requested
	values     map[string][]string // every value that was requested, by setting name
	listed     int                 // the number of entries that appendToList has asked to append
	// reassigned is set once an operator has reassigned one of the topic's partitions. During a reassignment, a
	// partition has extra replicas.
	reassigned bool
}

const listSetting = "follower.replication.throttled.replicas"

// CheckTopicChanges adds partitions to a topic and changes its settings. It checks that the brokers show only
// changes that were requested, and none from a ValidateOnly request.
func (c *Client) CheckTopicChanges(name string) {
	m := &topicModel{name: name, replicas: 1 + c.Rand.IntN(min(3, len(c.Run.BrokerNodes))), partitions: 1, values: map[string][]string{}}
	c.Run.Observe(func(_ *harness.Server, e event.Event) {
		move, _ := e.(controller.Reassignment)
		m.reassigned = m.reassigned || move.Topic == name
	})
	// Use only two settings, so that deletions often leave the topic without any override.
	settings := []setting{c.Pick(topicSettings[:4]...), c.Pick(topicSettings[:4]...)}
	for created := false; c.rest(500 * time.Millisecond); m.close() {
		m.conn = c.dialAny()
		if !created {
			code := m.code(wire.CreateTopic(c.Version(2, 7), time.Second, name, 1, int16(m.replicas)))
			created = code == 0 || is(code, kerr.TopicAlreadyExists)
			continue
		}
		switch {
		case c.Sometimes("add-partitions", 5):
			m.grow()
		case c.Sometimes("append-to-setting", 16):
			m.appendToList()
		default:
			m.change(c.Pick(settings...))
		}
		m.checkPartitions()
		m.checkSettings()
	}
}

func (m *topicModel) grow() {
	req := wire.CreatePartitions(m.Version(0, 3), time.Second, m.name, m.partitions+1)
	req.ValidateOnly = m.partitions >= 3 || m.OneIn(3)
	if !req.ValidateOnly {
		m.partitions++
	}
	m.call(req)
}

func (m *topicModel) change(s setting) {
	value := new(m.Pick(s.values...))
	validateOnly := m.OneIn(4)
	if m.OneIn(2) {
		value = nil
	} else if !validateOnly {
		m.values[s.name] = append(m.values[s.name], *value)
	}
	req := wire.ChangeConfig(m.Version(0, 1), kmsg.ConfigResourceTypeTopic, m.name, s.name, value)
	req.ValidateOnly = validateOnly
	m.call(req)
}

// appendToList appends entries to listSetting, so many that after a few calls its value would exceed the
// protocol's maximum string length.
func (m *topicModel) appendToList() {
	entries := make([]string, 1200)
	for i := range entries {
		entries[i] = "1000000:" + strconv.Itoa(1_000_000+m.listed+i)
	}
	m.listed += len(entries)
	req := wire.SetConfigs(m.Version(0, 1), kmsg.ConfigResourceTypeTopic, m.name, [2]string{listSetting, strings.Join(entries, ",")})
	req.Resources[0].Configs[0].Op = kmsg.IncrementalAlterConfigOpAppend
	m.call(req)
}

func (m *topicModel) checkPartitions() {
	resp, ok := m.ask(wire.Metadata(m.Version(4, 12), m.name))
	if !ok {
		return
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.Partition >= m.partitions {
			m.Rec.Failf(checker.MetadataMatchesLog, m.name, "has partition %d, but at most %d partitions were requested", p.Partition, m.partitions)
		}
		if len(p.Replicas) < m.replicas || (len(p.Replicas) > m.replicas && !m.reassigned) {
			m.Rec.Failf(checker.ReplicasSpread, m.name, "partition %d has the replicas %v, but the replication factor is %d",
				p.Partition, p.Replicas, m.replicas)
		}
	}
}

func (m *topicModel) checkSettings() {
	resp, ok := m.ask(wire.DescribeTopicConfigs(m.Version(1, 4), m.name))
	if !ok {
		return
	}
	for _, config := range resp.Resources[0].Configs {
		switch {
		case config.Source != kmsg.ConfigSourceDynamicTopicConfig:
		case config.Value == nil || len(*config.Value) > math.MaxInt16:
			m.Rec.Failf(checker.KafkaErrorCodes, m.name, "the value of %s is null, or too long for older versions of DescribeConfigs", config.Name)
		case config.Name == "min.insync.replicas" && *config.Value == "1" && m.mayHaveDefaultOverride():
		case config.Name != listSetting && !slices.Contains(m.values[config.Name], *config.Value):
			m.Rec.Failf(checker.MetadataMatchesLog, m.name, "has %s=%s, which was never set", config.Name, *config.Value)
		}
	}
}

// mayHaveDefaultOverride reports whether the topic may have had two replicas in a cluster without min.insync.replicas.
// The controller then gives it an override.
func (m *topicModel) mayHaveDefaultOverride() bool {
	value, given := m.Run.Settings["min.insync.replicas"]
	return given && value == "" && (m.replicas == 2 || m.reassigned)
}
