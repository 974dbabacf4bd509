package config

import "seedlog/node/partition/pipelining"

// FitInternalTopics is the setting that makes the internal topics' defaults follow the number of brokers.
const FitInternalTopics = "internal.topics.fit.brokers"

// UsesOwnValue reports whether an internal topic is created with the value of the named setting, such as
// offsets.topic.replication.factor, rather than with the default of other topics.
func (c *Config) UsesOwnValue(name string) bool { return c.IsSet(name) || !c.flag(FitInternalTopics) }

// replicationDefs are the broker settings of replication and leader election.
func replicationDefs() []*Def {
	return []*Def{
		def("auto.leader.rebalance.enable", Boolean, "true", "Whether leadership moves back to the preferred replicas by itself."),
		def("fast.failover.enable", Boolean, "true", "Whether a node whose port refuses connections is replaced before its timeout expires."),
		def("controlled.shutdown.enable", Boolean, "true", "Whether a broker moves leadership away before it stops."),
		def("default.replication.factor", Int, "1", "The replication factor of a topic whose creator names none. "+
			"Unless this is set, it is the number of registered brokers that are not cordoned, up to 3.").between(1, 32767),
		def("follower.replication.throttled.rate", Long, maxLong, "How fast a follower fetches throttled replicas, in bytes a second.").
			atLeast(0).dynamic(PerBroker),
		def(FitInternalTopics, Boolean, "false", "Whether an internal topic without settings of its own is replicated like a user's topic. "+
			"The container sets this for Bitnami's variables.").internal(),
		def("last.leader.wait.ms", Long, "18000",
			"How long after a clean restart or an outage this broker leaves a partition to its last leader, "+
				"which may have more records with acks=1, in milliseconds.").
			atLeast(0),
		def("leader.imbalance.check.interval.seconds", Long, "300",
			"How often leadership is checked for balance, in seconds. Unless this is set, a broker that is back in sync is also checked after 10 s.").
			atLeast(1),
		def("leader.imbalance.per.broker.percentage", Int, "10", "How many of a broker's partitions may be led elsewhere, in percent."),
		def("leader.replication.throttled.rate", Long, maxLong, "How fast a leader sends throttled replicas, in bytes a second.").atLeast(0).dynamic(PerBroker),
		def("min.insync.replicas", Int, "1", "The default of the topic setting. Unless this is set, a new cluster stores 2 as its dynamic default.").
			atLeast(1).dynamic(ClusterWide),
		unset("num.replica.alter.log.dirs.threads", Int, "").noEffect(jvmTuning),
		def("num.replica.fetchers", Int, "1", "The number of replica fetchers for the busy partitions of each source broker. "+
			"If neither it nor a limit on connections is set, it is the number of cores divided by the number of brokers, from 1 to 10.").
			atLeast(1).dynamic(ClusterWide),
		def("partial.failure.timeout.ms", Long, "5000",
			"How long a disk call may hang, or a follower fail to reach its leader, before leadership moves, in milliseconds. 0 turns the detection off.").
			atLeast(0),
		def("replica.alter.log.dirs.io.max.bytes.per.second", Long, maxLong, "How fast replicas are moved between directories, in bytes a second.").
			atLeast(0).dynamic(PerBroker),
		def("replica.fetch.backoff.ms", Int, "1000", "How long a follower pauses after a failed fetch of a partition, in milliseconds.").atLeast(0),
		def("replica.fetch.max.bytes", Int, "1048576",
			"The most data of one partition in a follower's fetch, in bytes. Unless this is set, a partition that is not throttled may fill the response.").
			atLeast(0),
		def("replica.fetch.max.in.flight", Int, "16",
			"How many fetches a follower keeps waiting at a Seedlog leader, so that new records need not wait for the next one. 1 turns this off.").
			between(1, pipelining.DepthMax),
		def("replica.fetch.min.bytes", Int, "1", "How much data a follower's fetch waits for, in bytes."),
		def("replica.fetch.response.max.bytes", Int, "10485760", "The most data in a follower's fetch, in bytes.").atLeast(0),
		def("replica.fetch.wait.max.ms", Int, "500", "How long a follower's fetch waits for data, in milliseconds."),
		def("replica.high.watermark.checkpoint.interval.ms", Long, "5000", "How often high watermarks are written, in milliseconds."),
		def("replica.lag.time.max.ms", Long, "30000", "How long a follower may stay behind before it leaves the ISR, in milliseconds.").atLeast(1),
		unset("replica.selector.class", String,
			"Which replica consumers read from: unset or LeaderSelector is the leader, RackAwareReplicaSelector one in the consumer's rack.").
			in(leaderSelector, RackAwareSelector),
		def("replica.socket.receive.buffer.bytes", Int, "65536",
			"The receive buffer of a follower's connections to its leaders, in bytes. Less than 32768 counts as that."+kernelSizes),
		def("replica.socket.timeout.ms", Int, "30000",
			"How long a follower waits for the next bytes of a fetch response, in milliseconds. The whole response may take longer."),
		def("request.timeout.ms", Int, "30000", "How long a broker waits for another node's response, in milliseconds.").atLeast(0),
		def("unclean.leader.election.enable", Boolean, "false", "The default of the topic setting.").dynamic(ClusterWide),
		def("unclean.leader.election.interval.ms", Long, "300000", "How often unclean elections are tried where they are enabled, in milliseconds.").atLeast(1),
	}
}
