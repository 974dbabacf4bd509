// Package port finds free ports for the brokers that local tools start.
//
// Such a port must still be free when its broker binds it, and again after each restart. Ports are therefore
// taken from 10000 to 32767, below the kernel's range for outgoing connections. A process hands them out in
// sequence from a random start, so it repeats none until it has used the whole range.
package port

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

const (
	first = 10_000
	after = 32_768
)

// ErrNone means that there are not enough consecutive free ports.
var ErrNone = errors.New("no free ports in a row")

// next is the port at which the next search starts.
var next = struct {
	sync.Mutex
	port int
}{port: first + rand.IntN(after-first)}

// Free returns the first of n consecutive free ports on 127.0.0.1.
func Free(n int) (int, error) {
	next.Lock()
	defer next.Unlock()
	for tries := after - first; tries >= n; tries-- {
		at := next.port
		if at+n > after {
			at = first
		}
		used := firstUsed(at, n)
		if used < 0 {
			next.port = at + n
			return at, nil
		}
		next.port = used + 1
	}
	return 0, fmt.Errorf("%w: %d below %d", ErrNone, n, after)
}

// firstUsed returns the first port in [from, from+n) that cannot be bound, or -1.
func firstUsed(from, n int) int {
	for p := from; p < from+n; p++ {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", p))
		if err != nil {
			return p
		}
		l.Close()
	}
	return -1
}
