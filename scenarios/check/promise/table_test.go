package promise

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// served starts a simulated node, and returns the API keys that its broker and controller listeners list in
// their ApiVersions responses.
func served(t *testing.T) map[kmsg.Key]bool {
	keys := map[kmsg.Key]bool{}
	res := harness.Execute(harness.Scenario{Name: "apis", Run: func(r *harness.Run) {
		script.Cluster(r, harness.Shape{Nodes: 1, Voters: 1}, func(s *script.Script) {
			for _, addr := range []string{"b1:9092", "b1:9093"} {
				s.Do(addr, time.Minute, func(t *task.T, e *client.Env) {
					conn := client.OpenAt(t, e, addr)
					defer conn.Close()
					resp, err := conn.Call(t, &kmsg.ApiVersionsRequest{})
					s.NoError(err, "ApiVersions")
					for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
						keys[kmsg.Key(k.ApiKey)] = true
					}
				})
			}
		})
	}}, harness.Options{Seed: 1}, false)
	if !res.OK() || !keys[kmsg.Produce] || !keys[kmsg.Vote] {
		t.Fatalf("the APIs are %v: %v", keys, res.Verdict)
	}
	return keys
}

func TestEveryServedAPIIsCheckedOrPromisesNothing(t *testing.T) {
	listed := map[kmsg.Key]int{}
	for _, a := range apis() {
		listed[a.key]++
	}
	for _, key := range withoutPromise() {
		listed[key]++
	}
	for key := range served(t) {
		if listed[key] != 1 {
			t.Errorf("%s is listed %d times in apis and withoutPromise, want once", key.Name(), listed[key])
		}
		delete(listed, key)
	}
	for key := range listed {
		t.Errorf("%s is listed and not served", key.Name())
	}
}

func TestTheDocsListTheSameAPIs(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/promises.md")
	if err != nil {
		t.Fatal(err)
	}
	promising, rest, _ := strings.Cut(string(page), "These APIs promise nothing")
	without, _, _ := strings.Cut(rest, "\n## ")
	require := func(section string, key kmsg.Key) {
		// The docs use Kafka's name for this API, which differs from kmsg's.
		name := strings.Replace(key.Name(), "AlterPartitionAssignments", "AlterPartitionReassignments", 1)
		if !regexp.MustCompile(`(?i)\b` + name + `\b`).MatchString(section) {
			t.Errorf("docs/internals/promises.md lacks %s, or has it in the wrong list", name)
		}
	}
	for _, a := range apis() {
		require(promising, a.key)
	}
	for _, key := range withoutPromise() {
		require(without, key)
	}
}
