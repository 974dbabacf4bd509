package config

import "strconv"

// clusterDefs returns the definitions of the settings that concern the node as a whole and the metadata
// quorum.
func clusterDefs() []*Def {
	return []*Def{
		def("background.threads", Int, "10", "").atLeast(1).dynamic(ClusterWide).noEffect(jvmTuning),
		def("broker.heartbeat.interval.ms", Int, "2000", "How often a broker sends heartbeats to the controller, in milliseconds.").atLeast(1),
		def("broker.id", Int, "-1", "The old name of node.id; -1 is unset.").atLeast(-1),
		unset("broker.rack", String, "The rack of this broker."),
		def("broker.session.timeout.ms", Int, "9000", "How long a broker may send no heartbeat before it is fenced, in milliseconds.").atLeast(1),
		def("config.providers", List, "", "The names of the providers that resolve ${name:[path:]key} in other settings."),
		unset("controller.listener.names", List, "The listeners of the controller."),
		def("controller.performance.always.log.threshold.ms", Long, "2000", "").atLeast(0).internal().noEffect(jvmTuning),
		def("controller.performance.sample.period.ms", Long, "60000", "").atLeast(100).internal().noEffect(jvmTuning),
		def("controller.quorum.append.linger.ms", Int, "25", "").atLeast(0).noEffect(notImplemented),
		def("controller.quorum.auto.join.enable", Boolean, "false", "Whether a controller makes itself a voter of a dynamic quorum."),
		def("controller.quorum.bootstrap.servers", List, "", "Where the quorum can be found: host:port,..."),
		def("controller.quorum.election.backoff.max.ms", Int, "1000", "The longest backoff after a lost election, in milliseconds.").atLeast(0),
		def("controller.quorum.election.timeout.ms", Int, "1000", "How long a candidate waits for votes, in milliseconds.").atLeast(1),
		def("controller.quorum.fetch.max.bytes", Int, "1048576", "The most metadata that a node fetches at once, in bytes. A leader sends at most 8 MiB.").
			atLeast(1),
		def("controller.quorum.fetch.snapshot.max.bytes", Int, "1048576",
			"The most of a metadata snapshot that a node fetches at once, in bytes. A leader sends at most 8 MiB.").
			atLeast(1),
		def("controller.quorum.fetch.timeout.ms", Int, "2000", "How long the leader may be silent before a voter starts an election, in milliseconds.").
			atLeast(1),
		def("controller.quorum.request.timeout.ms", Int, "2000",
			"The timeout of requests between members of the quorum, in milliseconds. A fetch may take longer while its response keeps arriving.").atLeast(1),
		def("controller.quorum.retry.backoff.ms", Int, "20", "How long a member of the quorum pauses after a failed request, in milliseconds.").atLeast(0),
		def("controller.quorum.voters", List, "", "The static voters of the quorum: id@host:port,..."),
		def("controller.socket.timeout.ms", Int, "30000", "").noEffect(notImplemented),
		def("initial.broker.registration.timeout.ms", Int, "60000", "How long a broker tries to register while its ID is in use, in milliseconds.").atLeast(0),
		def("internal.metadata.delete.delay.millis", Long, "60000", "").internal().noEffect(notImplemented),
		unset("internal.metadata.log.segment.bytes", Int, "").internal().noEffect(notImplemented),
		def("internal.metadata.max.batch.size.in.bytes", Int, "8388608", "").internal().noEffect(notImplemented),
		unset("metadata.log.dir", String, "The directory of the metadata log; the first of log.dirs if unset."),
		def("metadata.log.max.record.bytes.between.snapshots", Long, "20971520", "How much metadata is appended between two snapshots, in bytes.").atLeast(1),
		def("metadata.log.max.snapshot.interval.ms", Long, "3600000",
			"How long a change of the metadata waits for a snapshot, in milliseconds. With 0, only the size counts.").
			atLeast(0),
		def("metadata.log.segment.bytes", Int, "1073741824", "The size of a segment of the metadata log, in bytes. Each snapshot also starts a new one.").
			atLeast(8388608),
		def("metadata.log.segment.ms", Long, "604800000", "The age at which a segment of the metadata log is closed, in milliseconds."),
		def("metadata.max.idle.interval.ms", Int, "500", "").atLeast(0).noEffect(notImplemented),
		def("metadata.max.retention.bytes", Long, "104857600",
			"The size of the metadata log and its snapshots above which the oldest are deleted, in bytes."+twoSnapshots),
		def("metadata.max.retention.ms", Long, "604800000",
			"The age at which a metadata snapshot and the log after it are deleted, in milliseconds."+twoSnapshots),
		def("node.id", Int, "1", "The id of this node.").atLeast(0),
		def("process.roles", List, "broker,controller", "The roles of this process.").in("broker", "controller").required(),
		def("server.max.startup.time.ms", Long, maxLong, "").atLeast(0).internal().noEffect(notImplemented),
		def("unstable.api.versions.enable", Boolean, "false", "").internal().noEffect(notImplemented),
		def("unstable.feature.versions.enable", Boolean, "false", "").internal().noEffect(notImplemented),

		// These let tests of mixed clusters cap a node's feature levels, as in an older build.
		newest("metadata.version", 21, 33),
		newest("eligible.leader.replicas.version", 0, 1),
		newest("kraft.version", 0, 1),
	}
}

// newest defines the setting that caps a feature's level. min and max are the lowest and highest levels that
// this build supports.
func newest(feature string, min, max int64) *Def {
	doc := "The newest level of " + feature + " that the node serves, for tests of mixed clusters."
	return def("internal."+feature+".max", Short, strconv.FormatInt(max, 10), doc).between(min, max).internal()
}
