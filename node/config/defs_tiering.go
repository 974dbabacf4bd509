package config

// tieringDefs are the broker settings of tiered storage.
func tieringDefs() []*Def {
	return []*Def{
		def("follower.fetch.last.tiered.offset.enable", Boolean, "false",
			"Whether an empty follower starts after the last uploaded offset instead of at the leader's local start.").
			dynamic(ClusterWide),
		def("log.local.retention.bytes", Long, "-2", "The default of local.retention.bytes.").atLeast(-2).dynamic(ClusterWide),
		def("log.local.retention.ms", Long, "-2", "The default of local.retention.ms.").atLeast(-2).dynamic(ClusterWide),
		def("log.remote.copy.lag.bytes", Long, "-1", "The default of remote.copy.lag.bytes.").atLeast(-1).dynamic(ClusterWide),
		def("log.remote.copy.lag.ms", Long, "0", "The default of remote.copy.lag.ms.").atLeast(-1).dynamic(ClusterWide),
		def("remote.fetch.max.wait.ms", Int, "500",
			"How long a Fetch without records waits for a download, in milliseconds, even if its own maximum is lower.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.list.offsets.request.timeout.ms", Long, "30000",
			"How long ListOffsets waits for the object store, in milliseconds, unless the request has a timeout.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.log.index.file.cache.total.size.bytes", Long, "1073741824", "The disk space for downloaded chunks of remote segments, in bytes.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.log.index.file.cache.ttl.ms", Long, "900000", "").atLeast(-1).internal().noEffect("the cache evicts by size alone"),
		def("remote.log.manager.copier.thread.pool.size", Int, "10", "How many partitions upload or delete remote segments at once.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.log.manager.copy.max.bytes.per.second", Long, maxLong, "The broker's quota for uploads.").atLeast(1).dynamic(ClusterWide),
		def("remote.log.manager.copy.quota.window.num", Int, "11", "").atLeast(1).noEffect(remoteQuota),
		def("remote.log.manager.copy.quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(remoteQuota),
		def("remote.log.manager.expiration.thread.pool.size", Int, "10", "").
			atLeast(1).dynamic(ClusterWide).noEffect("the copier's pool also expires segments"),
		def("remote.log.manager.fetch.max.bytes.per.second", Long, maxLong, "The broker's quota for records that consumers read from remote segments.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.log.manager.fetch.quota.window.num", Int, "11", "").atLeast(1).noEffect(remoteQuota),
		def("remote.log.manager.fetch.quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(remoteQuota),
		def("remote.log.manager.follower.thread.pool.size", Int, "2", "How many replicas restart from the object store at once.").
			atLeast(1).dynamic(ClusterWide),
		def("remote.log.manager.task.interval.ms", Long, "30000", "How often a leader looks for segments to upload or expire, in milliseconds.").atLeast(1),
		def("remote.log.manager.task.retry.backoff.max.ms", Long, "30000", "The longest pause after a failure of the object store, in milliseconds.").
			atLeast(1).internal(),
		def("remote.log.manager.task.retry.backoff.ms", Long, "500", "The first pause after a failure of the object store, in milliseconds.").
			atLeast(1).internal(),
		def("remote.log.manager.task.retry.jitter", Double, "0.2", "The share of a pause that is random.").between(0, 1).internal(),
		def("remote.log.manager.thread.pool.size", Int, "2", "").atLeast(1).noEffect("the copier's pool also expires segments"),
		def("remote.log.metadata.custom.metadata.max.bytes", Int, "128", "").atLeast(0).noEffect(builtInTiering),
		def("remote.log.metadata.manager.class.name", String, "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", "").
			required().noEffect(builtInTiering),
		unset("remote.log.metadata.manager.class.path", String, "").noEffect(builtInTiering),
		def("remote.log.metadata.manager.impl.prefix", String, "rlmm.config.", "").required().noEffect(builtInTiering),
		unset("remote.log.metadata.manager.listener.name", String, "").required().noEffect(builtInTiering),
		def("remote.log.reader.max.pending.tasks", Int, "100", "How many downloads may be queued. Further reads wait.").atLeast(1),
		def("remote.log.reader.threads", Int, "10", "How many chunks are downloaded at once.").atLeast(1).dynamic(ClusterWide),
		unset("remote.log.storage.manager.class.name", String, "").required().noEffect(builtInTiering),
		unset("remote.log.storage.manager.class.path", String, "").noEffect(builtInTiering),
		def("remote.log.storage.manager.impl.prefix", String, "rsm.config.", "").required().noEffect(builtInTiering),
		def("remote.log.storage.system.enable", Boolean, "false", "Whether topics may be tiered. Every node needs the same value."),
		def("remote.log.sweep.interval.ms", Long, "21600000", "How often the object store is listed for objects that are no longer needed, in milliseconds.").
			atLeast(1).internal(),
		def("remote.storage.repair.enable", Boolean, "false",
			"Whether a leader rebuilds a remote log whose objects are missing, old or damaged. Consumers then skip the lost offsets.").
			dynamic(ClusterWide),
	}
}

// RepairsRemoteLogs reports whether a leader rebuilds a remote log whose objects are missing, old or damaged
// (remote.storage.repair.enable).
func (c *Config) RepairsRemoteLogs() bool { return c.flag("remote.storage.repair.enable") }
