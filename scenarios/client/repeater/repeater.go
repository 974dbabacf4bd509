package repeater

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// Repeater is a client that sends captured requests again. It is not safe for concurrent use.
type Repeater struct {
	client.Router
	run     *harness.Run
	capture *Capture
	sandbox *sandbox
	offered map[string][]kmsg.ApiVersionsResponseApiKey
}

// New returns a client that repeats what c captures. It rests for about e.Pace between requests.
func New(c *Capture, e client.Env) *Repeater {
	c.repeaters = append(c.repeaters, e.Name)
	return &Repeater{Env: e, run: c.r, capture: c, sandbox: &c.sandbox, offered: map[string][]kmsg.ApiVersionsResponseApiKey{}}
}

// Run repeats requests until the faults end.
func (r *Repeater) Run(t *task.T) {
	for n := 0; !r.Enough() && t.Sleep(t.Now().Add(harness.LogUniform(r.Rand, r.Pace/8, 3*r.Pace))); n++ {
		if n%64 == 0 {
			r.createTopic(t)
		}
		if o := r.capture.pick(r.Rand); o != nil && r.connect(t, o.listener) {
			r.repeat(t, o)
		}
	}
	r.Close()
}

// createTopic creates the sandbox topic, to which repeated requests that change state are redirected to keep
// them harmless. Run calls createTopic periodically, because a redirected DeleteTopics can delete the topic.
func (r *Repeater) createTopic(t *task.T) {
	resp, _ := r.send(t, oneOf(r.Rand, r.run.BrokerNodes...).Addr(), r.Name, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: longestWaitMs,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: Topic, NumPartitions: 1, ReplicationFactor: int16(min(2, len(r.run.BrokerNodes)))}},
	}).(*kmsg.CreateTopicsResponse)
	if resp != nil && resp.Topics[0].ErrorCode == 0 {
		r.sandbox.topicID = resp.Topics[0].TopicID
	}
}

func (r *Repeater) repeat(t *task.T, o *original) {
	switch {
	case o.accepted && r.Rand.IntN(3) > 0 && r.sendStale(t, o):
	case !o.fromNode:
		r.sendHarmless(t, o)
	default:
		// Keep the client id. A node numbers its requests to the controller in that field (see control.Attempt), and
		// the controller recognizes a duplicate by the number.
		if r.send(t, o.listener, o.clientID, o.request()) != nil {
			r.run.World.Probe("repeated-duplicate")
		}
	}
}

// sendStale sends a copy of o that is changed to look outdated, and checks that the node rejects the copy. The
// table "fences" lists the possible changes. sendStale returns false if none applies to the request.
func (r *Repeater) sendStale(t *task.T, o *original) bool {
	version := r.drawVersion(o)
	if subject(r.inVersion(o, version)) != subject(o.request()) {
		version = o.version
	}
	for _, i := range r.Rand.Perm(len(fences)) {
		f := &fences[i]
		req := r.inVersion(o, version)
		if !f.apply(req, r.Rand) || !r.capture.remembers(o, f) {
			continue
		}
		shortenWaits(req)
		sentAt := r.run.World.Trace.Count()
		if resp := r.send(t, o.listener, r.Name, req); resp != nil && !r.answeredWhileLoading(t, o, req, resp, sentAt) {
			r.judge(o, f, req, resp)
		}
		return true
	}
	return false
}

// subject returns the group ids and transactional ids that req encodes, concatenated. Encoding a request in
// another version can drop these ids, because the versions that batch several ids keep them in other fields.
func subject(req kmsg.Request) (names string) {
	for _, f := range encodedFields(req, "Group", "TransactionalID") {
		name, _ := text(f.Value)
		names += name
	}
	return names
}

// answeredWhileLoading reports whether a Heartbeat may have succeeded because its coordinator was loading. As
// in Kafka, a loading coordinator accepts every Heartbeat.
func (r *Repeater) answeredWhileLoading(t *task.T, o *original, req kmsg.Request, resp kmsg.Response, sentAt uint64) bool {
	heartbeat, ok := req.(*kmsg.HeartbeatRequest)
	if !ok || !succeeded(resp) {
		return false
	}
	probe := r.send(t, o.listener, r.Name, &kmsg.DescribeGroupsRequest{Groups: []string{heartbeat.Group}})
	if probe != nil && succeeded(probe) && r.capture.forgotten[state{o.server, ""}] < sentAt {
		return false
	}
	r.run.Count(checker.StaleRequests, 1)
	return r.run.Excuse(checker.StaleRequests, checker.LoadingCoordinator)
}

func (r *Repeater) judge(o *original, f *fence, req kmsg.Request, resp kmsg.Response) {
	r.run.Count(checker.StaleRequests, 1)
	codes := outcomes(resp)
	i := slices.IndexFunc(codes, func(code int16) bool { return !f.refuses(code, req.GetVersion() != o.version) })
	if i < 0 {
		return
	}
	if m := r.run.Monitor; m != nil {
		m.Check() // bring the monitor up to date: a permitted data loss may have erased the state needed to reject req
	}
	if !r.capture.remembers(o, f) && r.run.Excuse(checker.StaleRequests, checker.ForgottenFence) {
		return
	}
	r.Rec.Failf(checker.StaleRequestsFenced, o.listener, "%s with %s returns %s, want %s",
		describe(req), f.name, client.CodeName(codes[i]), f.errors[0].Message)
}

