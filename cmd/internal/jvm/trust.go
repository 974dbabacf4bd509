package jvm

import (
	"maps"

	"seedlog/node/sasl"
)

const trustStore = "javax.net.ssl.trustStore"

// WithTrustStore returns ssl.* settings with the JVM's default trust store, unless they have their own.
func (o *Options) WithTrustStore(settings map[string]string) map[string]string {
	if o.properties[trustStore] == "" || settings["ssl.truststore.location"] != "" || settings["ssl.truststore.certificates"] != "" {
		return settings
	}
	out := map[string]string{}
	maps.Copy(out, settings)
	out["ssl.truststore.location"] = o.properties[trustStore]
	out["ssl.truststore.password"] = o.properties[trustStore+"Password"]
	if format := o.properties[trustStore+"Type"]; format != "" {
		out["ssl.truststore.type"] = format
	}
	return out
}

// ForIdentityProvider adds that trust store to an OAUTHBEARER module, whose ssl.* options configure HTTPS.
func (o *Options) ForIdentityProvider(m sasl.LoginModule) sasl.LoginModule {
	m.Options = o.WithTrustStore(m.Options)
	return m
}
