package seedlogtest

import "seedlog/cmd/internal/testkit/audit"

// AuditOf gives tests what `seedlog dev --chaos` uses of a cluster's audit.
func AuditOf(c *Cluster) *audit.Audit { return c.inner.Audit() }
