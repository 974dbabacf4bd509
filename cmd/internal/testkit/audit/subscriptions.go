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

type missedTopic struct{ client, topic string }

// NoteMissingTopic records that a client of the program has asked for a missing topic without creating it. That may be the only
// sign of a subscription: librdkafka leaves such a topic out of JoinGroup, and looks for it again only after minutes.
func (a *Audit) NoteMissingTopic(client, topic string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	entry(a, a.missedTopics, missedTopic{client, topic}, len(client)+len(topic))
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

// Unfinished describes the subscribed topics with unread records, and the program's own with uncommitted ones. It adds those
// that a consumer has missed and never read, apart from the outputs. The caller must not pause or kill a node during the call.
func (a *Audit) Unfinished(outputs ...string) (gaps []Gap) {
	a.mu.Lock()
	r := a.newReport()
	uses := a.partitionUses()
	awaited := a.awaitedTopics()
	subscribed := map[string]bool{} // false for a topic that was only missed
	for m := range a.missedTopics {
		if c := a.clients[m.client]; c != nil && c.consumes && !slices.Contains(outputs, m.topic) {
			subscribed[m.topic] = false
		}
	}
	for s := range a.subscriptions {
		subscribed[s.topic] = true
	}
	a.mu.Unlock()

	live.Main(live.New(live.Options{}), func(t *task.T) {
		for _, name := range slices.Sorted(maps.Keys(subscribed)) {
			topic := r.image.Topic(name)
			if topic == nil {
				continue
			}

			e := r.topicEvidence(t, name, uses, false)
			unfinishedStage := r.own[topic.ID] && awaited[topic.ID] != nil && e.committed < e.records
			switch {
			case subscribed[name] && (e.fetched < e.records || unfinishedStage):
				gaps = append(gaps, Gap{Topic: name, Text: e.describeUnfinished()})
			case e.records > 0 && e.fetched == 0:
				text := fmt.Sprintf("the outputs of unread records: the program asked for topic %q before it existed, "+
					"and has fetched none of its %s; create the topic first with --apply", name, countRecords(e.records))
				gaps = append(gaps, Gap{Topic: name, Text: text})
			}
		}
	})
	return gaps
}

func (e topicEvidence) describeUnfinished() string {
	text := fmt.Sprintf("the outputs of unfinished records: the program subscribes to topic %q, and has fetched %d and committed %d of its %s; "+
		"if it only needs more time, raise --wait", e.name, e.fetched, e.committed, countRecords(e.records))
	if e.fetched == 0 {
		text += ", and if it has not noticed the new topic, create that first with --apply"
	}
	return text
}
