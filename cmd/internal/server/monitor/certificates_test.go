package monitor

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"seedlog/net"
)

func TestCertificatesWithOneSubjectShareASeries(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		scrape(out).certificates(map[string][]net.Certificate{"SSL": {
			{Subject: "CN=a", NotAfterUnixMs: 2000}, {Subject: "CN=a", NotAfterUnixMs: 1000}, {Subject: "CN=a", NotAfterUnixMs: 3000},
			{Subject: "CN=a", Trusted: true, NotAfterUnixMs: 5000},
			{Subject: "CN=a", Trusted: true, NotAfterUnixMs: 6000},
			{Subject: "CN=a", Trusted: true, NotAfterUnixMs: 4000},
		}})
	}))
	families, err := registry.Gather()
	if err != nil || len(families[0].Metric) != 2 {
		t.Fatal(families, err)
	}
	for _, m := range families[0].Metric {
		if want := map[bool]float64{false: 1, true: 6}[strings.Contains(m.String(), "truststore")]; m.GetGauge().GetValue() != want {
			t.Errorf("%v: want %v", m, want)
		}
	}
}
