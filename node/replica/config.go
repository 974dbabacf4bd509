package replica

import (
	"time"

	"seedlog/node/config"
	"seedlog/storage"
)

// LogConfig returns a log's configuration for the given broker and topic settings.
func LogConfig(c *config.Config, t *config.Topic) storage.Config { return logConfig(c, t) }

func logConfig(c *config.Config, t *config.Topic) storage.Config {
	lc := storage.Config{
		SegmentBytes: t.SegmentBytes,
		// A setting of 0 indexes every batch; pass 1, which does the same, as storage treats zero as the default.
		IndexIntervalBytes:   max(t.IndexIntervalBytes, 1),
		SegmentIndexBytes:    t.SegmentIndexBytes,
		SegmentMs:            t.SegmentMs,
		SegmentJitterMs:      t.SegmentJitterMs,
		FlushMessages:        t.FlushMessages,
		FlushMs:              t.FlushMs,
		FileDeleteDelayMs:    t.FileDeleteDelayMs,
		MaxMessageBytes:      t.MaxMessageBytes,
		TimestampBeforeMaxMs: t.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  t.TimestampAfterMaxMs,
		ProducerExpirationMs: c.ProducerIDExpirationMs,
		RetentionMs:          t.RetentionMs,
		RetentionBytes:       t.RetentionBytes,
		Compact:              t.CleanupCompact,
		Delete:               t.CleanupDelete,
		ExactRetention:       t.ExactRetention,
		DeleteRetentionMs:    t.DeleteRetentionMs,
		MinCompactionLagMs:   t.MinCompactionLagMs,
		MaxCompactionLagMs:   t.MaxCompactionLagMs,
		MinDirtyPPM:          t.MinDirtyPPM,
		Tiered:               t.Tiering.Enabled,
		TierGeneration:       t.Tiering.Generation,
	}
	if t.Mirror {
		lc.RetentionMs, lc.RetentionBytes = -1, -1 // see maintenance.expireMirrors
	}
	if t.LogAppendTime {
		lc.TimestampType = storage.LogAppendTime
	}
	if t.FileDeleteDelayMs == 0 {
		lc.FileDeleteDelayMs = -1 // no delay; storage treats zero as the default
	}
	return lc
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
