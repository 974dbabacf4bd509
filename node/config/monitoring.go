package config

// Monitoring holds the settings of the HTTP monitoring endpoint. The endpoint is served by the program that
// embeds the node, not by the node itself.
type Monitoring struct {
	HTTPAddress      string // empty if there is no endpoint
	MetricsMaxSeries int
	Pprof            bool
}

func (c *Config) resolveMonitoring() error {
	c.Monitoring = Monitoring{
		HTTPAddress:      c.text("http.address"),
		MetricsMaxSeries: int(c.num("http.metrics.max.series")),
		Pprof:            c.flag("http.pprof.enable"),
	}
	return nil
}
