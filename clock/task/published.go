package task

import "sync/atomic"

// Published is a pointer that one task publishes and others read without a lock. Examples are the metadata
// image and copy-on-write lists. The value that it points to must not change after Store.
type Published[V any] struct {
	p      atomic.Pointer[V]
	policy Policy
}

// Init stores the first value. If rt has a [Policy], as in the simulator, later loads and stores call
// [Policy.Explore], which may switch to another task in order to expose races.
func (p *Published[V]) Init(rt Runtime, v *V) {
	p.policy = rt.Policy()
	p.p.Store(v)
}

// Load returns what was stored last.
func (p *Published[V]) Load() *V {
	if p.policy != nil {
		p.policy.Explore()
	}
	return p.p.Load()
}

// Store publishes v.
func (p *Published[V]) Store(v *V) {
	p.p.Store(v)
	if p.policy != nil {
		p.policy.Explore()
	}
}

// Int64 is an atomic integer, such as a counter or a high watermark that is read without its lock.
type Int64 struct {
	v atomic.Int64
}

// Load returns the value.
func (i *Int64) Load() int64 { return i.v.Load() }

// Store publishes v.
func (i *Int64) Store(v int64) { i.v.Store(v) }

// Add adds d and returns the sum.
func (i *Int64) Add(d int64) int64 { return i.v.Add(d) }

// CompareAndSwap is like [atomic.Int64.CompareAndSwap].
func (i *Int64) CompareAndSwap(old, next int64) bool { return i.v.CompareAndSwap(old, next) }

// Bool is an atomic flag.
type Bool struct {
	v atomic.Bool
}

// Load returns the value.
func (b *Bool) Load() bool { return b.v.Load() }

// Store publishes v.
func (b *Bool) Store(v bool) { b.v.Store(v) }

// CompareAndSwap is like [atomic.Bool.CompareAndSwap].
func (b *Bool) CompareAndSwap(old, next bool) bool { return b.v.CompareAndSwap(old, next) }
