package conn

import (
	"strconv"

	"seedlog/node/event"
)

// Authenticated reports that a client has authenticated.
type Authenticated struct {
	Listener, Remote string
	Mechanism        string // a SASL mechanism, or "TLS"
	Principal        string
	Renewed          bool // the client re-authenticated on an existing connection
}

// Name implements event.Event.
func (Authenticated) Name() string { return "authenticated" }

// Level implements event.Leveled.
func (Authenticated) Level() event.Level { return event.Debug }

// Fields implements event.Event.
func (e Authenticated) Fields(f *event.Fields) {
	f.Str("listener", e.Listener)
	f.Str("remote", e.Remote)
	f.Str("mechanism", e.Mechanism)
	f.Str("principal", e.Principal)
	f.Str("renewed", strconv.FormatBool(e.Renewed))
}

// AuthenticationFailed reports that a client's credentials or TLS handshake were rejected.
type AuthenticationFailed struct {
	Listener, Remote string
	Mechanism        string // an enabled SASL mechanism, "TLS" or ""
	Err              error
	// Repeated is set if the audit trail has counted the failure instead of logging it.
	Repeated bool
}

// Name implements event.Event.
func (AuthenticationFailed) Name() string { return "authentication-failed" }

// Level implements event.Leveled.
func (e AuthenticationFailed) Level() event.Level {
	if e.Repeated {
		return event.Debug
	}
	return event.Warn
}

// Fields implements event.Event.
func (e AuthenticationFailed) Fields(f *event.Fields) {
	f.Str("listener", e.Listener)
	f.Str("remote", e.Remote)
	f.Str("mechanism", e.Mechanism)
	f.Err(e.Err)
}

// SessionExpired reports a client that sent a request without re-authenticating in time.
type SessionExpired struct {
	Listener, Remote, Principal string
}

// Name implements event.Event.
func (SessionExpired) Name() string { return "sasl-session-expired" }

// Fields implements event.Event.
func (e SessionExpired) Fields(f *event.Fields) {
	f.Str("listener", e.Listener)
	f.Str("remote", e.Remote)
	f.Str("principal", e.Principal)
}
