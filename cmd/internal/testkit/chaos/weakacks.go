package chaos

// A producer without acks=all loses records only if its leader dies with records that the followers lack. A random
// kill seldom meets any in a short run, so Config.AimAtWeakAcks adds one that waits for them.

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/intercept"
)

const (
	acksAll = -1
	// weakSendTimeout is how long the kill waits for a send, and acknowledgeTime how long the leader gets to respond to it.
	weakSendTimeout, acknowledgeTime = 3 * time.Second, time.Second
)

// weakSends watches the Produce requests without acks=all. Once it is armed, it holds the next one.
type weakSends struct {
	seen, armed atomic.Bool
	hold        intercept.Hold
	caught      chan int // receives the ID of the request's node
}

func (w *weakSends) tap(r *intercept.Request) (h intercept.Handling) {
	if req, ok := r.Body.(*kmsg.ProduceRequest); ok && req.Acks != acksAll {
		w.seen.Store(true)
		if w.armed.Swap(false) {
			w.caught <- r.Node
			h.Holds = []*intercept.Hold{&w.hold}
		}
	}
	return h
}

// killWeakLeader isolates the node that gets the next such request, lets it acknowledge the request, and kills it.
func (r *Runner) killWeakLeader(ctx context.Context) error {
	if !r.weak.seen.Load() {
		return nil
	}
	resume := r.awaitHealthy(ctx)
	if resume == nil {
		return nil
	}
	defer resume()
	defer r.weak.hold.Release()
	r.weak.armed.Store(true)
	select {
	case <-ctx.Done():
	case <-time.After(weakSendTimeout):
	case id := <-r.weak.caught:
		victim, _ := r.cluster.Node(id) // it has got the request, so it exists
		if r.cluster.CheckDispensable(victim) == nil {
			return r.isolateAndKill(ctx, victim, "while it takes a send without acks=all", time.Second, func() {
				r.weak.hold.Release()
				backoff.Sleep(ctx, acknowledgeTime)
			})
		}
	}
	return nil
}
