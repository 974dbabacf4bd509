package audit

import (
	"time"

	"seedlog/node/replica"
)

// StepKind is a kind of Step.
type StepKind int

// The steps by which an application works through its input.
const (
	// Fetched means that a consumer gets records.
	Fetched StepKind = iota
	// Produced means that a broker has stored a producer's records, or has received them with acks=0.
	Produced
	// Committed means that a group's offset has advanced, or that a share group has acknowledged records.
	Committed
)

// Step is a request of a client that has taken effect.
type Step struct {
	Kind      StepKind
	Topic     string
	ClientID  string
	Partition int32
	// Offset is the committed offset, or the offset after the records. It is -1 with acks=0.
	Offset        int64
	Transactional bool
}

// OnStep sets the function that is called for each step; nil removes it. The call comes before the client gets
// the response, and with the Audit locked.
func (a *Audit) OnStep(fn func(Step)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.onStep = fn
}

func (a *Audit) step(key replica.Key, s Step) {
	a.lastStep = time.Now()
	if a.onStep == nil {
		return
	}
	if topic := a.cluster.Image().TopicByID(key.Topic); topic != nil {
		s.Topic, s.Partition = topic.Name, key.Partition
		a.onStep(s)
	}
}
