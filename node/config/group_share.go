package config

import (
	"strconv"
	"strings"

	"seedlog/node/meta"
)

// ShareGroups holds the settings of share groups (KIP-932).
type ShareGroups struct {
	SessionTimeoutMs        int32
	HeartbeatIntervalMs     int32
	AssignmentIntervalMs    int32
	RecordLockDurationMs    int32
	DeliveryCountLimit      int32
	PartitionMaxRecordLocks int32
	AutoOffsetReset         OffsetReset
	// IsolationLevel is read_committed or read_uncommitted.
	IsolationLevel   string
	RenewAcknowledge bool
	// DeadLetterTopic is empty if the group has none.
	DeadLetterTopic      string
	DeadLetterCopyRecord bool

	// The next three settings are broker-wide: a group's own configuration cannot override them.
	MaxSize           int32
	MaxSessions       int32
	InitializeRetryMs int32

	bounds *groupBounds
}

func (g *ShareGroups) fields() groupFields {
	return append(timeFields("share", &g.AssignmentIntervalMs, &g.HeartbeatIntervalMs, &g.SessionTimeoutMs), groupFields{
		{"share.record.lock.duration.ms", &g.RecordLockDurationMs},
		{"share.delivery.count.limit", &g.DeliveryCountLimit},
		{"share.partition.max.record.locks", &g.PartitionMaxRecordLocks},
		{"share.auto.offset.reset", &g.AutoOffsetReset},
		{"share.isolation.level", &g.IsolationLevel},
		{"share.renew.acknowledge.enable", &g.RenewAcknowledge},
		{"errors.deadletterqueue.topic.name", &g.DeadLetterTopic},
		{"errors.deadletterqueue.copy.record.enable", &g.DeadLetterCopyRecord},
	}...)
}

// DefaultShareGroups returns Kafka's defaults.
func DefaultShareGroups() ShareGroups { return defaultGroups().ShareGroups }

func (c *Config) resolveShareGroups() error {
	g := &c.ShareGroups
	g.MaxSize = int32(c.num("group.share.max.size"))
	g.MaxSessions = int32(c.num("group.share.max.share.sessions"))
	g.InitializeRetryMs = int32(c.num("group.share.initialize.retry.interval.ms"))
	g.bounds = new(groupBounds)
	return c.resolveFields(g.fields(), g.bounds)
}

// With returns the settings with a group's overrides, clamped to this broker's bounds.
func (g ShareGroups) With(overrides meta.Config) ShareGroups {
	return overridden(g, (*ShareGroups).fields, g.bounds, overrides)
}

// OffsetReset says where a share group starts in a partition. The zero value means at its end.
type OffsetReset struct {
	Earliest bool
	// ByDuration makes the group start at the first record that is at most DurationMs old.
	ByDuration bool
	DurationMs int64
}

func parseOffsetReset(value string) (reset OffsetReset, ok bool) {
	if duration, found := strings.CutPrefix(value, "by_duration:"); found {
		ms, ok := parseISODuration(duration)
		return OffsetReset{ByDuration: ok, DurationMs: ms}, ok
	}
	return OffsetReset{Earliest: value == "earliest"}, value == "earliest" || value == "latest"
}

func checkOffsetReset(_, value string) string {
	if _, ok := parseOffsetReset(value); !ok {
		return "The value must be earliest, latest or by_duration:PnDTnHnMn.nS"
	}
	return ""
}

// parseISODuration reads the ISO 8601 form PnDTnHnMn.nS, without signs.
func parseISODuration(text string) (ms int64, ok bool) {
	text, ok = strings.CutPrefix(strings.ToUpper(text), "P")
	days, clock, timed := strings.Cut(text, "T")
	if !ok || text == "" || (timed && clock == "") {
		return 0, false
	}
	take := func(from *string, unit string, unitMs int64) {
		digits, rest, found := strings.Cut(*from, unit)
		if !found {
			return
		}
		if unit == "S" {
			var fraction string
			digits, fraction, _ = strings.Cut(strings.Replace(digits, ",", ".", 1), ".")
			ns, err := strconv.ParseUint((fraction + "000000000")[:max(len(fraction), 9)], 10, 30)
			ms += int64(ns / 1e6)
			ok = ok && err == nil && len(fraction) <= 9
		}
		n, err := strconv.ParseUint(digits, 10, 36) // 36 bits, so that the total in milliseconds cannot overflow
		ms += int64(n) * unitMs
		ok = ok && err == nil
		*from = rest
	}
	take(&days, "D", 86_400_000)
	take(&clock, "H", 3_600_000)
	take(&clock, "M", 60_000)
	take(&clock, "S", 1000)
	if !ok || days+clock != "" {
		return 0, false
	}
	return ms, true
}

// ShareDelivery holds the broker-wide settings for delivering records to share groups.
type ShareDelivery struct {
	MemoryMaxBytes int64
	// DeadLetterPrefix is the prefix that the name of every dead-letter topic must have.
	DeadLetterPrefix       string
	CreateDeadLetterTopics bool
}

func (c *Config) resolveShareDelivery() error {
	c.ShareDelivery = ShareDelivery{
		MemoryMaxBytes:         c.num("share.delivery.memory.max.bytes"),
		DeadLetterPrefix:       c.text("errors.deadletterqueue.topic.name.prefix"),
		CreateDeadLetterTopics: c.flag("errors.deadletterqueue.auto.create.topics.enable"),
	}
	return nil
}
