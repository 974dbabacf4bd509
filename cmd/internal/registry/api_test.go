package registry_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/rest"
	"seedlog/cmd/internal/testsize"
	"seedlog/cmd/seedlogtest"
)

// order returns the body of a request with an Avro record of these fields.
func order(fields ...string) string {
	return fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"Order","fields":[`+strings.Join(fields, ",")+`]}`)
}

const (
	id           = `{"name":"id","type":"int"}`
	note         = `{"name":"note","type":"string"}`
	optionalNote = `{"name":"note","type":"string","default":""}`
)

// The statuses, codes and bodies are those of Confluent's description of the API. Each request goes to the other instance.
func TestTheAPI(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	instances := []*instance{startInstance(t, cluster), startInstance(t, cluster)}
	const batch = `{"schema":"{\"type\":\"array\",\"items\":\"Order\"}","references":[{"name":"Order","subject":"orders","version":1}]}`
	for i, c := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"GET /subjects", "", 200, "[]"},
		{"GET /schemas/ids/1", "", 404, "40403"},
		{"GET /config", "", 200, `{"compatibilityLevel":"BACKWARD"}`},
		{"POST /compatibility/subjects/orders/versions/latest", order(id), 200, `{"is_compatible":true}`},
		{"POST /subjects/orders/versions", order(id), 200, `"id":1,`},
		{"GET /schemas/ids/1", "", 200, strings.Trim(order(id), "{}")},
		{"POST /subjects/orders/versions", order(" " + id), 200, `"id":1,`},
		{"POST /subjects/a%2Fb/versions/", order(id), 200, `"id":1,`},
		{"GET /schemas/ids/1/versions", "", 200, `[{"subject":"a/b","version":1},{"subject":"orders","version":1}]`},
		{"GET /subjects?subjectPrefix=a;b", "", 200, "[]"},
		{"GET /subjects?subjectPrefix=100%", "", 400, "cannot be read"},
		{"PUT /config/edited", `{"compatibility":"FULL","compatibilityLevel":"NONE"}`, 200, `{"compatibility":"FULL"}`},
		{"POST /subjects/orders/versions", order(id, note), 409, "/note"},
		{"POST /compatibility/subjects/orders/versions/1?verbose=true", order(id, note), 200, `"is_compatible":false,"messages":["the new schema`},
		{"POST /subjects/orders/versions", `{"schemaType":"JSON","schema":"{}"}`, 409, "has the type AVRO"},
		{"POST /subjects/orders/versions", order(id, optionalNote), 200, `"id":2,`},
		{"POST /compatibility/subjects/orders/versions", order(id, note), 200, "true"},
		{"PUT /config/orders", `{"compatibility":"BACKWARD_TRANSITIVE"}`, 200, `{"compatibility":"BACKWARD_TRANSITIVE"}`},
		{"POST /subjects/orders/versions", order(id, note), 409, "version 1"},
		{"PUT /config/orders", `{"compatibility":"FORWARD"}`, 200, ""},
		{"POST /subjects/orders/versions", order(note), 409, "/id"},
		{"POST /subjects/orders", order(id), 200, `{"subject":"orders","version":1,"id":1,`},
		{"POST /subjects/orders", order(note), 404, "40403"},
		{"POST /subjects/other", order(note), 404, "40401"},
		{"GET /subjects/orders/versions/latest", "", 200, `"version":2,"id":2`},
		{"GET /subjects/orders/versions/1/schema", "", 200, `{"type":"record"`},
		{"GET /subjects/orders/versions/3", "", 404, "40402"},
		{"GET /subjects/orders/versions/0", "", 422, "42202"},
		{"GET /schemas?latestOnly=true&offset=1&limit=1", "", 200, `[{"subject":"orders","version":2`},

		{"POST /subjects/bad/versions", `{"schema":"{"}`, 422, "42201"},
		{"POST /subjects/bad/versions", order(`{"name":"id","type":"int","order":"up"}`), 422, "42201"},
		{"POST /subjects/bad/versions", `{"schema":{}}`, 422, "sent as a string"},
		{"POST /subjects/bad/versions", `{"schemaType":"XML","schema":"<a/>"}`, 422, "42201"},
		{"POST /subjects/bad/versions", fmt.Sprintf(`{"schemaType":"JSON","schema":"{\"title\":\"%s\"}"}`, strings.Repeat("x", 2<<20)), 422, "42209"},
		{"POST /subjects/:.eu:orders/versions", order(id), 422, "contexts are not supported"},
		{"GET /schemas/ids/1?subject=:.eu:orders", "", 422, "contexts are not supported"},
		{"PUT /config", `{"compatibility":"SIDEWAYS"}`, 422, "42203"},
		{"PUT /config", `{"compatibility":"NONE","validateFields":true}`, 422, "not supported"},
		{"GET /subjects/orders/versions/1?findTags=PII", "", 422, "findTags"},
		{"DELETE /subjects/orders?permanent=yes", "", 422, "permanent"},
		{"GET /subjects?deleted_only=True&limit=-1", "", 200, "[]"},
		{"POST /subjects/bad/versions", `{"schema":"\"int\"","schemaTagsToAdd":[{}]}`, 422, "Tags"},
		{"POST /subjects/bad/versions", `{"schema":"\"int\"","metadata":{"properties":["x"]}}`, 422, "Invalid metadata"},
		{"POST /subjects/bad/versions", `{"schema":"\"int\"","ruleSet":{"domainRules":[{"name":"a"}]}}`, 422, "42210"},
		{"GET /v1/metadata/id", "", 200, `{"scope":{"clusters":{"kafka-cluster":"`},
		{"GET /config/other", "", 404, "40408"},
		{"GET /config/other?defaultToGlobal=true", "", 200, "BACKWARD"},
		{"PATCH /subjects", "", 405, `"error_code":405`},

		{"POST /subjects/batches/versions", batch, 200, `"id":3,`},
		{"GET /subjects/orders/versions/1/referencedby", "", 200, "[3]"},
		{"DELETE /subjects/orders", "", 422, "42206"},
		{"DELETE /subjects/batches/versions/1?permanent=true", "", 404, "40407"},
		{"DELETE /subjects/batches/versions/latest", "", 200, "1"},
		{"DELETE /subjects/batches/versions/1", "", 404, "40406"},
		{"DELETE /subjects/orders?permanent=true", "", 404, "40405"},
		{"DELETE /subjects/orders", "", 200, "[1,2]"},
		{"DELETE /subjects/orders", "", 404, "40404"},
		{"GET /subjects", "", 200, `["a/b"]`},
		{"GET /subjects?deleted=true", "", 200, `["a/b","batches","orders"]`},
		{"GET /schemas/ids/2", "", 200, "note"},
		{"DELETE /subjects/orders?permanent=true", "", 422, "42206"},
		{"DELETE /subjects/batches?permanent=true", "", 200, "[1]"},
		{"DELETE /subjects/orders?permanent=true", "", 200, "[1,2]"},
		{"GET /schemas/ids/2/versions", "", 404, "40403"},
		{"POST /subjects/orders/versions", order(note), 200, `"id":4,`},

		{"POST /subjects/old/versions", `{"schema":"\"int\"","id":50,"version":3}`, 422, "42205"},
		{"PUT /mode", `{"mode":"IMPORT"}`, 422, "42205"},
		{"PUT /mode/old", `{"mode":"IMPORT"}`, 200, "IMPORT"},
		{"POST /subjects/old/versions", `{"schema":"\"int\"","id":4}`, 422, "belongs to another schema"},
		{"POST /subjects/old/versions", `{"schema":"\"int\"","id":50,"version":3,"metadata":{"properties": {"owner":"shop"}}}`, 200, `"id":50,`},
		{"GET /subjects/old/versions/3", "", 200, `"metadata":{"properties":{"owner":"shop"}}`},
		{"POST /subjects/new/versions", `{"schema":"\"long\""}`, 200, `"id":51,`},
		{"PUT /mode", `{"mode":"READONLY"}`, 200, ""},
		{"POST /subjects/new/versions", `{"schema":"\"long\""}`, 200, `"id":51,`},
		{"DELETE /subjects/new", "", 422, "42205"},
		{"GET /metrics", "", 200, "seedlog_registry_subjects 4"},
	} {
		instances[i%2].expect(t, c.request, c.body, c.status, c.want)
	}
}

