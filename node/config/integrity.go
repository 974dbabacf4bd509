package config

// Integrity is the broker's settings of scrubbing and cold reads. Kafka has none of them.
type Integrity struct {
	ScrubBytesPerSecond int64 // 0 switches the scrubber off
	ScrubIntervalMs     int64
	ColdReadPercent     int
}

func integrityDefs() []*Def {
	return []*Def{
		def("log.cold.read.max.percent", Int, "25", "The share of time that consumers may spend reading from a disk while others read at the tail.").between(1, 100).internal(),
		def("log.scrub.interval.ms", Long, "30000", "The pause between two verifications of a log, in milliseconds.").atLeast(100).dynamic(ClusterWide).internal(),
		def("log.scrub.max.bytes.per.second", Long, "4194304", "How fast the broker reads its logs to verify them. 0 switches that off.").atLeast(0).dynamic(ClusterWide).internal(),
	}
}

func (c *Config) resolveIntegrity() error {
	c.Integrity = Integrity{
		ScrubBytesPerSecond: c.num("log.scrub.max.bytes.per.second"),
		ScrubIntervalMs:     c.millis("log.scrub.interval.ms"),
		ColdReadPercent:     int(c.num("log.cold.read.max.percent")),
	}
	return nil
}
