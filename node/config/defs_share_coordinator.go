package config

// ShareCoordinator holds the settings of the share coordinator.
type ShareCoordinator struct {
	TopicPartitions   int32
	TopicReplication  int16
	TopicMinISR       int32
	TopicSegmentBytes int32

	UpdatesPerSnapshot int
	ColdSnapshotMs     int64
	PruneMs            int64
	WriteTimeoutMs     int64
	TopicCodec         int8
	MemoryMaxBytes     int64
}

// shareCoordinatorDefs are the broker settings of the share coordinator.
func shareCoordinatorDefs() []*Def {
	return []*Def{
		def("share.coordinator.append.linger.ms", Int, "-1", "").atLeast(-1).noEffect(jvmTuning),
		def("share.coordinator.cached.buffer.max.bytes", Int, "1048588", "").atLeast(524288).dynamic(ClusterWide).noEffect(jvmTuning),
		def("share.coordinator.cold.partition.snapshot.interval.ms", Int, "300000",
			"How often idle share-partitions get a new snapshot, and those of deleted topics are removed.").
			atLeast(1).internal(),
		def("share.coordinator.load.buffer.size", Int, "5242880", "").atLeast(1).noEffect(jvmTuning),
		def("share.coordinator.memory.max.bytes", Long, "268435456", "The memory for share state above which a broker refuses new share-partitions.").
			atLeast(1).dynamic(ClusterWide),
		def("share.coordinator.snapshot.update.records.per.snapshot", Int, "500", "How many updates of a share-partition lie between two of its snapshots.").
			between(0, 500),
		def("share.coordinator.state.topic.compression.codec", Int, "0", "How the share coordinator compresses its records: "+codecIDs).between(0, 4),
		def("share.coordinator.state.topic.min.isr", Short, "2", "The min.insync.replicas that __share_group_state is created with.").atLeast(1),
		def("share.coordinator.state.topic.num.partitions", Int, "50", "How many partitions __share_group_state is created with.").atLeast(1),
		def("share.coordinator.state.topic.prune.interval.ms", Int, "300000", "How often the records that snapshots have replaced are deleted.").
			atLeast(1).internal(),
		def("share.coordinator.state.topic.replication.factor", Short, "3", "The replication factor __share_group_state is created with.").atLeast(1),
		def("share.coordinator.state.topic.segment.bytes", Int, "104857600", "The segment size of __share_group_state.").atLeast(1),
		def("share.coordinator.threads", Int, "1", "").atLeast(1).noEffect(jvmTuning),
		def("share.coordinator.write.timeout.ms", Int, "5000",
			"How long the share coordinator waits for a write to be replicated, in milliseconds. Other brokers wait at most 7 s for its response.").
			atLeast(1),
	}
}

// ShareCoordinator returns the settings of the share coordinator.
func (c *Config) ShareCoordinator() ShareCoordinator {
	return ShareCoordinator{
		TopicPartitions:    int32(c.num("share.coordinator.state.topic.num.partitions")),
		TopicReplication:   int16(c.num("share.coordinator.state.topic.replication.factor")),
		TopicMinISR:        int32(c.num("share.coordinator.state.topic.min.isr")),
		TopicSegmentBytes:  int32(c.num("share.coordinator.state.topic.segment.bytes")),
		TopicCodec:         int8(c.num("share.coordinator.state.topic.compression.codec")),
		UpdatesPerSnapshot: int(c.num("share.coordinator.snapshot.update.records.per.snapshot")),
		ColdSnapshotMs:     c.millis("share.coordinator.cold.partition.snapshot.interval.ms"),
		PruneMs:            c.millis("share.coordinator.state.topic.prune.interval.ms"),
		WriteTimeoutMs:     c.millis("share.coordinator.write.timeout.ms"),
		MemoryMaxBytes:     c.num("share.coordinator.memory.max.bytes"),
	}
}