func TestWhatTheRegistryDoesNotNeedIsIgnored(t *testing.T) {
	t.Parallel()
	r := startInstance(t, seedlogtest.Start(t, seedlogtest.InMemory()))
	r.expect(t, "POST /subjects/a/versions", `{"schemaType":"JSON","schema":"{}","propagateSchemaTags":true}`, 200, `"id":1,`)
	r.expect(t, "POST /subjects/b/versions",
		`{"schemaType":"JSON","schema":"{\"$ref\":\"a\"}","references":[{"name":"a","subject":"a","version":1}]}`, 200, `"id":2,`)
	r.expect(t, "POST /subjects/gone/versions", order(id), 200, `"id":3,`)
	r.expect(t, "DELETE /subjects/gone?permanent=0", "", 200, "[1]")
	r.expect(t, "PUT /config", `{"compatibility":"","normalize":false,"alias":false,"defaultMetadata":""}`, 200, `{"normalize":false`)

	for _, c := range []struct{ request, ignored, want string }{
		{"GET /subjects?deleted=1", "deleted", `["a","b"]`},
		{"GET /subjects?permanent=1", "permanent", `["a","b"]`},
		{"GET /subjects?_=1700000000", "_", `["a","b"]`},
		{"GET /subjects?limit=all", "limit", `["a","b"]`},
		{"GET /subjects?deleted=TRUE&note=100%", "", `["a","b","gone"]`},
		{"GET /schemas/ids/1?format=yaml", "format", `"schema":"{}"`},
		{"GET /schemas/ids/2?format=resolved", "format", `"references":[`},
	} {
		response := r.call(c.request, "")
		if response.Code != 200 || !strings.Contains(response.Body.String(), c.want) || response.Header().Get(rest.IgnoredHeader) != c.ignored {
			t.Errorf("%s: got %d %v %s", c.request, response.Code, response.Header(), response.Body)
		}
	}

	r.expect(t, "POST /subjects/c/versions", order(`{"name":"id","type":"int","confluent:tags":["PII"]}`), 200, `"id":4,`)
	r.expect(t, "POST /subjects/c/versions", `{"propagateSchemaTags":true,`+order(id)[1:], 422, "Tags")
}

