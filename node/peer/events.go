package peer

import (
	"errors"

	"seedlog/node/event"
)

func (c *Client) emit(e event.Event) {
	if c.env.Events != nil {
		c.env.Events.Emit(e)
	}
}

// Connected reports a new connection to another node.
type Connected struct{ Client, Addr string }

// Name implements event.Event.
func (Connected) Name() string { return "peer-connected" }

// Level implements event.Leveled.
func (Connected) Level() event.Level { return event.Debug }

// Fields implements event.Event.
func (e Connected) Fields(f *event.Fields) {
	f.Str("client", e.Client)
	f.Str("addr", e.Addr)
}

// Lost reports that a request to another node failed. If a connection to that node was open, it has been
// closed.
type Lost struct {
	Client, Addr string
	Err          error
	// Repeated is set if the previous attempt had already failed in the TLS handshake, authentication or version
	// negotiation.
	Repeated bool
}

// Name implements event.Event.
func (Lost) Name() string { return "peer-lost" }

// Level is Warn for a protocol violation, and for the first of consecutive failures of DNS, the TLS
// handshake, authentication or version negotiation. Otherwise it is Debug.
func (e Lost) Level() event.Level {
	if errors.Is(e.Err, ErrProtocol) || (isRejection(e.Err) && !e.Repeated) {
		return event.Warn
	}
	return event.Debug
}

// Fields implements event.Event.
func (e Lost) Fields(f *event.Fields) {
	f.Str("client", e.Client)
	f.Str("addr", e.Addr)
	f.Err(e.Err)
}
