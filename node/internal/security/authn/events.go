package authn

import "seedlog/node/event"

// certificatesReloaded reports that a listener has reloaded its key store and trust store, which new
// connections will use.
type certificatesReloaded struct {
	Listener string
}

// Name implements event.Event.
func (certificatesReloaded) Name() string { return "certificates-reloaded" }

// Fields implements event.Event.
func (e certificatesReloaded) Fields(f *event.Fields) {
	f.Str("listener", e.Listener)
}

// reloadFailed reports that reloading a listener's security settings failed, so the listener keeps the
// previous ones.
type reloadFailed struct {
	Listener string
	Err      error
}

// Name implements event.Event.
func (reloadFailed) Name() string { return "security-reload-failed" }

// Level implements event.Leveled.
func (reloadFailed) Level() event.Level { return event.Error }

// Fields implements event.Event.
func (e reloadFailed) Fields(f *event.Fields) {
	f.Str("listener", e.Listener)
	f.Err(e.Err)
}

// warning reports that part of a listener's settings, key store or trust store is ignored or not applied as
// configured.
type warning struct {
	Problem string
}

// Name implements event.Event.
func (warning) Name() string { return "listener-warning" }

// Level implements event.Leveled.
func (warning) Level() event.Level { return event.Warn }

// Fields implements event.Event.
func (e warning) Fields(f *event.Fields) { f.Str("problem", e.Problem) }
