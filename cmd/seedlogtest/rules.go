package seedlogtest

import (
	"time"

	"seedlog/cmd/internal/testkit/intercept"
	"seedlog/cmd/internal/testkit/testbed"
)

// Requests selects the client requests to which a [Rule] applies. Requests between nodes never match.
type Requests struct {
	// API is the name in Kafka's protocol, such as "Produce", "Fetch" or "OffsetCommit". It is required.
	API string
	// Topic, if set, limits the rule to exchanges whose request or response names this topic. The rule still
	// affects the whole response, including other topics.
	Topic string
	// ClientID, if set, must equal the request's client ID.
	ClientID string
	// Count, if set, is the number of responses after which the rule ends.
	Count int
}

// Rule drops, delays or fails the responses to matching requests. The requests themselves still take effect.
// If several rules match, the oldest applies. [Chaos] changes only responses that no rule matches.
type Rule struct {
	owner *intercept.Interceptor
	inner *intercept.Rule
}

// DropResponses closes the connection instead of sending a response.
func (c *Cluster) DropResponses(to Requests) *Rule {
	c.tb.Helper()
	return c.addRule(to, intercept.Action{Drop: true})
}

// DelayResponses delays the responses to matching requests. Later responses on the same connection wait too,
// because responses are sent in order.
func (c *Cluster) DelayResponses(to Requests, delay time.Duration) *Rule {
	c.tb.Helper()
	action, err := testbed.Delay(delay)
	c.must(err)
	return c.addRule(to, action)
}

// FailResponses puts an error code into responses. errorName is from Kafka's protocol, such as
// "REQUEST_TIMED_OUT".
func (c *Cluster) FailResponses(to Requests, errorName string) *Rule {
	c.tb.Helper()
	code, err := intercept.ParseErrorCode(errorName)
	c.must(err)
	return c.addRule(to, intercept.Action{ErrorCode: code})
}

func (c *Cluster) addRule(to Requests, action intercept.Action) *Rule {
	c.tb.Helper()
	c.must(c.checkUsable())
	rule, err := c.bed.AddRule(testbed.Requests(to), action)
	c.must(err)
	return &Rule{c.inner.Rules(), rule}
}

// Hits returns how many responses the rule has changed. Check it to be sure that the fault happened.
func (r *Rule) Hits() int { return r.inner.Hits() }

// Remove ends the rule. Responses that it has delayed stay delayed.
func (r *Rule) Remove() { r.owner.Remove(r.inner) }
