package config

import "time"

// FailoverTime is how long the election of another controller usually takes at most.
func (c *Config) FailoverTime() time.Duration {
	return time.Duration(c.ControllerFetchTimeoutMs+2*c.ControllerElectionTimeoutMs) * time.Millisecond
}

// OutageTime is how long the quorum must have no leader before that counts as an outage, and not as a failover. A stopping broker
// abandons followers that lack records only during an outage, so only then must the next controller expect such a stop.
func (c *Config) OutageTime() time.Duration { return c.FailoverTime() + c.HeartbeatInterval() }

// OutOfTouchTime is how long a broker must be fenced or without a controller before it waits for the last leaders of its partitions.
func (c *Config) OutOfTouchTime() time.Duration { return max(c.OutageTime(), 2*c.HeartbeatInterval()) }

// AbandonTime is how long after its last heartbeat a stopping leader may abandon a follower that lacks acknowledged records. That follower
// must be out of touch by then. The quorum may have failed up to one heartbeat interval later, and a controller that has lost
// its majority goes on answering the follower until its check-quorum fails.
func (c *Config) AbandonTime() time.Duration {
	checkQuorum := time.Duration(c.ControllerFetchTimeoutMs) * time.Millisecond * 3 / 2
	return c.HeartbeatInterval() + checkQuorum + c.OutOfTouchTime()
}

// HeartbeatInterval returns broker.heartbeat.interval.ms.
func (c *Config) HeartbeatInterval() time.Duration {
	return time.Duration(c.BrokerHeartbeatMs) * time.Millisecond
}
