package node_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/apitest"
	"seedlog/node/config"
	"seedlog/storage/record"
)

// openAuthorizer holds settings that enable ACLs, but allow everything on resources that have none. The
// anonymous client can thus manage ACLs until there is an ACL on the cluster resource.
var openAuthorizer = map[string]string{"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true"}

func topicACL(topic, user string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + user, Host: "127.0.0.1", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

func (w *raw) createACLs(acls ...kmsg.CreateACLsRequestCreation) {
	w.t.Helper()
	for chunk := range slices.Chunk(acls, 10_000) {
		if codes := errorCodesIn(reflect.ValueOf(w.ask(&kmsg.CreateACLsRequest{Version: 3, Creations: chunk}))); codes != nil {
			w.t.Fatal(codes[0])
		}
	}
}

// errorCodesIn lists the errors anywhere in a response.
func errorCodesIn(v reflect.Value) (list []error) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, errorCodesIn(v.Index(i))...)
		}
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			return []error{kerr.ErrorForCode(int16(code.Int()))}
		}
		for i := range v.NumField() {
			list = append(list, errorCodesIn(v.Field(i))...)
		}
	}
	return list
}

func TestEveryAPIDeniesAClientWithoutACLs(t *testing.T) {
	c := newCluster(t, 1, false, map[string]string{"authorizer.class.name": config.StandardAuthorizer})
	c.members[0].run()
	c.members[0].ready()
	r, controller := &running{t: t, addr: c.members[0].broker}, c.members[0].control
	denials := []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed,
		kerr.DelegationTokenRequestNotAllowed}
	// Kafka never denies these APIs. The List requests only omit what the client is not allowed to see.
	open := []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.ListGroups, kmsg.ListTransactions}
	for _, r.addr = range []string{r.addr, controller} {
		w := r.raw()
		for _, api := range apiVersions(w, 0).ApiKeys {
			key := kmsg.Key(api.ApiKey)
			if slices.Contains(open, key) || (key == kmsg.DescribeCluster && r.addr != controller) {
				continue
			}
			req := apitest.Filled(api.ApiKey, min(api.MaxVersion, max(api.MinVersion, 5)), 1) // prefer version 5, in which topics are given by name
			if r.addr == controller && key == kmsg.Fetch {
				req.SetVersion(api.MaxVersion)
			}
			if describe, ok := req.(*kmsg.DescribeConfigsRequest); ok { // Kafka refuses an unknown type before it authorizes
				describe.Resources[0].ResourceType = kmsg.ConfigResourceTypeTopic
			}
			if timed, ok := req.(kmsg.SetTimeoutRequest); ok {
				timed.SetTimeout(int32(stepTimeout.Milliseconds()))
			}
			if codes := errorCodesIn(reflect.ValueOf(w.ask(req))); len(codes) != 1 || !slices.Contains(denials, codes[0]) {
				t.Errorf("%s at %s returned %v", key.Name(), r.addr, codes)
			}
		}
	}
	if c.events.count("authorization-denied") == 0 {
		t.Error("no denial was logged")
	}
}

func TestAnACLChangeReachesAnIdleFetchSessionAndSurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	r := start(t, dir, openAuthorizer, nil)
	r.createTopic("orders", 1, nil)
	w, req := r.raw(), fetchRequest(12, "orders", [16]byte{}, 0)
	req.SessionEpoch, req.MaxWaitMillis = 0, 0
	req.SessionID = w.ask(req).(*kmsg.FetchResponse).SessionID
	req.SessionEpoch = 1
	req.Topics = nil
	w.createACLs(topicACL("orders", "other"))
	if got := w.fetched(req).ErrorCode; got != kerr.TopicAuthorizationFailed.Code {
		t.Errorf("the session returned %v", kerr.ErrorForCode(got))
	}
	r.stop()
	r = start(t, dir, openAuthorizer, nil)
	defer r.stop()
	if got := r.raw().fetched(fetchRequest(12, "orders", [16]byte{}, 0)).ErrorCode; got != kerr.TopicAuthorizationFailed.Code {
		t.Errorf("the first fetch after the restart returned %v", kerr.ErrorForCode(got))
	}
}

