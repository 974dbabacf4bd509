package audit

import (
	"time"

	"seedlog/cmd/internal/testkit/audit/diagnose"
)

// Event is something that happens to an instance of the application, and that brokers cannot see.
type Event diagnose.Kind

// Note the first three events after the instance has ended, and before it starts again.
const (
	Killed  = Event(diagnose.Killed)
	Stopped = Event(diagnose.Stopped) // by SIGTERM
	Failed  = Event(diagnose.Failed)  // by itself
	Paused  = Event(diagnose.Paused)
	Resumed = Event(diagnose.Resumed)
)

// Note records an event. Requests do not say which instance sent them, so no client is blamed for the transactions
// that are open now. After an instance has ended, the same goes for unfinished retries.
func (a *Audit) Note(e Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.journal.add(journalEntry{Event: diagnose.Event{Kind: diagnose.Kind(e)}})
	if e == Paused || e == Resumed {
		a.hadPause = true
	} else {
		a.crashes++
	}
	for _, txn := range a.transactions {
		txn.opened = time.Time{}
		txn.ends++
	}
}

// NoteCrash is Note(Killed).
func (a *Audit) NoteCrash() { a.Note(Killed) }

// NoteState records that the application has a file or a database, in which a record may wait as in an outbox.
func (a *Audit) NoteState() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hasState = true
}

// NoteExit records that the application has ended for good, so that the report need not wait for it.
func (a *Audit) NoteExit() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.journal.add(journalEntry{Event: diagnose.Event{Kind: diagnose.Exited}})
	a.exited = true
}
