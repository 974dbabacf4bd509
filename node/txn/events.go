package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/event"
)

// StateChanged reports that the record of a new state was appended. It may not be committed yet.
type StateChanged struct {
	ID       string
	Producer Producer
	State    kmsg.TransactionState
}

// Name implements event.Event.
func (StateChanged) Name() string { return "txn-state-changed" }

// Level implements event.Leveled.
func (StateChanged) Level() event.Level { return event.Debug }

// Fields implements event.Event.
func (e StateChanged) Fields(f *event.Fields) {
	producerFields(f, e.ID, e.Producer)
	f.Str("state", e.State.String())
}

// TimedOut reports that the coordinator aborts a transaction that stayed open too long.
type TimedOut struct {
	ID        string
	Producer  Producer
	TimeoutMs int32
}

// Name implements event.Event.
func (TimedOut) Name() string { return "txn-timed-out" }

// Fields implements event.Event.
func (e TimedOut) Fields(f *event.Fields) {
	producerFields(f, e.ID, e.Producer)
	f.Int("timeout_ms", int64(e.TimeoutMs))
}

// IDExpired reports that an unused transactional id was deleted.
type IDExpired struct{ ID string }

// Name implements event.Event.
func (IDExpired) Name() string { return "txn-id-expired" }

// Fields implements event.Event.
func (e IDExpired) Fields(f *event.Fields) { f.Str("transactional_id", e.ID) }

func producerFields(f *event.Fields, id string, p Producer) {
	f.Str("transactional_id", id)
	f.Int("producer_id", p.ID)
	f.Int("producer_epoch", int64(p.Epoch))
}
