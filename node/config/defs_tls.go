package config

// tlsDefs are the broker settings of TLS.
func tlsDefs() []*Def {
	return []*Def{
		def("ssl.allow.dn.changes", Boolean, "false", "").refused(noTLS),
		def("ssl.allow.san.changes", Boolean, "false", "").refused(noTLS),
		def("ssl.cipher.suites", List, "", "").dynamic(PerBroker).refused(noTLS),
		def("ssl.client.auth", String, "none", "").in("required", "requested", "none").dynamic(PerBroker).refused(noTLS),
		def("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", "").dynamic(PerBroker).refused(noTLS),
		def("ssl.endpoint.identification.algorithm", String, "https", "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.engine.factory.class", Class, "").dynamic(PerBroker).refused(noPlugins),
		unset("ssl.key.password", Password, "").dynamic(PerBroker).refused(noTLS),
		def("ssl.keymanager.algorithm", String, "SunX509", "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.keystore.certificate.chain", Password, "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.keystore.key", Password, "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.keystore.location", String, "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.keystore.password", Password, "").dynamic(PerBroker).refused(noTLS),
		def("ssl.keystore.type", String, "JKS", "").dynamic(PerBroker).refused(noTLS),
		def("ssl.principal.mapping.rules", String, "DEFAULT", "").refused(noTLS),
		def("ssl.protocol", String, "TLSv1.3", "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.provider", String, "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.secure.random.implementation", String, "").dynamic(PerBroker).noEffect(jvmTuning),
		def("ssl.trustmanager.algorithm", String, "PKIX", "").dynamic(PerBroker).noEffect(jvmTuning),
		unset("ssl.truststore.certificates", Password, "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.truststore.location", String, "").dynamic(PerBroker).refused(noTLS),
		unset("ssl.truststore.password", Password, "").dynamic(PerBroker).refused(noTLS),
		def("ssl.truststore.type", String, "JKS", "").dynamic(PerBroker).refused(noTLS),
	}
}
