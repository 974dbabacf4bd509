package config

// metricsDefs returns the definitions of the broker settings that configure metrics.
func metricsDefs() []*Def {
	return []*Def{
		def("http.address", String, "", "The host:port that serves /metrics, /healthz and /readyz. Empty switches them off."),
		def("http.metrics.max.series", Int, "10000", "The most series of one per-topic, per-partition or per-group metric.").atLeast(0),
		def("http.pprof.enable", Boolean, "false", "Whether http.address also serves Go's profiles below /debug/pprof/."),
		def("kafka.metrics.polling.interval.secs", Int, "10", "").atLeast(1).noEffect(noJMX),
		def("kafka.metrics.reporters", List, "", "").noEffect(noJMX),
		def("metric.reporters", List, "org.apache.kafka.common.metrics.JmxReporter", "").dynamic(ClusterWide).noEffect(noJMX),
		def("metrics.num.samples", Int, "2", "").atLeast(1).noEffect(noJMX),
		def("metrics.recording.level", String, "INFO", "").noEffect(noJMX),
		def("metrics.sample.window.ms", Long, "30000", "").atLeast(1).noEffect(noJMX),
		def("telemetry.max.bytes", Int, "1048576", "").atLeast(1).noEffect(notImplemented),
	}
}
