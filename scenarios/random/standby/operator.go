package standby

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/node/mirror"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/harness"
)

// slowestCopyMs is longer than a first copy takes without faults, even under the lowest throttle.
const slowestCopyMs = 20_000

// operator manages the mirrors. It helps none that stops after a routine event, so such a stop fails the run.
type operator struct {
	s *Scenario
	// mirrored names all topics to mirror, and creations has the request that creates each mirror.
	mirrored  []string
	creations map[string]mirror.Request
	// forced has the topics whose forced promotion has been requested.
	forced []string
	// lastAttempt describes the last response to a request for promotion.
	lastAttempt string
	// notes holds the notices of all promotions.
	notes []string
}

func newOperator(s *Scenario) *operator {
	o := &operator{s: s, mirrored: append(slices.Clone(s.topics), sideTopic), creations: map[string]mirror.Request{}}
	for _, name := range o.mirrored {
		req := mirror.Request{Action: mirror.Create, Topics: []string{name}}
		if s.rng.IntN(2) == 0 {
			req = mirror.Request{Action: mirror.AddPattern, Pattern: name[:2] + ".*", Exclude: excludedTopic}
		}
		req.Source = sourceName
		req.ReplicationFactor = 3
		req.Configs = map[string]string{"internal.segment.bytes": draw(s.rng, 512, 4096)}
		if !s.checker.Source(name, 0).Compacted {
			for _, kv := range s.standby.TieredSettings() {
				req.Configs[kv[0]] = kv[1]
			}
		}
		o.creations[name] = req
	}
	return o
}

// state returns a mirror's state in the newest metadata, or "" if the mirror does not exist.
func (s *Scenario) state(topic string) mirror.State {
	return mirror.State(setting(s.standby.BlackBox.Image, topic, "mirror.state"))
}

func (o *operator) run(c *session) {
	c.sleep(100*time.Millisecond, 4*time.Second) // give the source time to compact or delete records before the mirrors exist
	switchAt := c.t.Now().Add(harness.LogUniform(c.Rand, time.Second, 8*time.Second))
	for step := 1; !c.Enough() && (!o.s.Promotes() || c.t.Now() < switchAt); step++ {
		o.maintain(c)
		c.sleep(200*time.Millisecond, time.Second)
		if c.site.Gate(harness.FaultPart, fmt.Sprint("operator#", step)).Pass() {
			o.interfere(c)
		}
	}
	if o.s.Promotes() {
		o.switchOver(c)
	}
	o.maintainUntil(c, c.Enough)
}

// interfere sometimes pauses or throttles the mirrors, or removes a pattern. The method maintain later resumes
// the mirrors and restores the pattern.
func (o *operator) interfere(c *session) {
	switch name := c.Pick(o.mirrored...); c.Operation("pause", "pause", "throttle", "remove-pattern", "resume", "check", "rest", "rest", "rest", "rest") {
	case "pause":
		c.manage(c.anyServer(), mirror.Request{Action: mirror.Pause, Topics: []string{name}})
		c.sleep(20*time.Millisecond, 3*time.Second)
	case "throttle":
		c.set(kmsg.ConfigResourceTypeBroker, "", "mirror.throttled.rate", draw(c.Rand, 2000, 50_000))
	case "remove-pattern":
		if pattern := o.creations[name].Pattern; pattern != "" {
			c.manage(c.anyServer(), mirror.Request{Action: mirror.RemovePattern, Source: sourceName, Pattern: pattern})
		}
	case "resume": // if the mirror of sideTopic has failed, resuming it must not let it copy on; it must fail again
		c.manage(c.anyServer(), mirror.Request{Action: mirror.Resume, Topics: []string{sideTopic}})
	case "check":
		c.manage(c.anyServer(), mirror.Request{Action: mirror.Check, Topics: o.mirrored})
	}
}

func (o *operator) maintainUntil(c *session, done func() bool) {
	for !done() && c.sleep(200*time.Millisecond, 600*time.Millisecond) {
		o.maintain(c)
	}
}

// maintain creates the missing mirrors and resumes the paused ones. It checks and returns their status before these steps.
func (o *operator) maintain(c *session) mirror.Response {
	broker := c.anyServer()
	image := c.site.BlackBox.Image
	current := o.s.observer.knowsTopics(image)
	status, ok := c.manage(broker, mirror.Request{Action: mirror.Status})
	if !ok {
		return status
	}
	for _, name := range o.mirrored {
		req := o.creations[name]
		added := slices.ContainsFunc(status.Patterns, func(p mirror.Pattern) bool { return p.Pattern == req.Pattern })
		if (req.Pattern != "" && !added) || (req.Pattern == "" && c.topic(name) == nil) {
			c.manage(broker, req)
		}
	}
	for _, topic := range status.Topics {
		if topic.State == mirror.Paused {
			c.manage(broker, mirror.Request{Action: mirror.Resume, Topics: []string{topic.Name}})
		}
		for _, p := range topic.Partitions {
			c.site.World.Probe("mirror-condition-" + string(p.Condition))
			// A broker with old metadata may have described an earlier mirror of the same name.
			if local := image.Topic(topic.Name); current && local != nil && c.topic(topic.Name).ID == local.ID && o.s.state(topic.Name) == mirror.Mirroring {
				o.check(c, local, p)
			}
		}
	}
	// No copy can complete if it takes longer than the source keeps tombstones. The status asks for this remedy then.
	for _, p := range status.Problems {
		ms, _ := strconv.Atoi(setting(o.s.source.BlackBox.Image, p.Topic, "delete.retention.ms"))
		tooShort := 0 < ms && ms < slowestCopyMs
		if p.Work == "records" && !p.Notice && tooShort {
			c.at(o.s.source).set(kmsg.ConfigResourceTypeTopic, p.Topic, "delete.retention.ms", draw(c.Rand, slowestCopyMs, 60_000))
		}
	}
	if c.topic(excludedTopic) != nil {
		c.site.Failf(checker.MirrorsCatchUp, excludedTopic, "is mirrored, although the pattern excludes it")
	}
	return status
}

