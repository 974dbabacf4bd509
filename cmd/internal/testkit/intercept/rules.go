package intercept

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/net"
)

// Interceptor shows a cluster's requests to an observer, and drops, delays or changes their responses
// according to rules.
type Interceptor struct {
	observe func(*Request) Watch
	topicID func(name string) [16]byte
	conns   atomic.Uint64

	mu    sync.Mutex
	rules []*Rule
	taps  []*Tap
}

// New returns an Interceptor without rules. observe is called for each request, and returns the callbacks for
// its response. topicID must return zero for an unknown topic.
func New(observe func(*Request) Watch, topicID func(name string) [16]byte) *Interceptor {
	return &Interceptor{observe: observe, topicID: topicID}
}

// Wrap intercepts a connection that a node has accepted.
func (i *Interceptor) Wrap(node int, c net.Conn) *Conn {
	return &Conn{Conn: c, owner: i, node: node, id: i.conns.Add(1)}
}

// Action describes what a Rule does to a response. Only one of its fields may be set.
type Action struct {
	// Drop closes the connection instead of sending the response.
	Drop      bool
	Delay     time.Duration
	ErrorCode int16
	// Throttle is reported as the throttle time. Later responses wait until it has passed (KIP-219).
	Throttle time.Duration
	// Refuse and Abort act on a Produce request before it takes effect, as Code and Abort of a [Refusal] do.
	Refuse int16
	Abort  bool
}

func (a Action) refuses() bool { return a.Refuse != 0 || a.Abort }

// Rule applies an action to the responses of some requests. It must not change after Add.
type Rule struct {
	API kmsg.Key
	// Topic and ClientID match everything if they are empty.
	Topic, ClientID string
	// Spare is the number of matching responses to leave alone before the rule is first applied.
	Spare int
	// Limit is the number of hits after which the rule is removed; 0 means no limit.
	Limit  int
	Action Action
	// Yields gives the rule a lower priority than all rules without this flag, even newer ones, and than a Refusal.
	Yields bool
	// OnHit, if not nil, is called each time that the rule is applied, with the Interceptor locked.
	OnHit func(*Request)

	spared int
	hits   atomic.Int64
}

// Hits is the number of responses that the rule was applied to.
func (r *Rule) Hits() int { return int(r.hits.Load()) }

// Add adds a rule. Of the rules that match a response, the oldest applies.
func (i *Interceptor) Add(r *Rule) error {
	if r.Action.refuses() && r.API != kmsg.Produce {
		return fmt.Errorf("only Produce requests can be refused, not %s", r.API.Name())
	}
	if r.Topic != "" && !namesTopics(r.API) {
		return fmt.Errorf("%s requests name no topic, so topic %q would never match", r.API.Name(), r.Topic)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	at := len(i.rules)
	for !r.Yields && at > 0 && i.rules[at-1].Yields {
		at--
	}
	i.rules = slices.Insert(i.rules, at, r)
	return nil
}

// Remove removes a rule if it is still there.
func (i *Interceptor) Remove(r *Rule) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.rules = slices.DeleteFunc(i.rules, func(other *Rule) bool { return other == r })
}

// apply changes the response as the first matching rule says, and returns that rule's action.
func (i *Interceptor) apply(resp *response) Action {
	i.mu.Lock()
	defer i.mu.Unlock()
	for at, r := range i.rules {
		// A client that lost a refusal would retry, and its application would never see the error.
		inapplicable := r.Action.refuses() || (r.Yields && len(resp.request.refused) > 0)
		if inapplicable || !i.matches(r, resp) || r.spares() {
			continue
		}
		if rewrite(resp, r.Action) {
			i.hit(at, resp.request)
			return r.Action
		}
	}
	return Action{}
}

// spares counts a match, and reports whether the rule leaves it alone.
func (r *Rule) spares() bool {
	r.spared++
	return r.spared <= r.Spare
}

// hit counts an application of the rule with the given index.
func (i *Interceptor) hit(at int, req *Request) {
	r := i.rules[at]
	if int(r.hits.Add(1)) == r.Limit {
		i.rules = slices.Delete(i.rules, at, at+1)
	}
	if r.OnHit != nil {
		r.OnHit(req)
	}
}

func (r *Rule) matchesClient(req *Request) bool {
	return r.ClientID == "" || r.ClientID == req.ClientID
}

func (i *Interceptor) matches(r *Rule, resp *response) bool {
	req := resp.request
	if int16(r.API) != req.Body.Key() || !r.matchesClient(req) {
		return false
	}
	if r.Topic == "" {
		return true
	}
	id := i.topicID(r.Topic)
	// Check the response too, because an incremental Fetch request may omit the topic.
	return mentionsTopic(req.Body, r.Topic, id) || (resp.body() != nil && mentionsTopic(resp.body(), r.Topic, id))
}

// rewrite puts the action's error code or throttle time into the response. It returns false if the response
// has no field for it.
func rewrite(resp *response, a Action) bool {
	switch {
	case a.Throttle > 0:
		body, ok := resp.body().(kmsg.SetThrottleResponse)
		if !ok {
			return false
		}
		body.SetThrottle(int32(a.Throttle.Milliseconds()))
	case a.ErrorCode == 0:
		return true
	case resp.body() == nil || !setErrorCode(resp.body(), a.ErrorCode):
		return false
	}
	resp.encode()
	return true
}

// ParseAPI returns the API key for a Kafka request name, such as "Produce".
func ParseAPI(name string) (kmsg.Key, error) {
	if name == "AlterPartitionReassignments" { // kmsg's name for this API differs from Kafka's, so the loop would not find it
		return kmsg.AlterPartitionAssignments, nil
	}
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if key.Request() != nil && strings.EqualFold(key.Name(), name) {
			return key, nil
		}
	}
	return 0, fmt.Errorf("unknown API %q: use a name of Kafka's protocol, such as Produce, Fetch or OffsetCommit", name)
}

// errorCodeMax is above all of Kafka's error codes.
const errorCodeMax = 512

// ParseErrorCode returns the code for a Kafka error name, such as "REQUEST_TIMED_OUT".
func ParseErrorCode(name string) (int16, error) {
	if name == "NOT_LEADER_OR_FOLLOWER" { // kerr still uses this error's former name, so the loop would not find it
		return kerr.NotLeaderForPartition.Code, nil
	}
	for code := int16(-1); code < errorCodeMax; code++ {
		if e := kerr.TypedErrorForCode(code); e != nil && strings.EqualFold(e.Message, name) {
			return e.Code, nil
		}
	}
	return 0, fmt.Errorf("unknown error %q: use a name of Kafka's protocol, such as REQUEST_TIMED_OUT", name)
}
