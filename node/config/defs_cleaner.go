package config

// cleanerDefs are the broker settings of retention and compaction.
func cleanerDefs() []*Def {
	return []*Def{
		def("log.cleaner.backoff.ms", Long, "15000", "How often logs are checked for compaction, in milliseconds.").atLeast(0).dynamic(ClusterWide),
		def("log.cleaner.dedupe.buffer.size", Long, "134217728", "The most memory that the offset maps of all cleaner threads use together, in bytes.").
			dynamic(ClusterWide),
		def("log.cleaner.delete.retention.ms", Long, "86400000", "The default of delete.retention.ms.").atLeast(0).dynamic(ClusterWide),
		def("log.cleaner.enable", Boolean, "true", "Whether logs are compacted."),
		def("log.cleaner.io.buffer.load.factor", Double, "0.9", "How full an offset map may get.").dynamic(ClusterWide),
		def("log.cleaner.io.buffer.size", Int, "524288", "").atLeast(0).dynamic(ClusterWide).noEffect("the cleaner reads and writes 512 KiB at a time"),
		def("log.cleaner.io.max.bytes.per.second", Double, "1.7976931348623157E308",
			"How fast all cleaner threads together read and write, in bytes a second.").
			dynamic(ClusterWide),
		def("log.cleaner.max.compaction.lag.ms", Long, maxLong, "The default of max.compaction.lag.ms.").atLeast(1).dynamic(ClusterWide),
		def("log.cleaner.min.cleanable.ratio", Double, "0.5", "The default of min.cleanable.dirty.ratio.").between(0, 1).dynamic(ClusterWide),
		def("log.cleaner.min.compaction.lag.ms", Long, "0", "The default of min.compaction.lag.ms.").atLeast(0).dynamic(ClusterWide),
		def("log.cleaner.threads", Int, "1", "How many logs are compacted at once.").atLeast(0).dynamic(ClusterWide),
		def("log.cleanup.policy", List, "delete", "The default of cleanup.policy.").in(cleanupPolicies...).dynamic(ClusterWide),
		def("log.initial.task.delay.ms", Long, "30000", "The longest delay of the first retention check, in milliseconds.").atLeast(0).internal(),
		def("log.retention.bytes", Long, "-1", "The default of retention.bytes.").dynamic(ClusterWide),
		def("log.retention.check.interval.ms", Long, "300000", "How often segments are checked for deletion, in milliseconds.").atLeast(1),
		def("log.retention.hours", Int, "168", "The default of retention.ms, in hours."),
		unset("log.retention.minutes", Int, "The default of retention.ms, in minutes."),
		unset("log.retention.ms", Long, "The default of retention.ms.").checkedBy(checkNotZero).dynamic(ClusterWide),
		def("log.segment.delete.delay.ms", Long, "60000", "The default of file.delete.delay.ms.").atLeast(0).dynamic(ClusterWide),
	}
}