func (o *operator) check(c *session, topic *meta.Topic, p mirror.Partition) {
	intact := topic.Name != sideTopic || o.s.fate == intact

	// Faults can stop the standby for longer than the few seconds for which the source keeps its clicks.
	expiredUncopied := topic.Name == clicksTopic && o.s.checker.Source(clicksTopic, 0).DeletedBelow > p.LogEnd
	switch {
	case p.Condition == mirror.Overtaken && !expiredUncopied, p.Condition == mirror.Unreadable, p.Condition == mirror.Denied,
		p.Condition == mirror.Outdated && !o.s.checker.Source(topic.Name, p.Index).Compacted:
		c.site.Failf(checker.MirrorsCatchUp, partitionOf(topic, p.Index).String(), "is %s without cause: %s", p.Condition, p.Detail)
	case p.CaughtUpMs > 0 && intact && topic.Name != clicksTopic: // the checker gets only the source's clicks
		o.s.checker.Copy(topic.Name, topic.ID, p.Index).CheckAge(o.s.observer.notBefore(p.CaughtUpMs))
	}
}

// switchOver promotes the applications' topics and moves the applications.
func (o *operator) switchOver(c *session) {
	s := o.s
	if s.promotion == forced {
		o.maintainUntil(c, func() bool {
			return !slices.ContainsFunc(s.topics, func(name string) bool { return c.topic(name) == nil })
		})
		o.force(c, s.topics...)
	}
	s.leaving = true
	o.maintainUntil(c, s.apps.Leave)
	if s.promotion == planned {
		o.promote(c, mirror.Request{Action: mirror.Promote, Topics: s.topics, RefuseSkips: true}, func() { o.maintain(c) })
	}
	// Wait until no broker still describes a deleted mirror. The applications would learn its leader epochs, and
	// unlike real clients, the simulated ones do not forget those when the topic's ID changes.
	o.maintainUntil(c, func() bool { return s.observer.knowsTopics(c.site.BlackBox.Image) })
	if c.t.Stopping() {
		return
	}
	if !c.site.Stopping {
		c.site.World.Probe("mirror-" + string(s.promotion) + "-switch-under-faults")
	}
	s.movedAt = c.site.World.Now()
	s.apps.MoveTo(s.standby)
}

// force promotes mirrors by force. Half of the time, the source is unreachable until the promotion is complete.
func (o *operator) force(c *session, topics ...string) {
	net := c.site.World.Net
	disconnect := func() {}
	if c.Rand.IntN(2) == 0 {
		disconnect = func() { o.s.eachLink(net.Partition) }
	}
	disconnect()
	o.forced = append(o.forced, topics...)
	o.promote(c, mirror.Request{Action: mirror.Promote, Topics: topics, Force: true, OffsetGap: reuse.DrawSize(c.Rand)}, disconnect)
	o.s.eachLink(net.Heal)
}

// promote repeats req until its topics are promoted, and then checks the transactions that the promotion
// aborted. It calls the given function between attempts.
func (o *operator) promote(c *session, req mirror.Request, meanwhile func()) {
	for broker := c.anyServer(); c.sleep(50*time.Millisecond, 300*time.Millisecond); meanwhile() {
		resp, ok := c.manage(broker, req)
		o.lastAttempt = describe(req, resp, nil)
		for _, topic := range resp.Topics {
			o.notes = append(o.notes, topic.Notes...)
			for _, text := range topic.Skips {
				// Only readerGroup runs on both clusters.
				if !strings.Contains(text, strconv.Quote(readerGroup)) && !o.s.shareMoves.explainSkip(topic.Name, text) {
					c.site.Failf(checker.CopiedOffsetsSafe, topic.Name, "the promotion doubts a group that cannot be ahead on the standby: %s", text)
				} else {
					c.excuseOffset(checker.StandbyGroupAhead)
				}
				req.RefuseSkips = false // as --keep-offsets does
			}
		}
		if !ok {
			broker = c.anyServer()
		} else if len(resp.Topics) == len(req.Topics) && !slices.ContainsFunc(resp.Topics, func(t mirror.Topic) bool { return !t.Done() }) {
			for _, topic := range resp.Topics {
				o.checkAborts(c.topic(topic.Name), topic.Aborted)
			}
			return
		}
	}
}

func (o *operator) checkAborts(topic *meta.Topic, aborted []mirror.Transaction) {
	producers := map[int32][]int64{}
	for _, txn := range aborted {
		producers[txn.Partition] = append(producers[txn.Partition], txn.ProducerID)
	}
	for i := range int32(len(topic.Partitions)) {
		o.s.checker.Copy(topic.Name, topic.ID, i).CheckAborts(producers[i])
	}
}
