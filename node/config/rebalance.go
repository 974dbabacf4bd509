package config

// Rebalance holds the settings of automatic replica rebalancing, and the throttle for all reassignments.
type Rebalance struct {
	Enabled             bool
	IntervalMs          int64
	DeadBrokerTimeoutMs int64
	MaxMoves            int
	ImbalancePercentage int
	ExcludedTopics      []string
	// ThrottledRate limits how fast the replicas that a reassignment adds are copied, in bytes per second. It is
	// [Unthrottled] if unset.
	ThrottledRate int64
}

// rebalanceDefs are Seedlog's own settings for moving replicas.
func rebalanceDefs() []*Def {
	return []*Def{
		def("auto.replica.rebalance.enable", Boolean, "false", "Whether the controller fills new brokers and replaces the replicas of dead ones.").
			dynamic(ClusterWide),
		def("auto.replica.rebalance.interval.ms", Long, "30000", "How often the controller looks for replicas to move, in milliseconds.").
			atLeast(100).dynamic(ClusterWide),
		def("auto.replica.rebalance.dead.broker.timeout.ms", Long, "1800000",
			"How long after its session has expired a broker's replicas are replaced, in milliseconds.").
			atLeast(0).dynamic(ClusterWide),
		def("auto.replica.rebalance.max.moves", Int, "10", "The controller starts no reassignment while this many are in progress.").
			between(1, 1000).dynamic(ClusterWide),
		def("auto.replica.rebalance.imbalance.percentage", Int, "10",
			"How much of its share of the replicas a broker may lack before the controller balances them, in percent.").
			between(0, 100).dynamic(ClusterWide),
		def("auto.replica.rebalance.exclude.topics", List, "", "The topics that the controller never moves by itself.").dynamic(ClusterWide),
		def("reassignment.throttled.rate", Long, maxLong, "How fast a broker sends, and fetches, replicas that reassignments add, in bytes a second.").
			atLeast(1).dynamic(ClusterWide),
		unset("reassignment.throttled.rate.override", Long,
			"Replaces reassignment.throttled.rate. Commands with --throttle set it, and remove it when they finish.").
			atLeast(1).dynamic(ClusterWide),
	}
}

func (c *Config) resolveRebalance() error {
	c.Rebalance = Rebalance{
		Enabled:             c.flag("auto.replica.rebalance.enable"),
		IntervalMs:          c.millis("auto.replica.rebalance.interval.ms"),
		DeadBrokerTimeoutMs: c.millis("auto.replica.rebalance.dead.broker.timeout.ms"),
		MaxMoves:            int(c.num("auto.replica.rebalance.max.moves")),
		ImbalancePercentage: int(c.num("auto.replica.rebalance.imbalance.percentage")),
		ExcludedTopics:      SplitList(c.text("auto.replica.rebalance.exclude.topics")),
		ThrottledRate:       c.num("reassignment.throttled.rate"),
	}
	if c.text("reassignment.throttled.rate.override") != "" {
		c.Rebalance.ThrottledRate = c.num("reassignment.throttled.rate.override")
	}
	return nil
}
