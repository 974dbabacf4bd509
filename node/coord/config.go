package coord

import (
	"seedlog/node/config"
	"seedlog/node/group"
)

// newMemberJoinTimeoutMs is Kafka's fixed limit on how long a new member waits for its first rebalance.
const newMemberJoinTimeoutMs = 5 * 60 * 1000 //fixed: Kafka's limit, which a pure core applies

// GroupConfig extracts the group coordinator's settings from a broker's configuration.
func GroupConfig(c *config.Config) group.Config {
	return group.Config{
		MinSessionTimeoutMs:     c.GroupMinSessionTimeoutMs,
		MaxSessionTimeoutMs:     c.GroupMaxSessionTimeoutMs,
		InitialRebalanceDelayMs: c.GroupInitialRebalanceDelayMs,
		MaxSize:                 c.GroupMaxSize,
		NewMemberJoinTimeoutMs:  newMemberJoinTimeoutMs,
		OffsetMetadataMax:       c.OffsetMetadataMaxBytes,
		OffsetsRetentionMs:      c.OffsetsRetentionMs,
		OffsetsRetentionCheckMs: c.OffsetsRetentionCheckMs,
		Consumer:                c.ConsumerGroups,
		Share:                   c.ShareGroups,
		Streams:                 c.StreamsGroups,
		MemoryMaxBytes:          c.GroupMemoryMaxBytes,
	}
}
