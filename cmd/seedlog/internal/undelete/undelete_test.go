package undelete

import "testing"

func TestAPlanIsStaleOnceAnotherTopicHasTheName(t *testing.T) {
	p := &plan{TopicIDs: map[string]string{"t": "ours"}}
	for id, want := range map[string]bool{"ours": true, "a client's": false} {
		j := &job{wanted: selectors{"t": "t"}, stages: map[string]stage{"t": {kind: foreign, id: id}}}
		if got := j.hasTopicsOf(p); got != want {
			t.Errorf("the topic is %s: got %v", id, got)
		}
	}
}

func TestOnlyAnOpenClusterMayCopyInPlaintext(t *testing.T) {
	for _, c := range []struct {
		listeners, protocols, authorizer string
		open                             bool
	}{
		{"PLAINTEXT://:9092,CONTROLLER://:9093", "", "", true},
		{"PLAINTEXT://:9092", "", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", false},
		{"PLAINTEXT://:9092,SSL://:9093", "", "", false},
		{"in://:9092", "IN:sasl_plaintext", "", false},
	} {
		settings := map[string]string{"listeners": c.listeners, "listener.security.protocol.map": c.protocols, "authorizer.class.name": c.authorizer}
		if isOpen(settings) != c.open {
			t.Errorf("%v: want %v", settings, c.open)
		}
	}
}
