package config

// securityDefs returns the definitions of the broker settings for authorization and policies.
func securityDefs() []*Def {
	const builtInPolicies = noPlugins + ", and the topic.policy.* settings replace this plugin"
	return append(topicPolicyDefs(),
		def("allow.everyone.if.no.acl.found", Boolean, "false", "Whether everyone may use a resource that has no ACL.").internal(),
		unset("alter.config.policy.class.name", Class, "").refused(builtInPolicies),
		def("audit.log.enable", Boolean, "true", "Whether administrative changes, denials and failed logins are logged as audit events."),
		def("authorizer.class.name", String, "", StandardAuthorizer+" enforces ACLs.").checkedBy(checkAuthorizer),
		unset("create.topic.policy.class.name", Class, "").refused(builtInPolicies),
		def("principal.builder.class", Class, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", "").
			dynamic(PerBroker).refused(noPlugins),
		def("security.inter.broker.protocol", String, "PLAINTEXT", "The listener that brokers use among themselves, if it is named after its protocol.").
			in("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
		unset("security.providers", String, "").refused(noPlugins),
		unset("super.users", String, "Principals that may do everything: User:NAME;User:NAME").internal(),
	)
}
