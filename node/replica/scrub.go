package replica

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
)

const (
	// scrubChunk is how much of a log is verified in one turn. Logs take turns, so that a large one
	// does not delay the small ones.
	scrubChunk = 1 << 20
	// scrubMinCharge is what a turn costs at least, for its seek.
	scrubMinCharge = 32 << 10
	// scrubPollMax is how soon the scrubber notices new partitions and settings.
	scrubPollMax = 5 * time.Second
)

// scrubState is the scrubber's place in one log. Only its task uses it.
type scrubState struct {
	next, end int64 // the offsets that are left of this pass
	bytes     int64
	finished  clock.Instant // the last pass, or 0
}

// scrub verifies all logs again and again.
func (m *Manager) scrub(t *task.T) {
	var buf []byte
	for t.Sleep(t.Now().Add(min(millis(m.config().ScrubIntervalMs), scrubPollMax))) {
		for busy := true; busy && !t.Stopping(); {
			busy = false
			for _, p := range m.Partitions() {
				busy = p.scrubTurn(t, &buf) || busy
			}
		}
	}
}

// scrubTurn verifies the next chunk of the log if a pass is due, and waits as the rate demands.
func (p *Partition) scrubTurn(t *task.T, buf *[]byte) (worked bool) {
	s, cfg := &p.scrubbed, p.m.config()
	resting := s.finished != 0 && t.Now().Sub(s.finished) < millis(cfg.ScrubIntervalMs)
	if resting || cfg.ScrubBytesPerSecond == 0 || t.Stopping() {
		return false
	}
	o := p.log.Offsets()
	if s.end == 0 {
		s.next, s.end = o.LogStart, o.LogEnd
	}
	if s.next >= min(s.end, o.LogEnd) {
		if s.bytes > 0 {
			p.m.emit(LogScrubbed{Topic: p.topic, Partition: p.key.Partition, Bytes: s.bytes})
		}
		*s = scrubState{finished: t.Now()}
		return false
	}
	next, bytes := p.log.Scrub(t, s.next, scrubChunk, buf)
	s.next, s.bytes = next, s.bytes+bytes
	for began := t.Now(); ; { // the rate may change meanwhile
		rate := p.m.config().ScrubBytesPerSecond
		until := began.Add(time.Duration(max(bytes, scrubMinCharge) * int64(time.Second) / max(rate, 1)))
		if t.Now() >= until || !t.Sleep(min(until, t.Now().Add(scrubPollMax))) {
			return true
		}
	}
}

// LogScrubbed says that the scrubber has finished a pass over a log.
type LogScrubbed struct {
	Topic     string
	Partition int32
	Bytes     int64
}

func (LogScrubbed) Name() string       { return "log-scrubbed" }
func (LogScrubbed) Level() event.Level { return event.Debug }
func (e LogScrubbed) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Int("bytes", e.Bytes)
}
