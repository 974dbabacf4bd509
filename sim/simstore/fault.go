package simstore

import (
	"math/rand/v2"
	"slices"

	"seedlog/sim/trace"
)

// Fault is a way in which a request goes wrong.
type Fault uint8

const (
	// Outage fails a request with ErrUnavailable before it reaches the store.
	Outage Fault = iota
	// Hang drops a request, so that the caller waits until its deadline.
	Hang
	// Throttle responds with ErrThrottled, which corresponds to S3's SlowDown error.
	Throttle
	// ExpiredCredentials responds with ErrDenied.
	ExpiredCredentials
	// Conflict responds to a conditional Put with ErrConflict.
	Conflict
	// Slow delays a request or its response by up to Config.MaxDelay.
	Slow
	// LostResponse applies a request but loses its response. The caller gets ErrUnavailable or waits until its
	// deadline.
	LostResponse
	// LateWrite applies a Put or Delete up to Config.MaxDelay after its caller has got ErrUnavailable or reached
	// its deadline. The precondition of a conditional Put is evaluated at that later time.
	LateWrite
	// ShortRead fails a Get with ErrUnavailable after only some of the bytes have been read.
	ShortRead
	// CorruptRead flips one bit in the result of a Get.
	CorruptRead
	// MissingObject responds to a Get with ErrNotExist although the object exists. To lose an object permanently,
	// use [Store.Remove] instead.
	MissingObject
	// EmptyPage makes List return an empty page although more pages follow.
	EmptyPage
	// ShortPage returns fewer objects than fit in a page.
	ShortPage
	// UnorderedPage shuffles a page.
	UnorderedPage

	numFaults
)

var faultNames = [numFaults]string{
	"outage", "hang", "throttle", "expired-credentials", "conflict", "slow", "lost-response", "late-write",
	"short-read", "corrupt-read", "missing-object", "empty-page", "short-page", "unordered-page",
}

func (f Fault) String() string { return faultNames[f] }

// Faults lists all faults.
func Faults() []Fault {
	all := make([]Fault, numFaults)
	for i := range all {
		all[i] = Fault(i)
	}
	return all
}

// All is the machine name that makes [Store.SetFault] apply to every machine.
const All = ""

// SetFault makes the fault f hit each applicable request with probability 1/oneIn, for one machine or for
// [All]. A oneIn of 0 switches the fault off. A machine's own rate, if not 0, overrides the rate for All.
// Faults outlive a machine's restarts.
func (s *Store) SetFault(machine string, f Fault, oneIn int) {
	if s.rates[machine] == nil {
		s.rates[machine] = new([numFaults]int)
	}
	s.rates[machine][f] = oneIn
}

// CalmDown switches all faults off and applies the late writes that are still on their way. Callers
// whose request or response was dropped still wait until their deadlines.
func (s *Store) CalmDown() {
	clear(s.rates)
	for _, r := range slices.Clone(s.inFlight) {
		if r.late && r.timer.Cancel() {
			s.arrive(r)
		}
	}
}

// Effects is the number of requests that a fault has hit.
func (s *Store) Effects(f Fault) int64 { return s.effects[f] }

// hits decides at random whether f hits a request. If so, it returns the random source from which to draw the
// fault's details, and otherwise nil. Each fault of each machine has its own source.
func (c *Client) hits(f Fault, key string) *rand.Rand {
	s := c.store
	oneIn := 0
	for _, machine := range [...]string{All, c.machine} {
		if rates := s.rates[machine]; rates != nil && rates[f] > 0 {
			oneIn = rates[f]
		}
	}
	if oneIn == 0 {
		return nil
	}
	rng := s.sched.Timed(c.machine + "/store/" + f.String())
	if rng.IntN(oneIn) != 0 {
		return nil
	}
	s.effects[f]++
	s.sched.Log().AddString(trace.StoreFault, uint64(f), key)
	return rng
}