func TestAWebPageCannotChangeTheRegistry(t *testing.T) {
	t.Parallel()
	request, response := httptest.NewRequest("POST", "/subjects/a/versions", strings.NewReader(order(id))), httptest.NewRecorder()
	request.Header.Set("Origin", "https://example.com")
	startInstance(t, seedlogtest.Start(t, seedlogtest.InMemory())).api.ServeHTTP(response, request)
	if response.Code != http.StatusForbidden {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
}

func TestALoopbackRegistryChecksTheHost(t *testing.T) {
	t.Parallel()
	url := seedlogtest.Start(t, seedlogtest.InMemory(), seedlogtest.SchemaRegistry()).SchemaRegistryURL()
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{
		hostname + ":8081": 200, hostname + ".": 200, hostname + ".example.com": 403,
		"localhost:1": 200, "[::1]:1": 200, "0.0.0.0:8081": 200, "192.0.2.1": 200, "registry.localhost:1": 200,
		"example.com": 403, "localhost.example.com:8081": 403, "127.0.0.1.example.com": 403, "notlocalhost": 403,
	} {
		request, _ := http.NewRequest("GET", url+"/subjects", nil)
		request.Host = host
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s gets %d", host, response.StatusCode)
		}
	}
}

func TestTheBrokersLimitAppliesWhileTheTopicIsMissing(t *testing.T) {
	t.Parallel()
	r := startInstance(t, seedlogtest.Start(t, seedlogtest.InMemory(), seedlogtest.Setting("message.max.bytes", "1200000")))
	const body = `{"schemaType":"JSON","schema":"{\"title\":\"%s\"}"}`
	r.expect(t, "POST /subjects/a", fmt.Sprintf(body, strings.Repeat("x", 1_300_000)), 422, "42209")
	r.expect(t, "POST /subjects/a/versions", fmt.Sprintf(body, strings.Repeat("x", 1_100_000)), 200, `"id":1,`)
}

