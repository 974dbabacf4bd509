package config

// shareGroupDefs are the broker settings of share groups.
func shareGroupDefs() []*Def {
	return []*Def{
		def("errors.deadletterqueue.auto.create.topics.enable", Boolean, "false", "Whether a broker creates a missing dead-letter topic.").dynamic(ClusterWide),
		def("errors.deadletterqueue.topic.name.prefix", String, "dlq.", "What the name of a dead-letter topic must start with.").dynamic(ClusterWide),
		def("group.share.assignment.interval.ms", Int, "1000", "The shortest time between two assignments of a share group.").atLeast(0).dynamic(ClusterWide),
		def("group.share.assignor.offload.enable", Boolean, "true", "").dynamic(ClusterWide).internal().noEffect(jvmTuning),
		def("group.share.assignors", List, "simple", "The assignor of share groups.").
			required().in("simple", "org.apache.kafka.coordinator.group.assignor.SimpleAssignor"),
		def("group.share.delivery.count.limit", Int, "5", "How often a record is delivered to a share group.").between(2, 10),
		def("group.share.dlq.manager.class.name", String, "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", "").internal().noEffect(noPlugins),
		def("group.share.heartbeat.interval.ms", Int, "5000", "How often members of share groups send heartbeats.").atLeast(1),
		def("group.share.initialize.retry.interval.ms", Int, "30000",
			"The longest pause before share state is initialized or deleted again, and how often a group checks that its state exists.").
			atLeast(1).internal(),
		def("group.share.max.assignment.interval.ms", Int, "15000", "The highest value of share.assignment.interval.ms for a group.").atLeast(0),
		def("group.share.max.delivery.count.limit", Int, "10", "The highest delivery limit that a share group may set.").between(5, 25),
		def("group.share.max.heartbeat.interval.ms", Int, "15000", "The highest value of share.heartbeat.interval.ms for a group.").atLeast(1),
		def("group.share.max.partition.max.record.locks", Int, "4000", "The highest lock limit that a share group may set.").between(2000, 10000),
		def("group.share.max.record.lock.duration.ms", Int, "60000", "The longest lock that a share group may set.").between(30000, 3600000),
		def("group.share.max.session.timeout.ms", Int, "60000", "The highest value of share.session.timeout.ms for a group.").atLeast(1),
		def("group.share.max.share.sessions", Int, "2000", "The most share sessions of a broker.").atLeast(1),
		def("group.share.max.size", Int, "200", "The most members of a share group.").between(1, 1000),
		def("group.share.min.assignment.interval.ms", Int, "0", "The lowest value of share.assignment.interval.ms for a group.").atLeast(0),
		def("group.share.min.delivery.count.limit", Int, "2", "The lowest delivery limit that a share group may set.").between(2, 5),
		def("group.share.min.heartbeat.interval.ms", Int, "5000", "The lowest value of share.heartbeat.interval.ms for a group.").atLeast(1),
		def("group.share.min.partition.max.record.locks", Int, "100", "The lowest lock limit that a share group may set.").between(100, 2000),
		def("group.share.min.record.lock.duration.ms", Int, "15000", "The shortest lock that a share group may set.").between(1000, 30000),
		def("group.share.min.session.timeout.ms", Int, "45000", "The lowest value of share.session.timeout.ms for a group.").atLeast(1),
		def("group.share.partition.max.record.locks", Int, "2000",
			"How far a share group's deliveries may run ahead of its oldest unfinished record in a partition.").
			between(100, 10000),
		def("group.share.persister.class.name", String, "org.apache.kafka.server.share.persister.DefaultStatePersister", "").internal().noEffect(noPlugins),
		def("group.share.record.lock.duration.ms", Int, "30000", "How long a member of a share group holds a record before it is delivered again.").
			between(1000, 3600000),
		def("group.share.session.timeout.ms", Int, "45000", "How long a member of a share group may be silent.").atLeast(1),
		def("share.delivery.memory.max.bytes", Long, "268435456",
			"The memory for share sessions and the delivery state of share groups. From three quarters of it on, a broker refuses new sessions.").
			atLeast(1).dynamic(ClusterWide),
		def("share.fetch.purgatory.purge.interval.requests", Int, "1000", "").noEffect(jvmTuning),
	}
}
