package conn

import (
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/net"
)

// fakeSocket records which of its buffers have a fixed size.
type fakeSocket struct {
	net.Conn
	roundTrip time.Duration
	queued    int
	fixed     net.Buffers
}

func (f *fakeSocket) SetBuffers(b net.Buffers) { f.fixed = b }
func (f *fakeSocket) ResetBuffers(net.Buffers) { f.fixed = net.Buffers{} }
func (f *fakeSocket) QueuedBytes() int         { return f.queued }
func (f *fakeSocket) RoundTrip() time.Duration { return f.roundTrip }

// poolRig has a socketPool with two places.
type poolRig struct {
	*testing.T
	tk   *task.T
	pool *socketPool
}

const nearby, distant = 100 * time.Microsecond, 80 * time.Millisecond

func withPool(t *testing.T, set net.Buffers, f func(r poolRig)) {
	onSim(t, 1, calm, nil, func(_ *env, tk *task.T) error {
		f(poolRig{t, tk, newSocketPool(tk.Runtime(), &Config{SocketBytes: 2 * tunedSocketBytes, Buffers: set})})
		return nil
	})
}

// open returns a socket that has sent a request of the given size.
func (r poolRig) open(roundTrip time.Duration, bytes int) *socket {
	s := r.pool.track(&fakeSocket{roundTrip: roundTrip})
	r.pool.noteRequest(r.tk, s, FromClient, bytes)
	return s
}

func (r poolRig) expectSmall(want int, why string, sockets ...*socket) {
	r.Helper()
	got := 0
	for _, s := range sockets {
		if s.tuner.(*fakeSocket).fixed != (net.Buffers{}) {
			got++
		}
	}
	if got != want {
		r.Errorf("%s: %d of %d sockets have small buffers, want %d", why, got, len(sockets), want)
	}
}

func TestIdleConnectionsTakeNoLargeBuffers(t *testing.T) {
	withPool(t, net.Buffers{}, func(r poolRig) {
		for range 40 {
			r.expectSmall(0, "idle", r.open(distant, 100))
		}
		first, second := r.open(nearby, 1<<20), r.open(nearby, 1<<20)
		r.expectSmall(0, "within the limit", first, second)
		third := r.open(nearby, 1<<20)
		r.expectSmall(1, "beyond the limit", third)

		r.pool.exempt(first)
		r.pool.noteTraffic(r.tk, third, 1<<20)
		r.expectSmall(0, "after a connection has closed", third)
	})
}

func TestADistantClientDisplacesNearbyAndFormerlyBusyOnes(t *testing.T) {
	withPool(t, net.Buffers{}, func(r poolRig) {
		local := []*socket{r.open(nearby, 50<<20), r.open(nearby, 50<<20)}
		far := []*socket{r.open(distant, 1<<20), r.open(distant, 1<<20)}
		r.expectSmall(2, "nearby", local...)
		r.expectSmall(0, "distant", far...)

		late := r.open(distant, 1<<20)
		r.expectSmall(1, "as busy as the others", late)

		r.tk.Sleep(r.tk.Now().Add(3 * time.Second))
		r.pool.noteTraffic(r.tk, late, 1<<20)
		r.expectSmall(0, "busier than the others", late)
		r.expectSmall(1, "idle for a while", far...)
	})
}

func TestAFullSocketKeepsItsPlace(t *testing.T) {
	withPool(t, net.Buffers{}, func(r poolRig) {
		full, empty := r.open(nearby, 1<<20), r.open(nearby, 2<<20)
		full.tuner.(*fakeSocket).queued = 4 << 20

		r.expectSmall(0, "takes the place of the empty socket", r.open(distant, 1<<20), full)
		r.expectSmall(2, "must not take that of the full one", r.open(distant, 1<<20), empty)
	})
}

func TestOtherNodesAlwaysGetLargeBuffers(t *testing.T) {
	withPool(t, net.Buffers{}, func(r poolRig) {
		clients := []*socket{r.open(distant, 1<<20), r.open(distant, 1<<20)}
		node := r.open(nearby, 1<<20)
		r.expectSmall(1, "not yet known as a node", node)

		r.pool.noteRequest(r.tk, node, FromNode, 100)
		r.pool.noteTraffic(r.tk, node, 10<<20)
		r.expectSmall(0, "a node and the clients", append(clients, node)...)
	})
}

func TestAConfiguredBufferKeepsItsSize(t *testing.T) {
	withPool(t, net.Buffers{Send: 1 << 20}, func(r poolRig) {
		r.open(nearby, 1<<20)
		r.open(nearby, 1<<20)
		if got := r.open(nearby, 1<<20).tuner.(*fakeSocket).fixed; got != (net.Buffers{Receive: 64 << 10}) {
			t.Errorf("the limit sets %+v, want only the receive buffer", got)
		}
	})
}