func TestTheTopicsLimitAppliesBeforeParsing(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	r, filler := startInstance(t, cluster), strings.Repeat("x", 1_100_000)
	setLimit := func(bytes string) {
		change := []kadm.AlterConfig{{Name: "max.message.bytes", Value: &bytes}}
		if _, err := kadm.NewClient(newClient(t, cluster)).AlterTopicConfigs(t.Context(), change, "_schemas"); err != nil {
			t.Fatal(err)
		}
	}
	r.expect(t, "POST /subjects/a/versions", order("/*"+filler+"*/"), 200, `"id":1,`)
	for _, schemaType := range []string{"AVRO", "PROTOBUF", "JSON"} { // a parser would call the text invalid
		r.expect(t, "POST /subjects/a", fmt.Sprintf(`{"schemaType":%q,"schema":"{%s"}`, schemaType, filler), 422, "42209")
	}
	large := order(`{"name":"a","type":"int","doc":"` + filler + `"}`)
	setLimit("2000000")
	r.expect(t, "POST /subjects/b/versions", large, 200, `"id":2,`)
	setLimit("1000000")
	r.expect(t, "POST /subjects/b/versions", large, 200, `"id":2,`)
}

func TestKnownSchemasAreServedWhileTheClusterIsDown(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	r := startInstance(t, cluster)
	r.expect(t, "POST /subjects/a/versions", order(id), 200, `"id":1,`)
	cluster.Stop()
	r.expect(t, "GET /schemas/ids/1", "", 200, "Order")
	r.expect(t, "GET /schemas/ids/2", "", 503, "50301")
	if response := r.call("GET /subjects/a/versions/latest", ""); response.Code != 200 || response.Header().Get(rest.StaleHeader) == "" {
		t.Errorf("got %d %v", response.Code, response.Header())
	}
	// Most serializers register their schema when they start.
	r.expect(t, "POST /subjects/a/versions", order(id), 200, `"id":1,`)
	r.expect(t, "GET /readyz", "", 200, "ok")
	r.expect(t, "GET /healthz/topic", "", 503, "")
	cluster.Start()
	r.expect(t, "POST /subjects/b/versions", order(note), 200, `"id":2,`)
}

func TestTheTopicGetsThreeReplicasWhileABrokerIsDown(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory(), seedlogtest.Setting("default.replication.factor", "1"))
	cluster.Node(3).Stop()
	startInstance(t, cluster).expect(t, "POST /subjects/a/versions", order(id), 200, `"id":1,`)
	topics, err := kadm.NewClient(newClient(t, cluster)).ListTopics(t.Context(), "_schemas")
	if replicas := topics["_schemas"].Partitions[0].Replicas; err != nil || len(replicas) != 3 {
		t.Errorf("the replicas are %v (%v)", replicas, err)
	}
}

func TestAShortProducerExpirationIsRefused(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory(), seedlogtest.Setting("producer.id.expiration.ms", "2000"))
	startInstance(t, cluster).expect(t, "POST /subjects/a/versions", order(id), 500, "producer.id.expiration.ms=2000")
}

