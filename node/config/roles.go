package config

// This file says which of the roles in process.roles reads each broker setting. That matters in a cluster with
// dedicated controllers, where the roles have different files.

import (
	"slices"
	"strings"
)

// role is a set of the roles in process.roles.
type role uint8

const (
	brokerRole role = 1 << iota
	controllerRole
	bothRoles = brokerRole | controllerRole
)

// settingNames lists settings. An entry that ends in a dot stands for all names that begin with it.
type settingNames []string

// match returns the length of the longest entry that covers name, or 0.
func (list settingNames) match(name string) (length int) {
	for _, entry := range list {
		if entry == name || (strings.HasSuffix(entry, ".") && strings.HasPrefix(name, entry)) {
			length = max(length, len(entry))
		}
	}
	return length
}

// readers lists the supported settings by the roles that read them. If several entries cover a name, the longest
// counts. A test fails for a setting that none covers.
var readers = [...]settingNames{
	controllerRole: {
		"auto.leader.rebalance.enable", "auto.replica.rebalance.", "controller.quorum.auto.join.enable", "controller.quota.",
		"delegation.token.", "leader.imbalance.", "topic.policy.", "unclean.leader.election.",
	},
	brokerRole: {
		"add.partitions.to.txn.", "auto.create.topics.enable", "broker.heartbeat.interval.ms", "broker.rack", "compression.",
		"controlled.shutdown.enable", "cordoned.log.dirs", "errors.deadletterqueue.", "fetch.max.bytes", "follower.", "group.",
		"initial.broker.registration.timeout.ms", "last.leader.wait.ms", "leader.replication.throttled.rate", "log.",
		"max.incremental.fetch.session.cache.slots", "max.request.partition.size.limit", "message.max.bytes", "mirror.",
		"num.recovery.threads.per.data.dir", "num.replica.", "offset.metadata.max.bytes", "offsets.", "producer.", "reassignment.",
		"remote.", "replica.", "replication.quota.", "request.timeout.ms", "sasl.mechanism.inter.broker.protocol",
		"security.inter.broker.protocol", "share.", "transaction.", "transactional.id.expiration.ms",
	},
	bothRoles: slices.Concat(settingNames{
		// Every node has an identity, directories, and a copy of the metadata log.
		"broker.id", "config.providers", "controller.", "http.", "internal.", "log.background.sync.", "log.dir", "log.dirs",
		"memory.limit.bytes", "metadata.", "node.id", "process.roles",
		// Every node secures and limits its own listeners.
		"advertised.listeners", "allow.everyone.if.no.acl.found", "audit.", "authorizer.class.name", "connection.", "connections.",
		"listener.", "listeners", "max.connection.", "max.connections", "max.connections.", "principal.builder.class", "queued.",
		"quota.", "sasl.", "socket.", "ssl.", "super.users",
		// Each role has its own part in these features.
		"broker.session.timeout.ms", "default.replication.factor", "delegation.token.secret.key", "delete.topic.enable",
		"fast.failover.enable", "inter.broker.listener.name", "min.insync.replicas", "mirror.patterns", "num.partitions",
		"partial.failure.timeout.ms", "remote.log.storage.system.enable",
	}, validatedAgainst),
}

// validatedAgainst lists the defaults and limits that only brokers apply. The controller reads them to validate the
// settings of a topic or a group.
var validatedAgainst = slices.Concat(settingNames{
	"log.cleaner.delete.retention.ms", "log.cleaner.max.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms",
	"log.cleanup.policy", "log.local.retention.", "log.remote.copy.lag.", "log.retention.bytes", "log.retention.hours",
	"log.retention.minutes", "log.retention.ms",
}, groupLimits())

// groupLimits returns the limits against which the controller validates the settings of a group, and the defaults
// that they limit. The two belong in the same files, because no node starts with a default outside its limits.
func groupLimits() (list settingNames) {
	for _, d := range groupSettingDefs {
		for _, side := range []string{"min", "max"} {
			if limit := boundName(d.Name, side); brokerByName[limit] != nil {
				list = append(list, limit, "group."+d.Name)
			}
		}
	}
	return list
}

// readersOf returns the roles that read a supported broker setting.
func readersOf(name string) (roles role) {
	longest := 0
	for r, list := range readers {
		if length := list.match(name); length > longest {
			longest = length
			roles = role(r)
		}
	}
	return roles
}

// ControllersRead reports whether name is a supported broker setting that the controller role reads.
func ControllersRead(name string) bool {
	d := BrokerDef(name)
	return d != nil && d.Status == Supported && readersOf(name)&controllerRole != 0
}

// safeguards are the settings about durability and security that only one role reads. An operator who gives one to
// the other role relies on protection that the cluster lacks. Other misplaced settings cause no warning, because
// many clusters generate the files of both roles from one template.
var safeguards = settingNames{
	"auto.create.topics.enable", "auto.replica.rebalance.enable", "delegation.token.expiry.time.ms", "delegation.token.max.lifetime.ms",
	"log.flush.interval.", "log.scrub.", "offsets.retention.minutes", "offsets.topic.replication.factor", "remote.storage.backup.",
	"security.inter.broker.protocol", "share.coordinator.state.topic.min.isr",
	"share.coordinator.state.topic.replication.factor", "topic.policy.", "transaction.state.log.min.isr",
	"transaction.state.log.replication.factor", "unclean.leader.election.enable",
}

// whyMisplaced returns the reason why a safeguard in the static settings has no effect on this node, or "". It
// accepts the default value, which the other role has without being told.
func (c *Config) whyMisplaced(d *Def) string {
	if safeguards.match(d.Name) == 0 || d.canonical(c.static[d.Name]) == d.Default {
		return ""
	}
	switch roles := readersOf(d.Name); {
	case roles == brokerRole && !c.IsBroker:
		return "only brokers read it; set it in their files"
	case roles != controllerRole || c.IsController:
		return ""
	case strings.HasPrefix(d.Name, TopicPolicyPrefix):
		return "only controllers enforce topic policies; set it with `seedlog config alter --broker-defaults`"
	}
	return "only controllers read it; set it in their files"
}
