package seedlogtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/audit"
)

// failoverTimeout is how long Report waits for partitions to get a leader.
const failoverTimeout = 30 * time.Second

// crashDelay is how long NoteCrash lets the nodes read the last requests of the crashed application.
const crashDelay = 100 * time.Millisecond

// FindingKind is the kind of a [Finding].
type FindingKind string

const (
	// LostRecords means that records were acknowledged or sent with acks=0, but the partition's leader lacks them.
	LostRecords FindingKind = "lost-records"
	// DuplicateRecords means that a retry by a non-idempotent producer stored records a second time.
	DuplicateRecords FindingKind = "duplicate-records"
	// SkippedRecords means that a group committed an offset beyond records that it never fetched.
	SkippedRecords FindingKind = "skipped-records"
	// OpenTransaction means that a producer neither committed nor aborted a transaction.
	OpenTransaction FindingKind = "open-transaction"
	// AbandonedRecords means that a write failed, and no producer sent its records again.
	AbandonedRecords FindingKind = "abandoned-records"
	// MissingKeys means that the output of [ExpectAtLeastOnce] or [ExpectExactlyOnce] lacks keys of the input.
	MissingKeys FindingKind = "missing-keys"
	// RepeatedKeys means that the output of [ExpectExactlyOnce] has keys more often than the input.
	RepeatedKeys FindingKind = "repeated-keys"
	// UnverifiableExpectation means that an expectation's topics cannot be compared, for example because one does
	// not exist or the input is empty.
	UnverifiableExpectation FindingKind = "unverifiable-expectation"
)

// Finding describes a client's mistake, as observed by the brokers.
type Finding struct {
	Kind FindingKind
	// ClientID names the client. For an expectation, it is set only if a single client ID writes the output.
	ClientID string
	// Problem describes what happened, and Remedy what to change. The wording may change between releases.
	Problem, Remedy string
}

// String returns the finding as a line of the report.
func (f Finding) String() string {
	return audit.Finding{Kind: audit.Kind(f.Kind), ClientID: f.ClientID, Problem: f.Problem, Remedy: f.Remedy}.String()
}

// Report returns the findings so far. It gives clients 10 s to end their transactions and retries, and waits
// for a failover that is under way. It prints what it could not check. It reads the nodes' logs, so call it
// before [Cluster.Stop], and preferably after the clients are closed.
//
// When the test ends, findings that Report has not returned are printed. They do not fail the test.
func (c *Cluster) Report() (findings []Finding) {
	c.tb.Helper()
	c.do(func() error {
		if c.inner.Available() == 0 {
			return errors.New("no node is available, so the report cannot read the logs: call Start, Resume or Heal first")
		}
		now := time.Now()
		c.inner.AwaitClients(now)
		ctx, cancel := context.WithTimeout(context.Background(), failoverTimeout)
		defer cancel()
		found, unchecked := c.inner.Report(ctx, now)
		for _, f := range found {
			findings = append(findings, Finding{FindingKind(f.Kind), f.ClientID, f.Problem, f.Remedy})
			c.returned.Store(f, true)
		}
		c.printUnchecked(unchecked)
		c.unchecked.Store(&unchecked)
		c.expectationsDue.Store(false)
		return c.inner.CheckFaults()
	})
	return findings
}

// NotChecked returns what the last call of [Cluster.Report] could not check or decide, one case in each string.
// The wording may change between releases.
func (c *Cluster) NotChecked() []string {
	if unchecked := c.unchecked.Load(); unchecked != nil {
		return slices.Clone(*unchecked)
	}
	return nil
}

// NoteCrash tells the report that the test has crashed the application on purpose. The report then does not
// blame any client for the retries and transactions that were unfinished. Call it after the application's
// connections are closed, and before the application starts again.
func (c *Cluster) NoteCrash() {
	time.Sleep(crashDelay)
	c.inner.Audit().NoteCrash()
}

// printReport prints the findings that Report has not returned, and fails the test for a broken expectation
// that Report has not checked. Only for such expectations does it wait for clients and leaders.
func (c *Cluster) printReport() {
	c.tb.Helper()
	now, timeout := time.Now(), time.Duration(0)
	if c.expectationsDue.Load() {
		c.inner.AwaitClients(now)
		timeout = failoverTimeout
	} else {
		c.inner.Audit().Expect(nil)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	findings, unchecked := c.inner.Report(ctx, now)
	for _, f := range findings {
		if f.Kind.OfExpectation() {
			c.tb.Errorf("report: %v", f)
		} else if _, known := c.returned.Load(f); !known {
			fmt.Fprintf(c.tb.Output(), "report: %v\n", f)
		}
	}
	printed := c.NotChecked()
	c.printUnchecked(slices.DeleteFunc(unchecked, func(what string) bool { return slices.Contains(printed, what) }))
}

func (c *Cluster) printUnchecked(unchecked []string) {
	for _, what := range unchecked {
		fmt.Fprintf(c.tb.Output(), "report: not checked: %s\n", what)
	}
}