// The broker forgets the producer while one instance is held up between its decision and its write.
func TestALateWriteIsVoid(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory(), seedlogtest.Setting("producer.id.expiration.check.interval.ms", "20"))
	client := newClient(t, cluster)
	expireAfter := func(ms string) {
		if _, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "producer.id.expiration.ms", Value: &ms}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond)
	}
	late, early := startInstance(t, cluster), startInstance(t, cluster)
	early.expect(t, "POST /subjects/a/versions", order(id), 200, `"id":1,`)
	decisions := 0
	err := late.store.Write(t.Context(), func(c *catalog.Catalog) (records []catalog.Record, err error) {
		decisions++
		if decisions == 1 {
			early.expect(t, "POST /subjects/b/versions", `{"schema":"\"int\""}`, 200, `"id":2,`)
		} else if decisions == 2 { // the settings are checked only before the first attempt
			early.expect(t, "POST /subjects/b/versions", `{"schema":"\"long\""}`, 200, `"id":3,`)
			expireAfter("1")
			expireAfter("86400000")
		}
		_, records, err = c.Register("b", catalog.Registration{Definition: catalog.Definition{Text: `"double"`}}, false)
		return records, err
	})
	if err != nil || late.store.Status().Skipped == 0 {
		t.Fatalf("%v, with %+v", err, late.store.Status())
	}
	for _, r := range []*instance{late, early, startInstance(t, cluster)} {
		r.expect(t, "GET /schemas/ids/3", "", 200, "long")
		r.expect(t, "GET /subjects/b/versions/3", "", 200, `"id":4,`)
		r.expect(t, "GET /schemas/ids/4", "", 200, "double")
	}

	// Compaction keeps the last record of each key, and another registry knows nothing of void ones.
	last := map[string]string{}
	const thirdVersion = `{"keytype":"SCHEMA","subject":"b","version":3,"magic":1}`
	for reader := newClient(t, cluster, kgo.ConsumeTopics("_schemas")); !strings.Contains(last[thirdVersion], "double"); {
		for _, r := range reader.PollFetches(t.Context()).Records() {
			last[string(r.Key)] = string(r.Value)
		}
	}
	if second := last[`{"keytype":"SCHEMA","subject":"b","version":2,"magic":1}`]; !strings.Contains(second, "long") {
		t.Errorf("the last record of version 2 is %s", second)
	}
}

func TestATopicThatIsNotSafeIsRefused(t *testing.T) {
	t.Parallel()
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	client, r := newClient(t, cluster), startInstance(t, cluster)
	admin := kadm.NewClient(client)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(admin.CreateTopic(t.Context(), 1, 1, nil, "_schemas"))
	r.expect(t, "POST /subjects/a/versions", order(id), 500, "cleanup.policy=delete")
	must(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "_schemas"))
	r.expect(t, "POST /subjects/a/versions", order(id), 200, `"id":1,`)

	must(nil, client.ProduceSync(t.Context(), &kgo.Record{
		Topic: "_schemas", Key: []byte(`{"keytype":"SCHEMA","subject":"b","version":1,"magic":1}`), Value: []byte(`{"id":2,"schema":"\"int\""}`),
	}).FirstErr())
	r.expect(t, "GET /schemas/ids/2", "", 200, "int")
	r.expect(t, "POST /subjects/c/versions", order(note), 500, "another registry wrote")
	r.expect(t, "GET /healthz/topic", "", 503, "another registry wrote")
	successor := startInstance(t, cluster)
	successor.expect(t, "POST /subjects/c/versions", order(note), 200, `"id":3,`)

	must(admin.DeleteTopic(t.Context(), "_schemas"))
	successor.expect(t, "POST /subjects/d/versions", order(id, note), 500, "no longer exists")
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "_schemas"))
	successor.expect(t, "POST /subjects/d/versions", order(id, note), 500, "deleted and created again")
	successor.expect(t, "GET /schemas/ids/3", "", 200, "note")

	// Old records still carry the first IDs, so a new instance must not give them to other schemas.
	fresh := startInstance(t, cluster)
	fresh.expect(t, "POST /subjects/d/versions", order(id, note), 200, `"version":1,`)
	fresh.expect(t, "GET /schemas/ids/1", "", 404, "40403")
}
