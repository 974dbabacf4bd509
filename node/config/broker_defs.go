package config

import (
	"slices"
	"strings"
)

// brokerDefs is every broker setting of Kafka 4.4, and the few that Seedlog adds.
var brokerDefs = slices.Concat(
	networkDefs(),
	memoryDefs(),
	logDefs(),
	replicationDefs(),
	rebalanceDefs(),
	cleanerDefs(),
	integrityDefs(),
	clusterDefs(),
	groupDefs(),
	transactionDefs(),
	metricsDefs(),
	quotaDefs(),
	securityDefs(),
	saslDefs(),
	tlsDefs(),
	streamsGroupDefs(),
	shareGroupDefs(),
	shareCoordinatorDefs(),
	mirrorDefs(),
	tieringDefs(),
	objectStoreDefs(),
	backupDefs(),
)

var brokerByName = index(brokerDefs)

// BrokerDef returns the definition of a broker setting, or nil. The name may have the prefix
// listener.name.LISTENER. or, for SASL, listener.name.LISTENER.MECHANISM.
func BrokerDef(name string) *Def {
	if strings.HasPrefix(name, sourcePrefix) {
		return sourceDef(name)
	}
	rest, prefixed := strings.CutPrefix(name, "listener.name.")
	if !prefixed {
		return brokerByName[name]
	}
	_, base, _ := strings.Cut(rest, ".")
	if brokerByName[base] == nil {
		_, base, _ = strings.Cut(base, ".")
	}
	if brokerByName[base] == nil {
		return nil
	}
	d := *brokerByName[base]
	d.Name = name
	if d.Status == Supported && !perListener(base) && base != connectionRate {
		d.noEffect("it cannot be set for one listener")
	}
	return &d
}

// perListener reports whether a listener can override a setting.
func perListener(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") ||
		name == "connections.max.reauth.ms" || name == "connection.failed.authentication.delay.ms"
}

// CheckBroker validates one broker setting. The error is an [*UnknownError] or a [*ValueError].
func CheckBroker(name, value string) error {
	d := BrokerDef(name)
	if d == nil {
		return &UnknownError{What: "broker", Name: name}
	}
	return d.Check(value)
}
