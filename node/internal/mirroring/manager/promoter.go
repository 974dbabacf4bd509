package manager

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/internal/mirroring/plan"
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

func (p *promoter) newAttempt(links []*link.Link, dryRun bool, until clock.Instant) *attempt {
	a := &attempt{topicFollower: p.topics, mirrors: links, dryRun: dryRun, until: until, results: map[string]*mirror.Topic{}, digests: map[string]uint64{}}
	for _, l := range links {
		a.results[l.Name] = new(mirror.Topic)
	}
	return a
}

// check returns what a promotion would find.
func (p *promoter) check(t *task.T, links []*link.Link, until clock.Instant) map[string]*mirror.Topic {
	a := p.newAttempt(links, true, until)
	copyOffsets := func(t *task.T) { a.copyOffsets(t, a.mirrors, true) }
	a.run(t, a.identify, a.confirmLeaders, a.followSettings, a.readMirrors, a.compareEnds, copyOffsets, a.nameLaggards)
	return a.results
}

// try moves the mirrors that would lose nothing to the state Promoting. It returns what each other one waits for.
func (p *promoter) try(t *task.T, links []*link.Link, req *mirror.Request, until clock.Instant) map[string]*mirror.Topic {
	if len(links) == 0 {
		return nil
	}
	p.awaitQuiet(t, links, until)
	a := p.newAttempt(links, false, until)
	began := t.Now()
	// Offsets are stored only for the mirrors that are about to be promoted. Those of running applications must wait for
	// their output; see plan.Outputs.
	var quiet []*link.Link
	copyOffsets := func(t *task.T) {
		quiet = filter(a.mirrors, func(l *link.Link) bool { return p.isQuiet(l, a.bounds[l.Name], began) })
		a.copyOffsets(t, filter(a.mirrors, func(l *link.Link) bool { return !slices.Contains(quiet, l) }), true)
		a.copyOffsets(t, quiet, false)
		if req.RefuseSkips {
			a.refuseSkips()
		}
	}
	// The source is read again at the end, because the last copy of group offsets can take a while.
	a.run(t, a.identify, a.confirmLeaders, a.followSettings, a.readMirrors, a.compareEnds, copyOffsets, a.nameLaggards, a.compareEnds, a.confirmLeaders)
	a.wait(func(l *link.Link) string {
		if p.observe(a, l, began, t.Now()) < a.source.PromotionQuiet || !slices.Contains(quiet, l) {
			return fmt.Sprintf("the source's end offsets and group offsets must stay unchanged for %v", a.source.PromotionQuiet)
		}
		return ""
	})
	var changes []link.Change
	for _, l := range a.mirrors {
		c := l.Change(link.Promote)
		c.PauseMs = req.CleanupPauseMs
		c.LeaderEpoch = req.MinLeaderEpoch
		for _, b := range a.bounds[l.Name] {
			c.LogStarts = append(c.LogStarts, b.Start)
		}
		changes = append(changes, c)
	}
	for i, err := range a.propose(t, changes, until) {
		if err != nil {
			a.results[changes[i].Topic].Waiting = err.Message
		}
	}
	p.forgetFinished(a.Image())
	return a.results
}

// awaitQuiet waits until the first of the mirrors may have been quiet for long enough. An earlier attempt would only
// load the source, and delay the one that succeeds.
func (p *promoter) awaitQuiet(t *task.T, links []*link.Link, until clock.Instant) {
	first := t.Now().Add(until.Sub(t.Now()) / 4)
	p.mu.Lock()
	for _, l := range links {
		if q := p.quiet[l.ID]; q != nil {
			first = min(first, q.Since().Add(p.topics.source.PromotionQuiet))
		} else {
			first = t.Now()
		}
	}
	p.mu.Unlock()
	t.Sleep(first)
}

func (p *promoter) isQuiet(l *link.Link, bounds []plan.Bounds, at clock.Instant) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.quiet[l.ID]
	return q != nil && q.SameEnds(bounds) && at.Sub(q.Since()) >= p.topics.source.PromotionQuiet
}

func (p *promoter) observe(a *attempt, l *link.Link, from, to clock.Instant) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quiet[l.ID] = cmp.Or(p.quiet[l.ID], new(plan.Quiet))
	return p.quiet[l.ID].Observe(a.bounds[l.Name], a.digests[l.Name], from, to)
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
