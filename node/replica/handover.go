package replica

import (
	"time"

	"seedlog/clock/task"
	"seedlog/node/event"
)

// handOverInterval is the minimum time between two requests by this broker to give up a partition's
// leadership. It keeps the leadership from passing rapidly among replicas that all have the same problem.
const handOverInterval = task.Timeout(time.Minute)

// handOver asks the controller to let another in-sync replica lead, if this broker leads.
func (p *Partition) handOver(t *task.T, cause error) {
	now := t.Now()
	p.mu.Lock()
	ask := p.leader != nil && len(p.reg.ISR) > 1 && now >= p.handOverAfter
	if ask {
		p.handingOver = p.leader
		p.handOverAfter = t.Deadline(handOverInterval)
	}
	p.mu.Unlock()
	if ask {
		p.env.emit(HandOverRequested{Topic: p.topic, Partition: p.key.Partition, Cause: cause})
		p.isr.enqueue(p)
	}
}

// HandOverRequested reports that a leader asks to be replaced.
type HandOverRequested struct {
	Topic     string
	Partition int32
	Cause     error
}

func (HandOverRequested) Name() string       { return "hand-over-requested" }
func (HandOverRequested) Level() event.Level { return event.Warn }
func (e HandOverRequested) Fields(f *event.Fields) {
	f.Str("topic", e.Topic)
	f.Int("partition", int64(e.Partition))
	f.Err(e.Cause)
}
