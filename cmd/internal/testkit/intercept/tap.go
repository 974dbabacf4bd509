package intercept

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// holdPoll is how often a connection looks whether a Hold has ended.
const holdPoll = 10 * time.Millisecond

// Tap is called for each request as it arrives, before the observer and the broker get it.
type Tap func(*Request) Handling

// Handling says what a Tap does to one request. The zero value does nothing.
type Handling struct {
	// Holds keep the request from the broker, as a stalled network does. If the client closes the connection
	// meanwhile, the request is lost.
	Holds   []*Hold
	Refusal Refusal
	// Edit may change and delay the response, before the observer gets it.
	Edit func(kmsg.Response) (changed bool, delay time.Duration)
	// Responded is called after the observer has got the response. Its results keep the response from the client.
	Responded func(kmsg.Response) []*Hold
	// Closed is called when the request's connection has closed.
	Closed func()
}

// AddTap adds a Tap until remove is called.
func (i *Interceptor) AddTap(tap Tap) (remove func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.taps = append(i.taps, &tap)
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.taps = slices.DeleteFunc(slices.Clone(i.taps), func(other *Tap) bool { return other == &tap })
	}
}

func (i *Interceptor) tap(r *Request) (all []Handling) {
	i.mu.Lock()
	taps := i.taps
	i.mu.Unlock()
	for _, tap := range taps {
		all = append(all, (*tap)(r))
	}
	return all
}

// Hold keeps messages back, and with them all later ones in the same direction of their connections. The first call
// of Release or Cut ends it.
type Hold struct{ state atomic.Int32 }

const (
	holding int32 = iota
	released
	cut
)

// Release lets the messages go on.
func (h *Hold) Release() { h.state.CompareAndSwap(holding, released) }

// Cut discards the messages, and closes their connections.
func (h *Hold) Cut() { h.state.CompareAndSwap(holding, cut) }

// stateOf returns the state of the first hold that is not released.
func stateOf(holds []*Hold) int32 {
	for _, h := range holds {
		if state := h.state.Load(); state != released {
			return state
		}
	}
	return released
}
