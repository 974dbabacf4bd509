package seedlogtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"seedlog/cmd/internal/testkit/audit"
)

// failoverTimeout is how long Report waits for partitions to get a leader.
const failoverTimeout = 30 * time.Second

// FindingKind is the kind of a [Finding].
type FindingKind string

const (
	// LostRecords means that records were acknowledged, but the partition's leader does not have them.
	LostRecords FindingKind = "lost-records"
	// DuplicateRecords means that a retry by a non-idempotent producer stored records a second time.
	DuplicateRecords FindingKind = "duplicate-records"
	// SkippedRecords means that a group committed an offset beyond records that it never fetched.
	SkippedRecords FindingKind = "skipped-records"
	// OpenTransaction means that a producer neither committed nor aborted a transaction.
	OpenTransaction FindingKind = "open-transaction"
)

// Finding describes a client's mistake, as observed by the brokers.
type Finding struct {
	Kind     FindingKind
	ClientID string
	// Problem describes what happened, and Remedy what to change. The wording may change between releases.
	Problem, Remedy string
}

// String returns the finding as a line of the report.
func (f Finding) String() string {
	return audit.Finding{Kind: audit.Kind(f.Kind), ClientID: f.ClientID, Problem: f.Problem, Remedy: f.Remedy}.String()
}

// Report returns the findings so far. It gives open transactions 10 s to end, and waits for a failover that
// is under way. It prints which topics it could not check because a partition has no leader. It reads
// the nodes' logs, so call it before [Cluster.Stop].
//
// When the test ends, findings that Report has not returned are printed. They do not fail the test.
func (c *Cluster) Report() (findings []Finding) {
	c.tb.Helper()
	c.do(func() error {
		if c.inner.Available() == 0 {
			return errors.New("no node is available, so the report cannot read the logs: call Start, Resume or Heal first")
		}
		now := time.Now()
		c.inner.AwaitTransactions(now)
		ctx, cancel := context.WithTimeout(context.Background(), failoverTimeout)
		defer cancel()
		found, unchecked := c.inner.Report(ctx, now)
		for _, f := range found {
			findings = append(findings, Finding{FindingKind(f.Kind), f.ClientID, f.Problem, f.Remedy})
			c.returned.Store(f, true)
		}
		c.printUnchecked(unchecked)
		return c.inner.CheckFaults()
	})
	return findings
}

// printReport prints the findings that Report has not returned. It does not wait for leaders.
func (c *Cluster) printReport() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	findings, unchecked := c.inner.Report(ctx, time.Now())
	for _, f := range findings {
		if _, known := c.returned.Load(f); !known {
			fmt.Fprintf(c.tb.Output(), "report: %v\n", f)
		}
	}
	c.printUnchecked(unchecked)
}

func (c *Cluster) printUnchecked(unchecked []string) {
	for _, what := range unchecked {
		fmt.Fprintf(c.tb.Output(), "report: not checked: %s\n", what)
	}
}
