package seedlogtest

import (
	"seedlog/cmd/internal/testkit/audit"
	"seedlog/cmd/internal/testkit/timeline"
)

// Timeline makes the preceding Chaos option record a timeline, as `seedlog dev --chaos` does.
func Timeline(t *timeline.Timeline) Option { return func(o *options) { o.chaos.Timeline = t } }

// NoFaults starts the cluster without the connection wrappers that inject faults. They copy every response,
// which would distort a benchmark of the broker.
func NoFaults() Option { return func(o *options) { o.noFaults = true } }

// AuditOf gives tests what `seedlog dev --chaos` uses of a cluster's audit.
func AuditOf(c *Cluster) *audit.Audit { return c.inner.Audit() }
