package config

// tlsDefs are the broker settings of TLS.
func tlsDefs() []*Def {
	return []*Def{
		def("ssl.allow.dn.changes", Boolean, "false", "Whether a reloaded certificate may have another subject."),
		def("ssl.allow.san.changes", Boolean, "false", "Whether a reloaded certificate may drop subject alternative names."),
		def("ssl.cipher.suites", List, "", "The allowed cipher suites.").dynamic(PerBroker),
		def("ssl.client.auth", String, "none", "Whether clients must present a certificate. A SASL_SSL listener needs the listener prefix.").
			in("required", "requested", "none").dynamic(PerBroker),
		def("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", "The allowed TLS versions. Those before TLSv1.2 are never used.").dynamic(PerBroker),
		def("ssl.endpoint.identification.algorithm", String, "https", "https verifies the host name in another node's certificate; empty does not.").
			dynamic(PerBroker),
		unset("ssl.engine.factory.class", Class, "").dynamic(PerBroker).refused(noPlugins),
		unset("ssl.key.password", Password, "The password of the private key.").dynamic(PerBroker),
		def("ssl.keymanager.algorithm", String, "SunX509", "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.keystore.certificate.chain", Password, "The certificate chain in PEM format.").dynamic(PerBroker),
		unset("ssl.keystore.key", Password, "The private key in PEM format.").dynamic(PerBroker),
		unset("ssl.keystore.location", String, "The key store file. It is reloaded when it changes.").dynamic(PerBroker),
		unset("ssl.keystore.password", Password, "The password of the key store.").dynamic(PerBroker),
		def("ssl.keystore.type", String, "JKS", "JKS, PKCS12 or PEM. The format is detected from the content.").dynamic(PerBroker),
		def("ssl.principal.mapping.rules", String, "DEFAULT", "The rules that map a certificate subject to a user name."),
		def("ssl.protocol", String, "TLSv1.3", "").dynamic(PerBroker).noEffect("ssl.enabled.protocols selects the TLS versions"),
		unset("ssl.provider", String, "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.secure.random.implementation", String, "").dynamic(PerBroker).noEffect(jvmTuning),
		def("ssl.trustmanager.algorithm", String, "PKIX", "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.truststore.certificates", Password, "The trusted certificates in PEM format.").dynamic(PerBroker),
		unset("ssl.truststore.location", String, "The trust store file. It is reloaded when it changes.").dynamic(PerBroker),
		unset("ssl.truststore.password", Password, "The password of the trust store.").dynamic(PerBroker),
		def("ssl.truststore.type", String, "JKS", "JKS, PKCS12 or PEM. The format is detected from the content.").dynamic(PerBroker),
	}
}
