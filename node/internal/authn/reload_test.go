package authn

import (
	"slices"
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/event"
)

type eventNames []string

func (n *eventNames) Emit(e event.Event) { *n = append(*n, e.Name()) }

// Kafka's controller accepts such settings, and its brokers apply them when they start.
func TestDynamicMechanismsApplyOnlyAtStartup(t *testing.T) {
	static, _, err := config.Parse(map[string]string{"listeners": "SASL_PLAINTEXT://:1", "sasl.enabled.mechanisms": "SCRAM-SHA-256"})
	if err != nil {
		t.Fatal(err)
	}
	live.Main(live.New(live.Options{}), func(tt *task.T) {
		var events eventNames
		m, err := New(tt, Env{Events: &events}, static)
		if err != nil {
			t.Error(err)
			return
		}
		for _, mechanism := range []string{"SCRAM-SHA-512", "SCRAM-SHA-256"} {
			m.Reconfigure(tt, static.WithDynamic(map[string]string{"listener.name.sasl_plaintext.sasl.enabled.mechanisms": mechanism}, nil))
			if got := m.Listener("SASL_PLAINTEXT")().Mechanisms[0].Name; got != "SCRAM-SHA-512" {
				t.Errorf("after a change to %s the listener has %s", mechanism, got)
			}
			m.Started(tt)
		}
		if !slices.Equal(events, []string{"listener-warning"}) {
			t.Errorf("got the events %v, want one warning about the restart", events)
		}
	})
}
