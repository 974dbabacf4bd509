package acl

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/event"
)

// Denied reports that a client requested an operation for which it is not authorized.
type Denied struct {
	Principal, Host string
	Token           bool // see Subject.Token
	API             int16
	Operation       Operation
	Resource        Resource
	// Suppressed counts the denials before this one that were not logged.
	Suppressed int64
	// Repeated is set if the audit trail has counted the denial instead of logging it.
	Repeated bool
}

// Name implements event.Event.
func (Denied) Name() string { return "authorization-denied" }

// Level implements event.Leveled.
func (e Denied) Level() event.Level {
	if e.Repeated {
		return event.Debug
	}
	return event.Info
}

// Fields implements event.Event.
func (e Denied) Fields(f *event.Fields) {
	f.Str("principal", e.Principal)
	f.Str("host", e.Host)
	f.Str("request", kmsg.NameForKey(e.API))
	f.Str("operation", e.Operation.String())
	f.Str("resource", e.Resource.Type.String()+":"+e.Resource.Name)
	if e.Suppressed > 0 {
		f.Int("suppressed", e.Suppressed)
	}
}
