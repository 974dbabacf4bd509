package audit

// A subscription says that the program means to process a topic, even if it writes that topic itself and has never committed
// there. A retry topic is such a topic until its first delay has passed.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

type subscription struct{ group, topic string }

// NoteSubscription records that a consumer of the program subscribes to a topic, which need not exist yet.
func (a *Audit) NoteSubscription(group, topic string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if active := entry(a, a.subscriptions, subscription{group, topic}, len(group)+len(topic)); active != nil {
		*active = true
	}
}

// NoteLeave records that a consumer of the program has left its group, as one does that only loads a table at the start.
func (a *Audit) NoteLeave(group string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for s, active := range a.subscriptions {
		if s.group == group {
			*active = false
		}
	}
}

// awaitedTopics returns the subscribed topics whose records are work for the program. A compacted topic is a table instead.
func (a *Audit) awaitedTopics() map[meta.UUID]*meta.Topic {
	awaited := map[meta.UUID]*meta.Topic{}
	image := a.cluster.Image()
	for s, active := range a.subscriptions {
		if topic := image.Topic(s.topic); topic != nil && *active && !isCompacted(image, topic) {
			awaited[topic.ID] = topic
		}
	}
	return awaited
}

func isCompacted(image *meta.Image, topic *meta.Topic) bool {
	policy, _ := image.Config(meta.TopicResource, topic.Name).Get("cleanup.policy")
	return strings.Contains(policy, "compact")
}

// Unfinished describes the records that the program has left in a topic to which it subscribes.
type Unfinished struct {
	topicEvidence
	// Pending is set if the program has passed records to itself, and has never read them. Their outputs cannot exist yet.
	Pending bool
}

func (u Unfinished) String() string {
	return fmt.Sprintf("the program subscribes to topic %q, and has fetched %d and committed %d of its %s",
		u.name, u.fetched, u.committed, countRecords(u.records))
}

// Unfinished returns the subscribed topics with unread records, and the program's own with uncommitted ones. The caller
// must not pause or kill a node during the call.
func (a *Audit) Unfinished() (all []Unfinished) {
	a.mu.Lock()
	r := a.newReport()
	uses := a.partitionUses()
	awaited := a.awaitedTopics()
	subscribed := map[string]*meta.Topic{}
	for s := range a.subscriptions {
		if topic := r.image.Topic(s.topic); topic != nil {
			subscribed[s.topic] = topic
		}
	}
	a.mu.Unlock()

	live.Main(live.New(live.Options{}), func(t *task.T) {
		for _, name := range slices.Sorted(maps.Keys(subscribed)) {
			id := subscribed[name].ID
			e := r.topicEvidence(t, name, uses, false)
			unread := e.fetched < e.records
			unfinishedStage := r.own[id] && awaited[id] != nil && e.committed < e.records
			if unread || unfinishedStage {
				all = append(all, Unfinished{e, unread && unfinishedStage})
			}
		}
	})
	return all
}
