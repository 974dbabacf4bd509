package start

import (
	"strings"
	"testing"
	"unicode/utf8"

	"seedlog/node"
	"seedlog/node/event"
)

type waitEvent struct{ what, detail string }

func (waitEvent) Name() string { return "node-waiting" }
func (e waitEvent) Fields(f *event.Fields) {
	f.Str("for", e.what)
	f.Str("detail", e.detail)
}

type discard struct{}

func (discard) Emit(event.Event) {}

func TestALongRecoveryDoesNotEndTheStart(t *testing.T) {
	n := notifySystemd(&node.Host{Events: discard{}})
	expect := func(want string) {
		t.Helper()
		if got := n.message(); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	n.Emit(waitEvent{what: "the logs"})
	expect("STATUS=Not serving yet: waiting for the logs")
	n.noteServing()
	n.Emit(waitEvent{what: quorumWait})
	expect("STATUS=Serving\nREADY=1")
	n.Emit(event.NodeState{Stage: "stopping"})
	n.Emit(waitEvent{"the controller", "timed out"})
	expect("STATUS=Stopping: waiting for the controller: timed out\nSTOPPING=1")
}

func TestTheStatusIsOneShortLine(t *testing.T) {
	n := notifySystemd(&node.Host{Events: discard{}})
	n.Emit(waitEvent{"the controller", "a\nREADY=1\r\x00\xff" + strings.Repeat("€", 4096)})
	if got := n.message(); len(got) >= 4096 || strings.ContainsAny(got, "\n\r\x00") || !utf8.ValidString(got) {
		t.Fatalf("%q", got)
	}
}