func TestARegularExpressionMatchesOnlyVisibleTopics(t *testing.T) {
	r := start(t, t.TempDir(), openAuthorizer, nil)
	defer r.stop()
	r.createTopic("t-open", 1, nil)
	r.createTopic("t-hidden", 1, nil)
	w := r.raw()
	w.createACLs(topicACL("t-hidden", "other"))
	join := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "m", RebalanceTimeoutMillis: 1000, SubscribedTopicRegex: kmsg.StringPtr("t-.*"),
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for ctx := timeout(t); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		w.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		if a := w.ask(join).(*kmsg.ConsumerGroupHeartbeatResponse).Assignment; a != nil && len(a.Topics) > 0 {
			if len(a.Topics) != 1 || a.Topics[0].TopicID != w.topicID("t-open") {
				t.Errorf("assigned %v", a.Topics)
			}
			return
		}
	}
	t.Fatal("no assignment")
}

// withACLs starts a node with the topic "orders" and n ACLs, half of them with prefixed patterns. If n is 0,
// the node has no authorizer.
func withACLs(t testing.TB, n int) *raw {
	settings := openAuthorizer
	if n == 0 {
		settings = nil
	}
	r := start(t, t.TempDir(), settings, nil)
	t.Cleanup(r.stop)
	r.createTopic("orders", 1, nil)
	acls := []kmsg.CreateACLsRequestCreation{topicACL("orders", "ANONYMOUS")}
	for i := range n / 2 {
		prefix := topicACL("orders"[:1+i%6], fmt.Sprint("user-", i))
		prefix.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		acls = append(acls, prefix, topicACL(fmt.Sprint("orders-", i), "ANONYMOUS"))
	}
	w := r.raw()
	w.createACLs(acls[:n]...)
	return w
}

// produceOf returns a request that writes one record to the topic "orders". It sends the request once to check
// that it succeeds.
func (w *raw) produceOf(bytes int) kmsg.Request {
	req := samples([16]byte{})[0]().(*kmsg.ProduceRequest)
	req.Version = 9
	req.Topics[0].Partitions[0].Records, _ = record.AppendBatch(nil, record.NewOptions(0), nil, record.Record{Value: make([]byte, bytes)})
	if codes := errorCodesIn(reflect.ValueOf(w.ask(req))); codes != nil {
		w.t.Fatal(codes)
	}
	return req
}

func TestACLsAndQuotasAddNoAllocations(t *testing.T) {
	plain := withACLs(t, 0)
	secured := withACLs(t, 100)
	buf := make([]byte, 2<<20)
	for _, name := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
		secured.setDefaultQuota("user", name, 1e12)
	}
	plain.produceOf(100)
	for _, req := range []kmsg.Request{fetchRequest(12, "orders", [16]byte{}, 0), secured.produceOf(100)} {
		without, with := plain.allocations(1000, plain.frame(req), buf), secured.allocations(1000, secured.frame(req), buf)
		t.Logf("%s: %.2f allocations without, %.2f with", kmsg.NameForKey(req.Key()), without, with)
		if with > without+0.5 {
			t.Fail()
		}
	}
}

// BenchmarkProduceWithACLs alternates between a node without an authorizer and one with ACLs, and
// reports the median ratio of their throughputs.
func BenchmarkProduceWithACLs(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			plain := withACLs(b, 0)
			secured := withACLs(b, n)
			buf := make([]byte, 1024)
			frame := secured.frame(secured.produceOf(100))
			seconds := func(w *raw) float64 {
				began := time.Now()
				for range 20 {
					w.exchange(frame, buf)
				}
				return time.Since(began).Seconds()
			}
			var ratios []float64
			for b.Loop() {
				ratios = append(ratios, seconds(plain)/seconds(secured))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "throughput-ratio")
		})
	}
}
