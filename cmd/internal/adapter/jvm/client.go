package jvm

import (
	"strings"

	"seedlog/node/config"
	"seedlog/node/sasl"
)

// ClientProperties applies the JVM options in this process's environment to a Kafka client's properties. It
// adds their TLS settings (see [Options.ForTLS]), and the JAAS file's KafkaClient section as sasl.jaas.config.
func ClientProperties(props map[string]string) (map[string]string, error) {
	protocol, _ := config.ParseProtocol(props["security.protocol"])
	if protocol == config.Plaintext {
		return props, nil
	}
	o, err := FromEnvironment()
	if err != nil {
		return nil, err
	}
	if err := o.Check(props, protocol); err != nil {
		return nil, err
	}
	props = o.ForTLS(props)
	if mechanism := strings.ToUpper(strings.TrimSpace(props["sasl.mechanism"])); protocol.UsesSASL() && sasl.CheckMechanism(mechanism) == nil {
		props["sasl.jaas.config"], err = o.clientModule(mechanism, strings.TrimSpace(props["sasl.jaas.config"]))
	}
	return props, err
}

func (o *Options) clientModule(mechanism, jaasConfig string) (text string, err error) {
	var section []sasl.LoginModule
	if jaasConfig == "" {
		if section, err = o.LoginModules("KafkaClient"); err != nil {
			return "", err
		}
	}
	m, err := sasl.FindModule(mechanism, jaasConfig, section)
	if m.Class == "" {
		m.Class = sasl.ModuleClass(mechanism)
	}
	if mechanism == sasl.OAuthBearer {
		m = o.ForIdentityProvider(m)
	}
	return m.JAAS(), err
}
