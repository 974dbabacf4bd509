package quorum

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// Listener receives every committed metadata change, in order.
type Listener interface {
	// MetadataChanged is called in the publisher's task and may block it. The quorum keeps running meanwhile, and
	// later deltas queue up. The first delta holds all metadata: its From is the empty image.
	MetadataChanged(t *task.T, d *meta.Delta)
}

// Publishing is reported to the simulator (task.Report) before the listeners get an image, and again
// when all of them have it.
type Publishing struct {
	Image *meta.Image
	Done  bool
}

// publisher holds the newest committed image, and passes each change to the listeners. It has its own task, so
// that a slow listener does not block the Raft loop. A delta stays in the queue until every listener has seen
// it.
type publisher struct {
	listeners    []Listener // fixed once run starts
	historyFiles *historyFiles

	image     task.Published[meta.Image]
	kraft     task.Int64  // the level of kraft.version at the image's offset
	published task.Int64  // the last offset that every listener has seen
	queued    task.Signal // raised when deltas grows
	delivered task.Signal // raised when published advances

	mu     *task.Mutex // shared with inbox, termState and view; guards deltas
	deltas []*meta.Delta
}

func newPublisher(rt task.Runtime, shared *task.Mutex, files *historyFiles) *publisher {
	p := &publisher{historyFiles: files, mu: shared}
	p.image.Init(rt, meta.Empty())
	p.published.Store(-1)
	p.queued.Init(rt, signalClass)
	p.delivered.Init(rt, signalClass)
	return p
}

func (p *publisher) subscribe(l Listener) { p.listeners = append(p.listeners, l) }

func (p *publisher) setImage(image *meta.Image, kraftVersion int16) {
	p.image.Store(image)
	p.kraft.Store(int64(kraftVersion))
}

func (p *publisher) kraftVersion() int16 { return int16(p.kraft.Load()) }

// hasImage reports whether an image has been published.
func (p *publisher) hasImage() bool { return p.image.Load().Offset >= 0 }

func (p *publisher) enqueueLocked(d *meta.Delta) { p.deltas = append(p.deltas, d) }

// queuedDeletions returns the deleted topics in the deltas that some listener has not seen.
func (p *publisher) queuedDeletions() (topics []meta.UUID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.deltas {
		topics = append(topics, d.Deleted...)
	}
	return topics
}

// run passes the deltas to the listeners, in order, until t's group stops.
func (p *publisher) run(t *task.T) {
	for !t.Stopping() {
		seen := p.queued.Generation()
		p.mu.Lock()
		var d *meta.Delta
		if len(p.deltas) > 0 {
			d = p.deltas[0]
		}
		p.mu.Unlock()
		if d == nil {
			p.queued.Wait(t, seen, clock.Never)
			continue
		}
		if task.Buggify(t.Runtime(), "slow-metadata-listener") {
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		}

		// Wait for the attempt to write the history before a listener creates a new topic's folders. A start with an
		// older metadata log could otherwise not tell that the log is outdated, and would set those folders aside
		// as strays.
		p.historyFiles.awaitTopics(t, d)
		p.report(t, d, false)
		for _, l := range p.listeners {
			if t.Stopping() {
				return
			}
			l.MetadataChanged(t, d)
		}
		p.report(t, d, true)
		p.published.Store(d.To.Offset)
		p.mu.Lock()
		p.deltas[0], p.deltas = nil, p.deltas[1:]
		p.mu.Unlock()
		p.delivered.Raise()
	}
}

func (p *publisher) report(t *task.T, d *meta.Delta, done bool) {
	if task.Checked(t.Runtime()) {
		task.Report(t.Runtime(), Publishing{d.To, done})
	}
}

// waitPublished implements Host.WaitPublished.
func (p *publisher) waitPublished(t *task.T, offset int64, until clock.Instant) task.Reason {
	for {
		seen := p.delivered.Generation()
		if p.published.Load() >= offset {
			return task.Woken
		}
		if r := p.delivered.Wait(t, seen, until); r != task.Woken {
			return r
		}
	}
}
