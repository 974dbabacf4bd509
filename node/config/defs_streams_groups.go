package config

const noWarmupTasks = "the sticky assignor makes no warm-up tasks"

// streamsGroupDefs are the broker settings of streams groups.
func streamsGroupDefs() []*Def {
	return []*Def{
		def("group.streams.acceptable.recovery.lag", Long, "10000", "The lag of a warm-up task that members take for caught up.").atLeast(0).internal(),
		def("group.streams.assignment.interval.ms", Int, "1000", "The least time between two assignments of a streams group, in milliseconds.").
			atLeast(0).dynamic(ClusterWide),
		def("group.streams.assignor.offload.enable", Boolean, "true", "").dynamic(ClusterWide).internal().noEffect(jvmTuning),
		def("group.streams.assignors", List, "sticky", "").required().noEffect("the only assignor is sticky, and Java classes cannot be loaded"),
		def("group.streams.heartbeat.interval.ms", Int, "5000", "The heartbeat interval of streams groups, in milliseconds.").atLeast(1),
		def("group.streams.initial.rebalance.delay.ms", Int, "3000", "How long an empty streams group waits for more members, in milliseconds.").atLeast(0),
		def("group.streams.max.assignment.interval.ms", Int, "15000", "The largest assignment interval of a streams group, in milliseconds.").atLeast(0),
		def("group.streams.max.heartbeat.interval.ms", Int, "15000", "The largest heartbeat interval of a streams group, in milliseconds.").atLeast(1),
		def("group.streams.max.session.timeout.ms", Int, "60000", "The largest session timeout of a streams group, in milliseconds.").atLeast(1),
		def("group.streams.max.size", Int, "2147483647", "How many members a streams group may have.").atLeast(1),
		def("group.streams.max.standby.replicas", Int, "2", "The most standby tasks for each stateful task that a group may ask for.").atLeast(0),
		def("group.streams.max.warmup.replicas", Int, "20", "").atLeast(0).internal().noEffect(noWarmupTasks),
		def("group.streams.min.assignment.interval.ms", Int, "0", "The smallest assignment interval of a streams group, in milliseconds.").atLeast(0),
		def("group.streams.min.heartbeat.interval.ms", Int, "5000", "The smallest heartbeat interval of a streams group, in milliseconds.").atLeast(1),
		def("group.streams.min.session.timeout.ms", Int, "45000", "The smallest session timeout of a streams group, in milliseconds.").atLeast(1),
		def("group.streams.min.task.offset.interval.ms", Int, "15000", "The smallest task offset interval of a streams group, in milliseconds.").
			atLeast(1).internal(),
		def("group.streams.num.standby.replicas", Int, "0", "How many standby tasks each stateful task has.").atLeast(0),
		def("group.streams.num.warmup.replicas", Int, "2", "").atLeast(0).internal().noEffect(noWarmupTasks),
		def("group.streams.rack.aware.assignment.tags", List, "", "The client tags that members are warned to set. They do not affect the assignment."),
		def("group.streams.session.timeout.ms", Int, "45000", "How long a member of a streams group may be silent, in milliseconds.").atLeast(1),
		def("group.streams.task.offset.interval.ms", Int, "60000", "How often members report the offsets of their tasks, in milliseconds.").
			atLeast(1).internal(),
		unset("group.streams.topology.description.plugin.class", Class, "").noEffect(noPlugins),
	}
}
