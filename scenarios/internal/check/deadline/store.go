package deadline

import (
	"fmt"

	"seedlog/node/event"
	"seedlog/node/replica"
	"seedlog/scenarios/internal/harness"
)

// watchStore maintains w.awaitStore, the newly elected leaders that must read their manifest from the object
// store before they serve.
func (w *watcher) watchStore() {
	w.awaitStore = map[file]int{}
	w.r.Observe(func(s *harness.Server, e event.Event) {
		key := func(topic string, index int32) file { return file{s, fmt.Sprintf("%s-%d", topic, index)} }
		switch e := e.(type) {
		case replica.FollowerBegan:
			delete(w.awaitStore, key(e.Topic, e.Partition))
			if e.Leader == s.ID && w.r.IsTiered(e.Topic) {
				w.awaitStore[key(e.Topic, e.Partition)] = s.Boots
			}
		case event.LeaderBegan:
			delete(w.awaitStore, key(e.Topic, e.Partition))
		}
	})
}

// heldUpByStore reports whether any newly elected leader is still waiting for the object store.
func (w *watcher) heldUpByStore() bool {
	for f, boots := range w.awaitStore { //order: any of them
		if f.server.Boots == boots {
			return true
		}
	}
	return false
}
