package manager

import (
	"cmp"
	"fmt"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
	"seedlog/node/internal/mirroring/source"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// promoter begins the planned (not forced) promotions of one source's mirrors. It cannot fence the source's
// clients, so it waits until they have stopped: the source's end offsets and group offsets must stay unchanged
// for promotion.quiet.ms.
type promoter struct {
	topics *topicFollower
	mu     task.Mutex
	quiet  map[meta.UUID]*plan.Quiet
}

func newPromoter(topics *topicFollower) *promoter {
	p := &promoter{topics: topics, quiet: map[meta.UUID]*plan.Quiet{}}
	p.mu.Init(topics.RT, "manager.promoter")
	return p
}

// attempt is one check of whether some mirrors are ready for promotion. Each step of the check removes from
// attempt.mirrors those that must wait.
type attempt struct {
	*topicFollower
	mirrors []*link.Link
	until   clock.Instant
	waiting map[string]string

	view         *plan.View
	starts, ends map[string][]int64
	reports      reports
}

// try moves the mirrors that would lose nothing to the state Promoting. It returns what each other one waits for.
func (p *promoter) try(t *task.T, links []*link.Link, until clock.Instant) map[string]string {
	a, began := &attempt{topicFollower: p.topics, mirrors: links, until: until, waiting: map[string]string{}}, t.Now()
	// The source is read again at the end, because the last copy of group offsets can take a while.
	for _, step := range []func(*task.T){a.identify, a.confirmLeaders, a.followSettings, a.readMirrors, a.compareEnds, a.copyOffsets, a.compareEnds, a.confirmLeaders} {
		if len(a.mirrors) > 0 {
			step(t)
		}
	}
	a.hold(func(l *link.Link) string { return p.checkQuiet(a, l, began, t.Now()) })
	var changes []link.Change
	for _, l := range a.mirrors {
		c := l.Change(link.Promote)
		c.LogStarts = a.starts[l.Name]
		changes = append(changes, c)
	}
	for i, err := range a.propose(t, changes, until) {
		if err != nil {
			a.waiting[changes[i].Topic] = err.Message
		}
	}
	p.forgetFinished(a.Image())
	return a.waiting
}

func (p *promoter) checkQuiet(a *attempt, l *link.Link, from, to clock.Instant) string {
	var digest uint64
	for _, r := range a.reports {
		digest += r.Digests[l.Name]
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quiet[l.ID] = cmp.Or(p.quiet[l.ID], new(plan.Quiet))
	if p.quiet[l.ID].Observe(a.ends[l.Name], digest, from, to) < a.source.PromotionQuiet {
		return fmt.Sprintf("the source's end offsets and group offsets must stay unchanged for %v", a.source.PromotionQuiet)
	}
	return ""
}

func (p *promoter) forgetFinished(image *meta.Image) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range p.quiet { //order: each is judged by itself
		if topic := image.TopicByID(id); topic == nil || link.StateOf(image, topic.Name) != mirror.Mirroring {
			delete(p.quiet, id)
		}
	}
}

// hold removes each mirror for which the function returns a reason to wait.
func (a *attempt) hold(reason func(*link.Link) string) {
	a.mirrors = filter(a.mirrors, func(l *link.Link) bool {
		a.waiting[l.Name] = reason(l)
		return a.waiting[l.Name] == ""
	})
}

func detail(f *plan.Failure) string {
	if f == nil {
		return ""
	}
	return string(f.Condition) + ": " + f.Detail
}

// sourceTopics returns the source's topics whose leaders the attempt checks: the mirrored topics and
// __consumer_offsets. The latter matters because ListGroups silently omits the groups of a partition without a
// leader.
func (a *attempt) sourceTopics() []string { return append(link.Names(a.mirrors), meta.OffsetsTopic) }

func (a *attempt) identify(t *task.T) {
	var f *plan.Failure
	a.view, f = a.source.Metadata(t, a.sourceTopics(), a.until)
	a.hold(func(l *link.Link) string {
		if f != nil {
			return detail(f)
		}
		return detail(a.view.Identifies(l))
	})
}

func (a *attempt) confirmLeaders(t *task.T) {
	survey := a.source.Survey(t, a.view, a.sourceTopics(), a.until)
	var coordinators *plan.Failure
	if a.source.Groups != "" && a.view.Exists(meta.OffsetsTopic) == nil {
		coordinators = survey.Confirms(a.view, meta.OffsetsTopic)
	}
	a.hold(func(l *link.Link) string { return detail(cmp.Or(survey.Confirms(a.view, l.Name), coordinators)) })
}

func (a *attempt) followSettings(t *task.T) {
	problems := a.follow(t, a.view, a.mirrors, a.until)
	a.hold(func(l *link.Link) string {
		if p, ok := problems[l.Name]; ok && !p.Notice {
			return "copying the settings: " + p.Detail
		}
		return ""
	})
}

func (a *attempt) readMirrors(t *task.T) { a.reports = a.gather(t, a.mirrors, false, a.until) }

// compareEnds holds back each mirror that, according to a.reports, has not reached the source's end offsets.
// It also asks the source for its high watermarks, because only that request is sure to be refused by a broker
// that is not the leader.
func (a *attempt) compareEnds(t *task.T) {
	routes := a.view.Routes(link.Names(a.mirrors)) // confirmLeaders has checked that every partition has a leader
	starts := a.source.Offsets(t, routes, source.LogStart, a.until)
	ends, marks := a.source.Offsets(t, routes, source.LogEnd, a.until), a.source.Offsets(t, routes, source.HighWatermark, a.until)
	failures := map[string]*plan.Failure{}
	a.starts, a.ends = map[string][]int64{}, map[string][]int64{}
	for i, r := range routes {
		a.starts[r.Topic] = append(a.starts[r.Topic], starts[i].Value)
		a.ends[r.Topic] = append(a.ends[r.Topic], max(ends[i].Value, marks[i].Value))
		failures[r.Topic] = cmp.Or(failures[r.Topic], marks[i].Failure, ends[i].Failure, starts[i].Failure)
	}
	a.hold(func(l *link.Link) string {
		return cmp.Or(detail(failures[l.Name]), plan.Behind(a.reports.partitions(l), a.ends[l.Name]))
	})
}

// copyOffsets has every broker sync its mirror logs and copy the offsets of the groups that it coordinates. It
// holds back all mirrors if the brokers disagree about the leaders of __consumer_offsets, because a group may
// then have been left out.
func (a *attempt) copyOffsets(t *task.T) {
	coordinators := link.Leadership(a.Image().Topic(meta.OffsetsTopic))
	a.reports = a.gather(t, a.mirrors, true, a.until)
	reason := a.reports.failure()
	if slices.ContainsFunc(a.reports, func(r Report) bool { return r.Coordinators != coordinators }) {
		reason = cmp.Or(reason, "a group coordinator of this cluster has moved")
	}
	a.hold(func(*link.Link) string { return reason })
	for _, r := range a.reports {
		a.hold(func(l *link.Link) string { return r.Waiting[l.Name] })
	}
}
