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
