package config

const (
	noKerberos     = "Kerberos is not supported"
	noAssertions   = "tokens are requested with a client secret, not with an assertion"
	tokensOnDemand = "a token is requested when a connection needs one, with a timeout of 5 seconds"
)

// saslDefs are the broker settings of SASL and delegation tokens.
func saslDefs() []*Def {
	return []*Def{
		def("connection.failed.authentication.delay.ms", Int, "100", "How long the response to a failed authentication is delayed, in milliseconds.").
			atLeast(0),
		def("connections.max.reauth.ms", Long, "0", "How long a SASL session lasts before the client must re-authenticate, in milliseconds; 0 is unlimited."),
		def("delegation.token.expiry.check.interval.ms", Long, "3600000", "How often the controller removes expired delegation tokens.").atLeast(1),
		def("delegation.token.expiry.time.ms", Long, "86400000", "How long a delegation token is valid after its creation or renewal.").atLeast(1),
		def("delegation.token.max.lifetime.ms", Long, "604800000", "How long a delegation token can be renewed.").atLeast(1),
		unset("delegation.token.secret.key", Password,
			"The secret that delegation tokens are derived from. It enables them, and must be the same on all nodes."),
		unset("sasl.client.callback.handler.class", Class, "").refused(noPlugins),
		def("sasl.enabled.mechanisms", List, "GSSAPI", "The mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.").
			dynamic(PerBroker),
		unset("sasl.jaas.config", Password, "The JAAS login module of a listener and mechanism.").dynamic(PerBroker),
		def("sasl.kerberos.kinit.cmd", String, "/usr/bin/kinit", "").dynamic(PerBroker).noEffect(noKerberos),
		def("sasl.kerberos.min.time.before.relogin", Long, "60000", "").dynamic(PerBroker).noEffect(noKerberos),
		def("sasl.kerberos.principal.to.local.rules", List, "DEFAULT", "").dynamic(PerBroker).noEffect(noKerberos),
		unset("sasl.kerberos.service.name", String, "").dynamic(PerBroker).noEffect(noKerberos),
		def("sasl.kerberos.ticket.renew.jitter", Double, "0.05", "").dynamic(PerBroker).noEffect(noKerberos),
		def("sasl.kerberos.ticket.renew.window.factor", Double, "0.8", "").dynamic(PerBroker).noEffect(noKerberos),
		unset("sasl.login.callback.handler.class", Class, "Only Kafka's own classes are accepted.").
			checkedBy(builtIn("oauthbearer.OAuthBearerLoginCallbackHandler")),
		unset("sasl.login.class", Class, "").refused(noPlugins),
		unset("sasl.login.connect.timeout.ms", Int, "").noEffect(tokensOnDemand),
		unset("sasl.login.read.timeout.ms", Int, "").noEffect(tokensOnDemand),
		def("sasl.login.refresh.buffer.seconds", Short, "300", "").dynamic(PerBroker).noEffect(tokensOnDemand),
		def("sasl.login.refresh.min.period.seconds", Short, "60", "").dynamic(PerBroker).noEffect(tokensOnDemand),
		def("sasl.login.refresh.window.factor", Double, "0.8", "The share of a token's lifetime after which a new one is requested.").dynamic(PerBroker),
		def("sasl.login.refresh.window.jitter", Double, "0.05", "").dynamic(PerBroker).noEffect(tokensOnDemand),
		def("sasl.login.retry.backoff.max.ms", Long, "10000", "").noEffect(tokensOnDemand),
		def("sasl.login.retry.backoff.ms", Long, "100", "").noEffect(tokensOnDemand),
		def("sasl.mechanism.controller.protocol", String, "GSSAPI", "The SASL mechanism for connections to controllers."),
		def("sasl.mechanism.inter.broker.protocol", String, "GSSAPI", "The SASL mechanism for connections to other brokers.").dynamic(PerBroker),
		def("sasl.oauthbearer.allow.unverified.audience", Boolean, "false", "Whether sasl.oauthbearer.expected.audience may be unset."),
		def("sasl.oauthbearer.allow.unverified.issuer", Boolean, "false", "Whether sasl.oauthbearer.expected.issuer may be unset."),
		def("sasl.oauthbearer.assertion.algorithm", String, "RS256", "").in("ES256", "RS256").anyCase().refused(noAssertions),
		unset("sasl.oauthbearer.assertion.claim.aud", String, "").refused(noAssertions),
		def("sasl.oauthbearer.assertion.claim.exp.seconds", Int, "300", "").between(0, 86400).refused(noAssertions),
		unset("sasl.oauthbearer.assertion.claim.iss", String, "").refused(noAssertions),
		def("sasl.oauthbearer.assertion.claim.jti.include", Boolean, "false", "").refused(noAssertions),
		def("sasl.oauthbearer.assertion.claim.nbf.seconds", Int, "60", "").between(0, 3600).refused(noAssertions),
		unset("sasl.oauthbearer.assertion.claim.sub", String, "").refused(noAssertions),
		unset("sasl.oauthbearer.assertion.file", String, "").refused(noAssertions),
		unset("sasl.oauthbearer.assertion.private.key.file", String, "").refused(noAssertions),
		unset("sasl.oauthbearer.assertion.private.key.passphrase", Password, "").refused(noAssertions),
		unset("sasl.oauthbearer.assertion.template.file", String, "").refused(noAssertions),
		unset("sasl.oauthbearer.client.credentials.client.id", String, "The OAuth client id with which this node requests tokens."),
		unset("sasl.oauthbearer.client.credentials.client.secret", Password, "The OAuth client secret with which this node requests tokens."),
		def("sasl.oauthbearer.clock.skew.seconds", Int, "30", "The tolerance for a token's exp and nbf claims, in seconds."),
		def("sasl.oauthbearer.expected.audience", List, "", "A token's aud claim must contain one of these."),
		unset("sasl.oauthbearer.expected.issuer", String, "The required value of a token's iss claim."),
		def("sasl.oauthbearer.jwks.endpoint.refresh.ms", Long, "3600000", "How long signing keys are cached, in milliseconds."),
		def("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Long, "10000", "How long a starting node retries the JWKS endpoint, in milliseconds."),
		def("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Long, "100", "The first pause between those retries, in milliseconds."),
		unset("sasl.oauthbearer.jwks.endpoint.url", String, "The https, http or file URL of the keys that sign tokens."),
		def("sasl.oauthbearer.jwt.retriever.class", Class, "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
			"Only Kafka's own classes are accepted.").
			checkedBy(builtIn("oauthbearer.DefaultJwtRetriever", "oauthbearer.ClientCredentialsJwtRetriever", "oauthbearer.FileJwtRetriever")),
		def("sasl.oauthbearer.jwt.validator.class", Class, "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
			"Only Kafka's own classes are accepted.").
			checkedBy(builtIn("oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator", "oauthbearer.ClientJwtValidator")),
		unset("sasl.oauthbearer.scope", String, "The scope of the tokens that this node requests."),
		def("sasl.oauthbearer.scope.claim.name", String, "scope", "").noEffect("scopes are not used for authorization"),
		def("sasl.oauthbearer.sub.claim.name", String, "sub", "The claim that holds the user name."),
		unset("sasl.oauthbearer.token.endpoint.url", String, "The https, http or file URL of this node's own tokens."),
		unset("sasl.server.callback.handler.class", Class, "Only Kafka's own classes are accepted.").
			checkedBy(builtIn(
				"oauthbearer.OAuthBearerValidatorCallbackHandler",
				"plain.internals.PlainServerCallbackHandler",
				"scram.internals.ScramServerCallbackHandler",
			)),
		def("sasl.server.max.receive.size", Int, "524288", "The largest SASL request, in bytes."),
	}
}
