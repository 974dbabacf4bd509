package intercept

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestChaosDoesNotDropARefusal(t *testing.T) {
	i := New(nil, nil)
	if err := i.Add(&Rule{API: kmsg.Produce, Action: Action{Drop: true}, Yields: true}); err != nil {
		t.Fatal(err)
	}
	for refused, want := range []bool{true, false} {
		request := &Request{Body: new(kmsg.ProduceRequest), refused: make([]kmsg.ProduceResponseTopic, refused)}
		if got := i.apply(&response{request: request}).Drop; got != want {
			t.Errorf("with %d refused topics, the response is dropped: %v", refused, got)
		}
	}
}
