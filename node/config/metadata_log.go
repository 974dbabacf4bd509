package config

const twoSnapshots = " Negative means no limit. The newest two snapshots always stay, and only they unless one of the two retention settings is given."

// MetadataLog holds the settings of the metadata log, its snapshots and their transfer.
type MetadataLog struct {
	SnapshotIntervalMs int64 // 0 means that only the growth of the log triggers snapshots
	SegmentBytes       int64
	SegmentMs          int64

	// RetentionSet is true if RetentionBytes or RetentionMs was configured explicitly.
	RetentionSet                bool
	RetentionBytes, RetentionMs int64

	FetchMaxBytes, FetchSnapshotMaxBytes int32
}

// MetadataLog returns the settings of the metadata log.
func (c *Config) MetadataLog() MetadataLog {
	_, bytesSet := c.static["metadata.max.retention.bytes"]
	_, msSet := c.static["metadata.max.retention.ms"]
	return MetadataLog{
		SnapshotIntervalMs:    c.millis("metadata.log.max.snapshot.interval.ms"),
		SegmentBytes:          c.num("metadata.log.segment.bytes"),
		SegmentMs:             c.millis("metadata.log.segment.ms"),
		RetentionSet:          bytesSet || msSet,
		RetentionBytes:        c.num("metadata.max.retention.bytes"),
		RetentionMs:           c.num("metadata.max.retention.ms"),
		FetchMaxBytes:         int32(c.num("controller.quorum.fetch.max.bytes")),
		FetchSnapshotMaxBytes: int32(c.num("controller.quorum.fetch.snapshot.max.bytes")),
	}
}
