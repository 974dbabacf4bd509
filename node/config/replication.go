package config

import "math"

// RackAwareSelector is the replica.selector.class that lets consumers read from a replica in their own rack
// (KIP-392). It has Kafka's class name, so that Kafka's properties files work unchanged.
const RackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

const leaderSelector = "org.apache.kafka.common.replica.LeaderSelector"

// Unthrottled is the value of a replication rate that means "no limit".
const Unthrottled = math.MaxInt64

// Replication holds the settings of replication and leader election.
type Replication struct {
	ReplicaLagTimeMaxMs          int64
	ReplicaFetchMaxBytes         int32 // per partition
	ReplicaFetchResponseMaxBytes int32
	ReplicaFetchWaitMaxMs        int32
	ReplicaFetchMinBytes         int32
	ReplicaFetchBackoffMs        int32
	ReplicaSocketTimeoutMs       int32
	NumReplicaFetchers           int32 // per source broker
	// ReplicaFetchMaxInFlight is the depth of a follower's pipeline of Fetch requests. 1 turns pipelining off.
	ReplicaFetchMaxInFlight int32
	// ReplicaFetchFillsResponse lets a partition that is not throttled exceed ReplicaFetchMaxBytes, which the user has not set.
	ReplicaFetchFillsResponse bool
	// RackAware means that consumers are directed to a replica in their rack.
	RackAware bool

	AutoLeaderRebalance          bool
	LeaderImbalanceCheckMs       int64
	LeaderImbalancePercentage    int32
	UncleanElectionIntervalMs    int64
	FastFailover                 bool
	AutoJoin                     bool  // a controller adds itself to the voters
	PartialFailureTimeoutMs      int64 // 0 disables the detection of partial failures, such as a stalled disk
	LastLeaderWaitMs             int64
	LogDirFailureTimeoutMs       int64
	ControlledShutdown           bool
	InitialRegistrationTimeoutMs int64
	RequestTimeoutMs             int32

	// Throttled rates, in bytes a second; Unthrottled if unset.
	LeaderThrottledRate   int64
	FollowerThrottledRate int64
	// AlterLogDirsThrottledRate is how fast replicas are moved between directories, in bytes a second.
	AlterLogDirsThrottledRate int64
}

func (c *Config) resolveReplication() error {
	c.ReplicaLagTimeMaxMs = c.millis("replica.lag.time.max.ms")
	c.ReplicaFetchMaxBytes = int32(c.num("replica.fetch.max.bytes"))
	c.ReplicaFetchResponseMaxBytes = int32(c.num("replica.fetch.response.max.bytes"))
	c.ReplicaFetchWaitMaxMs = int32(c.num("replica.fetch.wait.max.ms"))
	c.ReplicaFetchMinBytes = int32(c.num("replica.fetch.min.bytes"))
	c.ReplicaFetchBackoffMs = int32(c.num("replica.fetch.backoff.ms"))
	c.ReplicaSocketTimeoutMs = int32(c.num("replica.socket.timeout.ms"))
	c.NumReplicaFetchers = int32(c.num("num.replica.fetchers"))
	c.ReplicaFetchMaxInFlight = int32(c.num("replica.fetch.max.in.flight"))
	c.ReplicaFetchFillsResponse = !c.IsSet("replica.fetch.max.bytes")
	c.RackAware = c.text("replica.selector.class") == RackAwareSelector
	c.AutoLeaderRebalance = c.flag("auto.leader.rebalance.enable")
	c.LeaderImbalanceCheckMs = min(c.num("leader.imbalance.check.interval.seconds"), foreverMs/1000) * 1000
	c.LeaderImbalancePercentage = int32(c.num("leader.imbalance.per.broker.percentage"))
	c.UncleanElectionIntervalMs = c.millis("unclean.leader.election.interval.ms")
	c.FastFailover = c.flag("fast.failover.enable")
	c.PartialFailureTimeoutMs = c.millis("partial.failure.timeout.ms")
	c.LastLeaderWaitMs = c.millis("last.leader.wait.ms")
	c.LogDirFailureTimeoutMs = c.millis("log.dir.failure.timeout.ms")
	c.AutoJoin = c.flag("controller.quorum.auto.join.enable")
	c.ControlledShutdown = c.flag("controlled.shutdown.enable")
	c.InitialRegistrationTimeoutMs = c.num("initial.broker.registration.timeout.ms")
	c.RequestTimeoutMs = int32(c.num("request.timeout.ms"))
	c.LeaderThrottledRate = c.num("leader.replication.throttled.rate")
	c.FollowerThrottledRate = c.num("follower.replication.throttled.rate")
	c.AlterLogDirsThrottledRate = c.num("replica.alter.log.dirs.io.max.bytes.per.second")
	switch {
	case c.ReplicaFetchWaitMaxMs > c.ReplicaSocketTimeoutMs:
		return rulef("replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary socket timeouts")
	case int64(c.ReplicaFetchWaitMaxMs) > c.ReplicaLagTimeMaxMs:
		return rulef("replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent frequent changes in ISR")
	}
	return nil
}
