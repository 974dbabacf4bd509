package config

// Integrity holds the broker's settings for scrubbing (checking stored data in the background), cold reads
// (reads of data that is not in the page cache) and background syncs. Kafka has none of these settings.
type Integrity struct {
	ScrubBytesPerSecond int64 // 0 switches the scrubber off
	ScrubIntervalMs     int64
	ColdReadPercent     int
	ColdReadOnDemand    bool  // log.cold.read.max.percent is not set
	BackgroundSyncBytes int64 // appended bytes that trigger a background sync; 0 switches this trigger off
	BackgroundSyncMs    int64 // the delay from an append to its background sync; 0 switches this trigger off
}

func integrityDefs() []*Def {
	return []*Def{
		def("log.background.sync.bytes", Long, "134217728",
			"How many bytes are appended in a log directory before it syncs them and advances their recovery points. 0 switches that off, and paced writeback too.",
		).between(0, 1<<50).internal(),
		def("log.background.sync.ms", Long, "30000",
			"How long after an append a log directory syncs it and advances its recovery point, in milliseconds. 0 switches that off.").
			atLeast(0).internal(),
		def("log.cold.read.max.percent", Int, "25", "The share of time that consumers may spend reading from a disk while others read at the tail. "+
			"Unless it is set, it applies only as far as those reads delay live traffic.").
			between(1, 100).internal(),
		def("log.scrub.interval.ms", Long, "30000", "The pause between two verifications of a log, in milliseconds.").
			atLeast(100).dynamic(ClusterWide).internal(),
		def("log.scrub.max.bytes.per.second", Long, "4194304", "How fast the broker reads its logs to verify them. 0 switches that off.").
			atLeast(0).dynamic(ClusterWide).internal(),
	}
}

func (c *Config) resolveIntegrity() error {
	_, coldReadPercentSet := c.static["log.cold.read.max.percent"]
	c.Integrity = Integrity{
		ScrubBytesPerSecond: c.num("log.scrub.max.bytes.per.second"),
		ScrubIntervalMs:     c.millis("log.scrub.interval.ms"),
		ColdReadPercent:     int(c.num("log.cold.read.max.percent")),
		ColdReadOnDemand:    !coldReadPercentSet,
		BackgroundSyncBytes: c.num("log.background.sync.bytes"),
		BackgroundSyncMs:    c.num("log.background.sync.ms"),
	}
	return nil
}