// sendHarmless sends a client's request again. Unless the request is read-only, it is first redirected to the
// sandbox: resources that no workload uses.
func (r *Repeater) sendHarmless(t *task.T, o *original) {
	req := r.inVersion(o, r.drawVersion(o))
	listener := o.listener
	if r.Rand.IntN(4) == 0 {
		listener = fmt.Sprintf("%s:%d", oneOf(r.Rand, r.run.BrokerNodes...).Name, oneOf(r.Rand, 9092, 9092, 9093))
	}
	if !readOnly(req) && r.Rand.IntN(4) > 0 {
		r.sandbox.adopt(req)
	}
	if r.Rand.IntN(2) == 0 {
		exaggerate(req, r.Rand)
	}
	shortenWaits(req)
	asConsumer(req)
	probe := "repeated-read"
	if !readOnly(req) || r.Rand.IntN(4) == 0 {
		probe = "repeated-redirected"
		if !r.sandbox.redirect(req, r.Rand) && !readOnly(req) {
			return
		}
	}
	r.allowUnclean(req)
	if resp := r.send(t, listener, r.Name, req); resp != nil {
		r.run.World.Probe(probe)
		if !readOnly(req) && (succeeded(resp) || outcomes(resp)[0] == kerr.MemberIDRequired.Code) {
			r.sandbox.learn(resp)
		}
	}
}

// allowUnclean tells the run's monitor if req asks for an unclean election in the sandbox topic, so that the
// election does not count as a violation.
func (r *Repeater) allowUnclean(req kmsg.Request) {
	const unclean = 1
	elect, ok := req.(*kmsg.ElectLeadersRequest)
	if !ok || elect.ElectionType != unclean || r.run.Monitor == nil {
		return
	}
	for _, t := range elect.Topics {
		if s := r.run.Monitor.Quorum.State; !slices.Contains(s.AskedUnclean, t.Topic) {
			s.AskedUnclean = append(s.AskedUnclean, t.Topic)
		}
		for _, p := range t.Partitions {
			r.run.Monitor.Replicas.Forced(fmt.Sprint(t.Topic, "-", p))
		}
	}
}

// drawVersion picks a random API version for repeating o: either o's own version, or any version that o's
// listener supports.
func (r *Repeater) drawVersion(o *original) int16 {
	offered := r.offered[o.listener]
	i := slices.IndexFunc(offered, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == o.key })
	if i < 0 || r.Rand.IntN(3) == 0 {
		return o.version
	}
	oldest := offered[i].MinVersion
	newest := min(offered[i].MaxVersion, kmsg.RequestForKey(o.key).MaxVersion())
	return oldest + int16(r.Rand.IntN(int(newest-oldest)+1))
}

func (r *Repeater) inVersion(o *original, version int16) kmsg.Request {
	req := o.request()
	r.capture.completeTopics(req)
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		fetch.ReplicaID = max(fetch.ReplicaID, fetch.ReplicaState.ID)
		fetch.ReplicaState.ID = fetch.ReplicaID
	}
	req.SetVersion(version)
	return req
}

// connect connects to the listener if necessary, and reports whether there is now a connection.
func (r *Repeater) connect(t *task.T, listener string) bool {
	link := r.LinkTo(listener)
	if link.Connected() {
		return true
	}
	if link.Open(t) && r.offered[listener] == nil {
		if resp, ok := r.send(t, listener, r.Name, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse); ok {
			r.offered[listener] = resp.ApiKeys
		}
	}
	return link.Connected()
}

// send returns the response to a request, or nil.
func (r *Repeater) send(t *task.T, listener, clientID string, req kmsg.Request) kmsg.Response {
	if !r.connect(t, listener) {
		return nil
	}
	sentAt := r.run.World.Trace.Count()
	resp, err := exchange(t, r.LinkTo(listener).Conn, clientID, req, r.RequestTimeout)
	if errors.Is(err, client.ErrProtocol) {
		r.Rec.Failf(checker.TimelyResponses, listener, "%s: %v", describe(req), err)
	}
	if err != nil {
		r.LinkTo(listener).Close()
		return nil
	}
	codes := append(outcomes(resp), 0)
	r.OnRequest(client.Request{Key: kmsg.Key(req.Key()), Code: codes[0]})
	// UNKNOWN_SERVER_ERROR is allowed only if a coordinator's log has refused records as too large since the
	// request was sent. Kafka returns the same code in that case.
	if slices.Contains(codes, kerr.UnknownServerError.Code) && r.capture.tooLargeAt < sentAt {
		r.Rec.Failf(checker.KafkaErrorCodes, listener, "%s returns UNKNOWN_SERVER_ERROR", describe(req))
	}
	for _, f := range fields(resp, "ErrorMessage") {
		if message, _ := text(f.Value); len(message) > math.MaxInt16 {
			r.Rec.Failf(checker.TimelyResponses, listener, "%s returns an error message of %d bytes, which is too long", describe(req), len(message))
		}
	}
	return resp
}

func exchange(t *task.T, conn *client.Conn, clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	until := t.Now().Add(timeout)
	if err := conn.Raw(t, kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 1), until); err != nil {
		return nil, err
	}
	frame, err := conn.Frame(t, until)
	if err != nil {
		return nil, err
	}
	return client.Decode(req, frame[4:])
}

// describe prints a request's API, version and the fields that are not empty.
func describe(req kmsg.Request) string {
	s := fmt.Sprintf("%s v%d {", kmsg.NameForKey(req.Key()), req.GetVersion())
	for _, f := range fields(req) {
		if !f.IsZero() && len(structs(f.Value)) == 0 {
			s += fmt.Sprintf(" %s=%.40s", f.name, fmt.Sprint(reflect.Indirect(f.Value)))
		}
	}
	return fmt.Sprintf("%.600s }", s)
}
