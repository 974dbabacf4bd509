// Package config defines the settings, with Kafka's names, types, defaults, units and error messages. It turns
// properties into the typed [Config] of a broker and the effective [Topic] settings of a topic, and lists both
// for DescribeConfigs.
//
// Values are layered as in Kafka. The first layer that is set wins:
//
//	topic override                    (source DynamicTopic)
//	broker override, by broker id     (DynamicBroker)
//	broker override, for all brokers  (DynamicDefaultBroker)
//	properties file and --set         (StaticBroker)
//	the default                       (Default)
//
// Every setting of Kafka 4.4 is defined, with a [Status]: topic settings in topic_defs.go, broker settings by
// subject in defs_*.go. The package does no I/O.
//
// # Files
//
//   - Definitions: def.go, status.go, broker_defs.go, defs_*.go, topic_defs.go
//   - Parsing and describing: config.go, providers.go, check.go, describe.go
//   - The cluster: cluster.go, roles.go, metadata_log.go, replication.go, throttled.go, rebalance.go, cordon.go, failover.go
//   - Topics and logs: topic.go, topic_policy.go, topic_policy_check.go, clientmetrics.go, cleaner.go, integrity.go
//   - Listeners and limits: listener_settings.go, security.go, memory.go, cores.go, quotas.go
//   - Coordinators: group*.go, transactions.go
//   - Remote copies: objectstore.go, tiering.go, backup.go, mirror*.go
package config
