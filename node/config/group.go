package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seedlog/node/meta"
)

// SourceGroup is the source of a setting of one group.
const SourceGroup Source = 8

// ConsumerGroups holds the settings of consumer groups (KIP-848).
type ConsumerGroups struct {
	// Authorized says that ACLs limit the topics that a regular expression matches.
	Authorized bool
	// Enabled says that group.coordinator.rebalance.protocols includes consumer.
	Enabled              bool
	SessionTimeoutMs     int32
	HeartbeatIntervalMs  int32
	AssignmentIntervalMs int32
	MaxSize              int32
	// Assignors is a comma-separated list of uniform and range; the first is the default.
	Assignors string
	// Upgrade and Downgrade allow a group with members to change its protocol.
	Upgrade, Downgrade bool

	bounds [len(consumerTimes)]struct{ min, max int32 }
}

// consumerTimes are the settings that a group can override. Each exists as consumer.NAME for a
// group, and as group.consumer.NAME, group.consumer.min.NAME and group.consumer.max.NAME for brokers.
var consumerTimes = [...]string{"assignment.interval.ms", "heartbeat.interval.ms", "session.timeout.ms"}

func (g *ConsumerGroups) time(i int) *int32 {
	return [...]*int32{&g.AssignmentIntervalMs, &g.HeartbeatIntervalMs, &g.SessionTimeoutMs}[i]
}

// DefaultConsumerGroups returns Kafka's defaults.
func DefaultConsumerGroups() ConsumerGroups {
	var c Config
	if err := c.resolveConsumerGroups(); err != nil {
		panic("config: " + err.Error())
	}
	return c.ConsumerGroups
}

func (c *Config) resolveConsumerGroups() error {
	invalid := func(name, why string) error { return &ValueError{Name: name, Value: c.text(name), Why: why} }
	g := &c.ConsumerGroups
	c.GroupMemoryMaxBytes = c.num("group.coordinator.memory.max.bytes")
	g.MaxSize = int32(c.num("group.consumer.max.size"))

	protocols := SplitList(c.text("group.coordinator.rebalance.protocols"))
	if !slices.Contains(protocols, "classic") {
		return invalid("group.coordinator.rebalance.protocols", "The classic protocol cannot be disabled")
	}
	g.Enabled = slices.Contains(protocols, "consumer")

	const java = "org.apache.kafka.coordinator.group.assignor."
	g.Assignors = strings.NewReplacer(java+"UniformAssignor", "uniform", java+"RangeAssignor", "range").Replace(c.text("group.consumer.assignors"))
	if slices.ContainsFunc(SplitList(g.Assignors), func(name string) bool { return name != "uniform" && name != "range" }) {
		return invalid("group.consumer.assignors", "String must be one of: uniform, range")
	}

	policy := strings.ToLower(c.text("group.consumer.migration.policy"))
	g.Upgrade, g.Downgrade = policy == "bidirectional" || policy == "upgrade", policy == "bidirectional" || policy == "downgrade"

	for i, time := range consumerTimes {
		name, lower, upper := "group.consumer."+time, "group.consumer.min."+time, "group.consumer.max."+time
		b, n := &g.bounds[i], int32(c.num(name))
		b.min, b.max = int32(c.num(lower)), int32(c.num(upper))
		*g.time(i) = min(max(n, b.min), b.max)
		// A dynamic value is held to the bounds, which can differ between brokers.
		if _, source, _ := c.lookup(name); source >= SourceStatic && (n < b.min || n > b.max) {
			return invalid(name, fmt.Sprintf("Value must be between %s (%d) and %s (%d)", lower, b.min, upper, b.max))
		}
	}
	if g.HeartbeatIntervalMs >= g.SessionTimeoutMs {
		return invalid("group.consumer.heartbeat.interval.ms", "Value must be less than group.consumer.session.timeout.ms")
	}
	return nil
}

// With returns the settings under a group's overrides, which are held to this broker's bounds.
func (g ConsumerGroups) With(overrides meta.Config) ConsumerGroups {
	for _, e := range overrides {
		if i, n, ok := consumerTime(e.Name, e.Value); ok {
			*g.time(i) = min(max(n, g.bounds[i].min), g.bounds[i].max)
		}
	}
	return g
}

// Check reports overrides of a group that are outside the broker's bounds or contradict each other.
func (g ConsumerGroups) Check(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		if i, n, ok := consumerTime(name, overrides[name]); ok {
			if b := g.bounds[i]; n < b.min || n > b.max {
				return &ValueError{Name: name, Value: overrides[name], Why: fmt.Sprintf("The broker allows %d to %d", b.min, b.max)}
			}
			*g.time(i) = n
		}
	}
	if g.HeartbeatIntervalMs >= g.SessionTimeoutMs {
		return fmt.Errorf("consumer.heartbeat.interval.ms (%d) must be less than consumer.session.timeout.ms (%d)", g.HeartbeatIntervalMs, g.SessionTimeoutMs)
	}
	return nil
}

// consumerTime parses a group's override of one of consumerTimes.
func consumerTime(name, value string) (index int, ms int32, ok bool) {
	time, ok := strings.CutPrefix(name, "consumer.")
	index = slices.Index(consumerTimes[:], time)
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	return index, int32(n), ok && index >= 0 && err == nil
}

// DescribeGroup lists the settings of a consumer group, then any other override of the group.
func (c *Config) DescribeGroup(overrides map[string]string) (out []Entry) {
	for _, time := range consumerTimes {
		d := brokerByName["group.consumer."+time]
		e := Entry{Name: "consumer." + time, Type: d.Type, Doc: d.Doc}
		if v, ok := overrides[e.Name]; ok {
			e.Synonyms = []Synonym{{Name: e.Name, Value: v, Source: SourceGroup}}
		}
		e.Synonyms = append(e.Synonyms, c.layers([]synonym{{d.Name, 1}})...)
		e.Value, e.Source = e.Synonyms[0].Value, e.Synonyms[0].Source
		out = append(out, e)
	}
	for _, e := range c.DescribeDynamic(overrides, SourceGroup) {
		if _, _, listed := consumerTime(e.Name, e.Value); !listed {
			e.Doc = "Has no effect in Seedlog."
			out = append(out, e)
		}
	}
	return out
}
