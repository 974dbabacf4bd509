package seedlogtest

import (
	"cmp"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/moment"
)

// Step is a step in the work of an application, as its requests show it.
type Step string

// A commit counts only if it advances an offset. In a transaction, the commit is the EndTxn request.
const (
	// Fetched means that a response with records is on its way to a consumer.
	Fetched Step = "fetched"
	// Sending means that a producer has sent records, and the broker has not got them yet.
	Sending Step = "sending"
	// Stored means that the broker has stored records, and their producer does not know it yet.
	Stored Step = "stored"
	// Committing means that a consumer has sent a commit, and the broker has not got it yet.
	Committing Step = "committing"
	// Committed means that a commit has taken effect, and the consumer does not know it yet.
	Committed Step = "committed"
)

// Moment selects a step for [Cluster.HoldAt].
type Moment struct {
	Step Step
	// Topic and ClientID match everything if they are empty. The topic of a commit is the one that was consumed.
	Topic, ClientID string
	// Skip is the number of matching requests that pass first.
	Skip int
}

// Trap holds the request or the response of a [Moment]. Its methods may be called from any goroutine.
type Trap struct{ inner *moment.Trap }

// HoldAt holds the application at the next such moment, so that the test can inject a fault exactly there.
// [Cluster.RunService] does that for the usual faults.
func (c *Cluster) HoldAt(m Moment) *Trap {
	c.tb.Helper()
	c.must(c.checkUsable())
	trap, err := c.bed.Moments().HoldAt(moment.Spec{Step: moment.Step(m.Step), Topic: m.Topic, ClientID: m.ClientID, Skip: m.Skip})
	c.must(err)
	c.tb.Cleanup(trap.Release)
	return &Trap{trap}
}

// Reached is closed when the moment has come.
func (t *Trap) Reached() <-chan struct{} { return t.inner.Reached() }

// Release lets the request or response go on. Before the moment, it removes the Trap.
func (t *Trap) Release() { t.inner.Release() }

// Cut discards the request or response, and closes its connection. Before the moment, it removes the Trap.
func (t *Trap) Cut() { t.inner.Cut() }

// RefuseSends answers Produce requests with an error, such as "TOPIC_AUTHORIZATION_FAILED". Unlike with
// [Cluster.FailResponses], the records are not stored, and other topics of the request are not affected. The API may be empty.
func (c *Cluster) RefuseSends(to Requests, errorName string) *Rule {
	c.tb.Helper()
	code, err := intercept.ParseErrorCode(errorName)
	c.must(err)
	to.API = cmp.Or(to.API, "Produce")
	return c.addRule(to, intercept.Action{Refuse: code})
}

// AbortTransactions refuses transactional Produce requests with an error after which the producer must abort its
// transaction, and may then begin another. The API may be empty.
func (c *Cluster) AbortTransactions(to Requests) *Rule {
	c.tb.Helper()
	to.API = cmp.Or(to.API, "Produce")
	return c.addRule(to, intercept.Action{Abort: true})
}
