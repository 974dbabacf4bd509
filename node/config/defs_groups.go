package config

// groupDefs are the broker settings of consumer groups and their offsets.
func groupDefs() []*Def {
	return []*Def{
		def("group.consumer.assignment.interval.ms", Int, "1000", "The least time between two assignments of a consumer group, in milliseconds.").
			atLeast(0).dynamic(ClusterWide),
		def("group.consumer.assignor.offload.enable", Boolean, "true", "").dynamic(ClusterWide).internal().noEffect(jvmTuning),
		def("group.consumer.assignors", List, "uniform,range", "The server-side assignors; the first is the default.").required(),
		def("group.consumer.heartbeat.interval.ms", Int, "5000", "The heartbeat interval of consumer groups, in milliseconds.").atLeast(1),
		def("group.consumer.max.assignment.interval.ms", Int, "15000", "The largest assignment interval of a consumer group, in milliseconds.").atLeast(0),
		def("group.consumer.max.heartbeat.interval.ms", Int, "15000", "The largest heartbeat interval of a consumer group, in milliseconds.").atLeast(1),
		def("group.consumer.max.session.timeout.ms", Int, "60000", "The largest session timeout of a consumer group, in milliseconds.").atLeast(1),
		def("group.consumer.max.size", Int, "2147483647", "How many members a consumer group may have.").atLeast(1),
		def("group.consumer.migration.policy", String, "bidirectional",
			"Whether a group with members may change its protocol: bidirectional, upgrade, downgrade or disabled.").
			in("DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL").anyCase(),
		def("group.consumer.min.assignment.interval.ms", Int, "0", "The smallest assignment interval of a consumer group, in milliseconds.").atLeast(0),
		def("group.consumer.min.heartbeat.interval.ms", Int, "5000", "The smallest heartbeat interval of a consumer group, in milliseconds.").atLeast(1),
		def("group.consumer.min.session.timeout.ms", Int, "45000", "The smallest session timeout of a consumer group, in milliseconds.").atLeast(1),
		def("group.consumer.regex.refresh.interval.ms", Int, "600000", "").
			atLeast(10000).internal().noEffect("regular expressions are resolved again whenever the metadata changes"),
		def("group.consumer.session.timeout.ms", Int, "45000", "How long a member of a consumer group may be silent, in milliseconds.").atLeast(1),
		def("group.coordinator.append.linger.ms", Int, "-1", "").atLeast(-1).noEffect(notImplemented),
		def("group.coordinator.background.threads", Int, "2", "").atLeast(1).noEffect(jvmTuning),
		def("group.coordinator.cached.buffer.max.bytes", Int, "1048588", "").atLeast(524288).dynamic(ClusterWide).noEffect(jvmTuning),
		def("group.coordinator.memory.max.bytes", Long, "536870912",
			"The memory for groups, members and offsets above which a broker refuses new groups and members.").
			atLeast(1).dynamic(ClusterWide),
		def("group.coordinator.rebalance.protocols", List, "classic,consumer,streams", "The enabled group protocols. share has no effect.").
			in("consumer", "classic", "share", "streams").required(),
		def("group.coordinator.threads", Int, "4", "").atLeast(1).noEffect(jvmTuning),
		def("group.initial.rebalance.delay.ms", Int, "3000", "How long an empty group waits for more members, in milliseconds."),
		def("group.max.session.timeout.ms", Int, "1800000", "The largest session time-out that a member may ask for, in milliseconds.").atLeast(1),
		def("group.max.size", Int, "2147483647", "How many members a group may have.").atLeast(1),
		def("group.min.session.timeout.ms", Int, "6000", "The smallest session time-out that a member may ask for, in milliseconds."),
		def("offset.metadata.max.bytes", Int, "4096", "How long the metadata of a committed offset may be, in bytes."),
		def("offsets.commit.timeout.ms", Int, "5000", "How long the group coordinator waits for a write to be replicated, in milliseconds.").atLeast(1),
		def("offsets.load.buffer.size", Int, "5242880", "").atLeast(1).noEffect(jvmTuning),
		def("offsets.retention.check.interval.ms", Long, "600000", "How often offsets are checked for expiry, in milliseconds.").atLeast(1),
		def("offsets.retention.minutes", Int, "10080", "How long the offsets of an unused group are kept, in minutes.").atLeast(1),
		def("offsets.topic.compression.codec", Int, "0", "How the group coordinator compresses its records: "+codecIDs).between(0, 4),
		def("offsets.topic.num.partitions", Int, "50", "How many partitions __consumer_offsets is created with.").atLeast(1),
		def("offsets.topic.replication.factor", Short, "3", "The replication factor __consumer_offsets is created with.").atLeast(1),
		def("offsets.topic.segment.bytes", Int, "104857600", "The segment size of __consumer_offsets.").atLeast(1),
	}
}

const codecIDs = "0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)."
