package config

// quotaDefs are the broker settings of quotas.
func quotaDefs() []*Def {
	return []*Def{
		def("alter.log.dirs.replication.quota.window.num", Int, "11", "").atLeast(1).noEffect(notImplemented),
		def("alter.log.dirs.replication.quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(notImplemented),
		unset("client.quota.callback.class", Class, "").refused(noPlugins),
		def("controller.quota.window.num", Int, "11", "").atLeast(1).noEffect(notImplemented),
		def("controller.quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(notImplemented),
		def("max.connection.creation.rate", Int, "2147483647", "").atLeast(0).dynamic(ClusterWide).noEffect(notImplemented),
		def("quota.window.num", Int, "11", "").atLeast(1).noEffect(notImplemented),
		def("quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(notImplemented),
		def("replication.quota.window.num", Int, "11", "").atLeast(1).noEffect(notImplemented),
		def("replication.quota.window.size.seconds", Int, "1", "").atLeast(1).noEffect(notImplemented),
	}
}
