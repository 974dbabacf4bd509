package event

// ConnectionClosed reports the end of a client's connection. Bad means that the broker closed it because of
// invalid input.
type ConnectionClosed struct {
	Listener, Remote string
	Requests         int64
	Reason           string
	Bad              bool
}

func (ConnectionClosed) Name() string { return "connection-closed" }

// Level is Warn for a client that broke the protocol.
func (e ConnectionClosed) Level() Level {
	if e.Bad {
		return Warn
	}
	return Debug
}

func (e ConnectionClosed) Fields(f *Fields) {
	f.Str("listener", e.Listener)
	f.Str("remote", e.Remote)
	f.Int("requests", e.Requests)
	f.Str("reason", e.Reason)
}

// AcceptFailed reports a connection that could not be accepted, or that exceeded a limit.
type AcceptFailed struct {
	Listener, Remote string
	Err              error
}

func (AcceptFailed) Name() string { return "accept-failed" }
func (AcceptFailed) Level() Level { return Warn }
func (e AcceptFailed) Fields(f *Fields) {
	f.Str("listener", e.Listener)
	f.Str("remote", e.Remote)
	f.Err(e.Err)
}
