package registry_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"seedlog/cmd/seedlogtest"
)

// comparablePart removes from an answer what two registries cannot share: times and the wording of messages.
func comparablePart(answer any, method string) any {
	switch a := answer.(type) {
	case []any:
		for _, element := range a {
			comparablePart(element, method)
		}
	case map[string]any:
		delete(a, "message")
		if messages, ok := a["messages"].([]any); ok {
			a["messages"] = len(messages) > 0
		}
		if ts, ok := a["ts"].(float64); ok {
			a["ts"] = ts > 0
		}
		if method == "POST" { // Confluent's registry has these only if it has not found the schema by its hash
			delete(a, "ts")
			delete(a, "deleted")
		}
	}
	return answer
}

// The file has requests in the order in which an empty Confluent Schema Registry 8.1.1 got them, each with its answer.
func TestAnswersAreThoseOfConfluent(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/confluent.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	r := startInstance(t, seedlogtest.Start(t, seedlogtest.InMemory()))
	for line := range strings.Lines(string(text)) {
		var want struct {
			Request string
			Body    json.RawMessage
			Status  int
			Answer  any
		}
		if err := json.Unmarshal([]byte(line), &want); err != nil {
			t.Fatal(err)
		}
		var answer any
		response, method := r.call(want.Request, string(want.Body)), strings.Fields(want.Request)[0]
		err := json.Unmarshal(response.Body.Bytes(), &answer)
		if diff := cmp.Diff(comparablePart(want.Answer, method), comparablePart(answer, method)); diff != "" || response.Code != want.Status {
			t.Errorf("%s %s: got %d (%v), want %d:\n%s", want.Request, want.Body, response.Code, err, want.Status, diff)
		}
	}
}
