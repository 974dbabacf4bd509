package config

import "time"

// FailoverTime is how long the election of another controller usually takes at most.
func (c *Config) FailoverTime() time.Duration {
	return time.Duration(c.ControllerFetchTimeoutMs+2*c.ControllerElectionTimeoutMs) * time.Millisecond
}

// OutageTime is how long the quorum must have no leader before that counts as an outage, and not as a failover. A stopping broker
// abandons followers that lack records only during an outage, so only then must the next controller expect such a stop.
func (c *Config) OutageTime() time.Duration { return c.FailoverTime() + c.HeartbeatInterval() }

// HeartbeatInterval returns broker.heartbeat.interval.ms.
func (c *Config) HeartbeatInterval() time.Duration {
	return time.Duration(c.BrokerHeartbeatMs) * time.Millisecond
}
