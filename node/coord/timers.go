package coord

import (
	"seedlog/clock"
	"seedlog/wheel"
)

// timers holds the deadlines of one partition's coordinator on a timing wheel. Each timer is identified by a
// key.
type timers[K comparable] struct {
	wheel *wheel.Wheel[K]
	byKey map[K]*wheel.Entry[K]
	free  []*wheel.Entry[K]
}

func (ts *timers[K]) init(now clock.Instant) {
	ts.wheel = wheel.New[K](int64(now))
	ts.byKey = map[K]*wheel.Entry[K]{}
}

// set starts or moves the key's timer. clock.Never cancels it.
func (ts *timers[K]) set(k K, at clock.Instant) {
	e := ts.byKey[k]
	if at == clock.Never {
		if e != nil {
			ts.wheel.Cancel(e)
			ts.drop(e)
		}
		return
	}
	if e == nil {
		e = ts.take()
		e.Value = k
		ts.byKey[k] = e
	}
	ts.wheel.Add(e, int64(at))
}

func (ts *timers[K]) take() *wheel.Entry[K] {
	if n := len(ts.free); n > 0 {
		e := ts.free[n-1]
		ts.free = ts.free[:n-1]
		return e
	}
	return new(wheel.Entry[K])
}

func (ts *timers[K]) drop(e *wheel.Entry[K]) {
	delete(ts.byKey, e.Value)
	e.Value = *new(K)
	if len(ts.free) < 1024 {
		ts.free = append(ts.free, e)
	}
}

// due removes the expired timers and returns their keys.
func (ts *timers[K]) due(now clock.Instant) (keys []K) {
	ts.wheel.Advance(int64(now))
	for e := ts.wheel.Pop(); e != nil; e = ts.wheel.Pop() {
		keys = append(keys, e.Value)
		ts.drop(e)
	}
	return keys
}

// next returns when to call timers.due again, or clock.Never if no timer is set.
func (ts *timers[K]) next() clock.Instant {
	at, ok := ts.wheel.NextExpiry()
	if !ok {
		return clock.Never
	}
	return clock.Instant(at)
}
