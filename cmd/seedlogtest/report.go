package seedlogtest

import (
	"fmt"
	"slices"

	"seedlog/cmd/internal/testkit/audit"
)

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
	// ReorderedKeys means that the records of one key have lost the order that [ExpectAtLeastOnceOf] or
	// [ExpectExactlyOnceOf] requires.
	ReorderedKeys FindingKind = "reordered-keys"
	// UnverifiableExpectation means that an expectation's topics cannot be compared, for example because one does
	// not exist or the input is empty.
	UnverifiableExpectation FindingKind = "unverifiable-expectation"
)

// Finding describes a client's mistake, as observed by the brokers.
type Finding struct {
	Kind FindingKind
	// ClientID names the client. For an expectation, it is set only if a single client ID writes the output.
	ClientID string
	// Problem describes what happened, and Remedy what to change, if the cause is known. The wording may change between releases.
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
	c.must(c.checkUsable())
	report, err := c.bed.Report()
	for _, f := range report.Findings {
		findings = append(findings, Finding{FindingKind(f.Kind), f.ClientID, f.Problem, f.Remedy})
		c.returned.Store(f, true)
	}
	c.printUnchecked(report.NotChecked)
	c.must(err)
	return findings
}

// NotChecked returns what the last call of [Cluster.Report] could not check or decide, one case in each string.
// The wording may change between releases.
func (c *Cluster) NotChecked() []string { return slices.Clone(c.bed.LastReport().NotChecked) }

// NoteCrash tells the report that the test has crashed the application on purpose. The report then does not
// blame any client for the retries and transactions that were unfinished. Call it after the application's
// connections are closed, and before the application starts again.
func (c *Cluster) NoteCrash() { c.bed.NoteCrash() }

// printReport prints the findings that Report has not returned, and fails the test for a broken expectation
// that Report has not checked. Only for such expectations does it wait for clients and leaders.
func (c *Cluster) printReport() {
	c.tb.Helper()
	report := c.bed.FinalReport(true)
	for _, f := range report.Findings {
		if f.Kind.OfExpectation() {
			c.tb.Errorf("report: %v", f)
		} else if _, known := c.returned.Load(f); !known {
			fmt.Fprintf(c.tb.Output(), "report: %v\n", f)
		}
	}
	printed := c.NotChecked()
	c.printUnchecked(slices.DeleteFunc(report.NotChecked, func(what string) bool { return slices.Contains(printed, what) }))
}

func (c *Cluster) printUnchecked(unchecked []string) {
	for _, what := range unchecked {
		if _, printed := c.printedGaps.Load(what); !printed {
			fmt.Fprintf(c.tb.Output(), "report: not checked: %s\n", what)
		}
	}
}
