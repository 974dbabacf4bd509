package jvm

import (
	"maps"
	"slices"
	"strings"

	"seedlog/cmd/internal/adapter/security/algorithms"
	"seedlog/node/sasl"
)

const trustStore = "javax.net.ssl.trustStore"

// ForTLS returns a copy of the ssl.* settings with the JVM's algorithm restrictions added. It also adds the
// JVM's default trust store if settings has none. It ignores errors in reading the java.security override
// file; [Options.Check] reports those.
func (o *Options) ForTLS(settings map[string]string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, settings)
	file, _ := o.securityProperties()
	out[algorithms.NamedGroups] = o.properties[algorithms.NamedGroups]
	out[algorithms.Disabled] = strings.Trim(o.properties[algorithms.Disabled], `"'`) + "," + file[algorithms.Disabled]
	maps.DeleteFunc(out, func(name, value string) bool {
		return slices.Contains(algorithms.Properties, name) && strings.Trim(value, ",") == ""
	})
	if o.properties[trustStore] == "" || settings["ssl.truststore.location"] != "" || settings["ssl.truststore.certificates"] != "" {
		return out
	}
	out["ssl.truststore.location"] = o.properties[trustStore]
	out["ssl.truststore.password"] = o.properties[trustStore+"Password"]
	if format := o.properties[trustStore+"Type"]; format != "" {
		out["ssl.truststore.type"] = format
	}
	return out
}

// ForIdentityProvider applies ForTLS to an OAUTHBEARER module, whose ssl.* options configure HTTPS.
func (o *Options) ForIdentityProvider(m sasl.LoginModule) sasl.LoginModule {
	m.Options = o.ForTLS(m.Options)
	return m
}
