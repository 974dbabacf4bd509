package harness

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/scenarios/internal/observers/wiretap"
)

// Observer is told the settings and requests of a run. It must not change or keep them.
type Observer interface {
	// Started is called with the settings of each node that starts.
	Started(settings map[string]string)
	// Answered is called for each request that gets a response, with the response's first error code or 0.
	Answered(req kmsg.Request, code int16)
}

// HideFromObserver keeps a client's requests from Options.Observer. It is for a client that alters fields blindly,
// which would make every field seem to be tested.
func (r *Run) HideFromObserver(client string) { r.hidden = append(r.hidden, client) }

func (r *Run) observeRequests() {
	r.Wire().OnResponse(func(x *wiretap.Exchange) {
		if !slices.Contains(r.hidden, x.Client) {
			r.Options.Observer.Answered(x.Request, wiretap.FirstError(x.Response))
		}
	})
}
