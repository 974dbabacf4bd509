package config

// streamsGroupDefs are the broker settings of streams groups.
func streamsGroupDefs() []*Def {
	return []*Def{
		def("group.streams.acceptable.recovery.lag", Long, "10000", "").atLeast(0).internal().noEffect(noStreamsGroups),
		def("group.streams.assignment.interval.ms", Int, "1000", "").atLeast(0).dynamic(ClusterWide).noEffect(noStreamsGroups),
		def("group.streams.assignor.offload.enable", Boolean, "true", "").dynamic(ClusterWide).internal().noEffect(noStreamsGroups),
		def("group.streams.assignors", List, "sticky", "").required().noEffect(noStreamsGroups),
		def("group.streams.heartbeat.interval.ms", Int, "5000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.initial.rebalance.delay.ms", Int, "3000", "").atLeast(0).noEffect(noStreamsGroups),
		def("group.streams.max.assignment.interval.ms", Int, "15000", "").atLeast(0).noEffect(noStreamsGroups),
		def("group.streams.max.heartbeat.interval.ms", Int, "15000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.max.session.timeout.ms", Int, "60000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.max.size", Int, "2147483647", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.max.standby.replicas", Int, "2", "").atLeast(0).noEffect(noStreamsGroups),
		def("group.streams.max.warmup.replicas", Int, "20", "").atLeast(0).internal().noEffect(noStreamsGroups),
		def("group.streams.min.assignment.interval.ms", Int, "0", "").atLeast(0).noEffect(noStreamsGroups),
		def("group.streams.min.heartbeat.interval.ms", Int, "5000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.min.session.timeout.ms", Int, "45000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.min.task.offset.interval.ms", Int, "15000", "").atLeast(1).internal().noEffect(noStreamsGroups),
		def("group.streams.num.standby.replicas", Int, "0", "").atLeast(0).noEffect(noStreamsGroups),
		def("group.streams.num.warmup.replicas", Int, "2", "").atLeast(0).internal().noEffect(noStreamsGroups),
		def("group.streams.rack.aware.assignment.tags", List, "", "").noEffect(noStreamsGroups),
		def("group.streams.session.timeout.ms", Int, "45000", "").atLeast(1).noEffect(noStreamsGroups),
		def("group.streams.task.offset.interval.ms", Int, "60000", "").atLeast(1).internal().noEffect(noStreamsGroups),
		unset("group.streams.topology.description.plugin.class", Class, "").noEffect(noStreamsGroups),
	}
}
