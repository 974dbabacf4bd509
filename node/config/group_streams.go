package config

import (
	"slices"

	"seedlog/node/meta"
)

// StreamsGroups holds the settings of streams groups (KIP-1071).
type StreamsGroups struct {
	SessionTimeoutMs        int32
	HeartbeatIntervalMs     int32
	AssignmentIntervalMs    int32
	InitialRebalanceDelayMs int32
	StandbyReplicas         int32
	// RackAwareTags is a comma-separated list of the client tags that every member should have.
	RackAwareTags string
	// The next three settings concern warm-up tasks, which the sticky assignor does not create.
	// TaskOffsetIntervalMs and AcceptableRecoveryLag are still sent to members.
	WarmupReplicas        int32
	TaskOffsetIntervalMs  int32
	AcceptableRecoveryLag int64

	// Enabled is true if group.coordinator.rebalance.protocols includes "streams".
	Enabled bool
	MaxSize int32

	bounds *groupBounds
}

func (g *StreamsGroups) fields() groupFields {
	return append(timeFields("streams", &g.AssignmentIntervalMs, &g.HeartbeatIntervalMs, &g.SessionTimeoutMs), groupFields{
		{"streams.initial.rebalance.delay.ms", &g.InitialRebalanceDelayMs},
		{"streams.num.standby.replicas", &g.StandbyReplicas},
		{"streams.rack.aware.assignment.tags", &g.RackAwareTags},
		{"streams.num.warmup.replicas", &g.WarmupReplicas},
		{"streams.task.offset.interval.ms", &g.TaskOffsetIntervalMs},
		{"streams.acceptable.recovery.lag", &g.AcceptableRecoveryLag},
	}...)
}

// DefaultStreamsGroups returns Kafka's defaults.
func DefaultStreamsGroups() StreamsGroups { return defaultGroups().StreamsGroups }

func (c *Config) resolveStreamsGroups() error {
	g := &c.StreamsGroups
	g.Enabled = slices.Contains(SplitList(c.text("group.coordinator.rebalance.protocols")), "streams")
	g.MaxSize = int32(c.num("group.streams.max.size"))
	g.bounds = new(groupBounds)
	return c.resolveFields(g.fields(), g.bounds)
}

// With returns the settings with a group's overrides, clamped to this broker's bounds.
func (g StreamsGroups) With(overrides meta.Config) StreamsGroups {
	return overridden(g, (*StreamsGroups).fields, g.bounds, overrides)
}

func distinctTags(_, value string) string {
	if tags := SplitList(value); len(setOf(tags)) < len(tags) || slices.Contains(tags, "") {
		return "The tags must be distinct and not empty"
	}
	return ""
}
