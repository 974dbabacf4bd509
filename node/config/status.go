package config

import "strings"

// Status says what Seedlog does with a setting.
type Status uint8

const (
	// Supported settings work as in Kafka.
	Supported Status = iota
	// NoEffect settings are validated and stored, but change nothing. [Config.Ignored] lists them, and
	// DescribeConfigs marks them in their documentation.
	NoEffect
	// Refused settings accept only their default. Ignoring another value would give less
	// security or durability than the operator asked for.
	Refused
)

// Reasons for a status other than Supported.
const (
	jvmTuning      = "it tunes Kafka's JVM implementation"
	notImplemented = "it is not implemented"
	noPlugins      = "Java classes cannot be loaded"
	noJMX          = "there is no JMX and there are no metrics reporters; http.address serves metrics"
	builtInTiering = "Seedlog has its own remote storage and metadata, and loads no plugin"
	remoteQuota    = "the quota allows a burst of one second"
)

func (d *Def) noEffect(reason string) *Def {
	d.Status = NoEffect
	d.Reason = reason
	return d
}

func (d *Def) refused(reason string) *Def {
	d.Status = Refused
	d.Reason = reason
	return d
}

// NoEffectPrefix is the prefix of the documentation that DescribeConfigs returns for a NoEffect setting.
const NoEffectPrefix = "Has no effect: "

// documentation is the text that DescribeConfigs returns.
func (d *Def) documentation() string {
	switch d.Status {
	case NoEffect:
		return strings.TrimSpace(NoEffectPrefix + d.Reason + ". " + d.Doc)
	case Refused:
		return strings.TrimSpace("Only the default is accepted: " + d.Reason + ". " + d.Doc)
	}
	return d.Doc
}

// Ignored returns the static settings that were given but have no effect, sorted by name. They include settings
// about durability and security that belong to a role which this node lacks.
func (c *Config) Ignored() []*Def {
	var out []*Def
	for _, name := range sortedKeys(c.static) {
		d := BrokerDef(name)
		if d.Status != Supported {
			out = append(out, d)
		} else if why := c.whyMisplaced(d); why != "" {
			misplaced := *d
			out = append(out, misplaced.noEffect(why))
		}
	}
	return out
}
