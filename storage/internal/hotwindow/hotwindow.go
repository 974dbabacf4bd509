// Package hotwindow estimates the hot window of a log directory: the age up to which appended records are still in
// the page cache. It keeps a fixed number of samples of when and where batches were appended. The estimate thus
// needs no read of a log or an index, and does not depend on the timestamps that producers set.
package hotwindow

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

const (
	// interval is the shortest time between two samples.
	interval = 250 * time.Millisecond
	// samplesMax bounds the memory of a Sampler and the cost of an estimate.
	samplesMax = 128
)

type sample[P any] struct {
	at    clock.Instant
	bytes int64
	place P
}

// Sampler samples the appends of one log directory. P identifies the place of an append on the disk.
type Sampler[P any] struct {
	due task.Int64 // the clock.Instant from which the next sample is taken

	mu      task.Mutex
	samples []sample[P] // oldest first
}

// Init prepares s for use.
func (s *Sampler[P]) Init(rt task.Runtime) { s.mu.Init(rt, "storage.hotwindow") }

// Appended reports an append of the given size. It takes no lock unless a sample is due.
func (s *Sampler[P]) Appended(now clock.Instant, bytes int64, place P) {
	if int64(now) < s.due.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if int64(now) < s.due.Load() {
		return
	}
	s.due.Store(int64(now.Add(interval)))
	if len(s.samples) == samplesMax {
		s.thin(now)
	}
	s.samples = append(s.samples, sample[P]{now, bytes, place})
}

// thin removes the sample that leaves the smallest gap in relation to its age. The estimate then has about the same
// relative precision for windows of seconds and of days.
func (s *Sampler[P]) thin(now clock.Instant) {
	drop := 1
	highest := int64(0)
	for i := 1; i < len(s.samples)-1; i++ {
		age := now.Sub(s.samples[i].at)
		gap := s.samples[i+1].at.Sub(s.samples[i-1].at)
		if density := age.Microseconds() / gap.Milliseconds(); density > highest {
			drop = i
			highest = density
		}
	}
	s.samples = slices.Delete(s.samples, drop, drop+1)
}

// Estimate returns the hot window. probe reports whether an append is in the page cache, and whether it is still
// part of a log. ok is false if no sampled append is part of a log.
//
// Pages do not leave the cache strictly by age: a replay loads old pages, and evicts those that it has passed. So
// Estimate returns the age that best separates the cached bytes from the evicted ones.
func (s *Sampler[P]) Estimate(now clock.Instant, probe func(P) (cached, exists bool)) (window time.Duration, ok bool) {
	s.mu.Lock()
	samples := slices.Clone(s.samples)
	s.mu.Unlock()
	var balance, best int64 // cached bytes minus evicted bytes, from the newest sample on
	for _, x := range slices.Backward(samples) {
		cached, exists := probe(x.place)
		if !exists {
			continue
		}
		ok = true
		if !cached {
			balance -= x.bytes
		} else {
			balance += x.bytes
			if balance > best {
				best = balance
				window = max(now.Sub(x.at), 0)
			}
		}
	}
	return window, ok
}
