package api

import (
	"fmt"

	"seedlog/clock"
	"seedlog/clock/task"
)

// budget is a number of bytes that requests being decoded and handled share.
//
// An owner (see conn.OwnerOf) that holds half of it waits before it takes more. One request may
// take all of it, so small requests have a reserve on top, of which an owner may use half.
type budget struct {
	mu     task.Mutex
	total  int64
	most   int64 // how much the waiting requests may want, since each keeps its frame; negative is no limit
	all    demand
	owners map[string]demand
	freed  task.Signal
}

// demand is the bytes that requests hold, and the bytes that they wait for.
type demand struct{ held, wanted int64 }

const (
	// A request is small if it takes at most one of smallParts parts of a budget.
	smallParts = 256
	// The reserve is one of reserveParts parts of a budget.
	reserveParts = 8
)

func (b *budget) init(rt task.Runtime, total, most int64) {
	b.mu.Init(rt, "api.budget")
	b.freed.Init(rt, "api.budget.freed")
	b.total, b.most, b.owners = total, most, map[string]demand{}
}

// fits reports whether an owner may take n bytes now; mu is held.
func (b *budget) fits(own demand, n int64) bool {
	if reserve := b.total / reserveParts; n <= b.total/smallParts {
		return b.all.held+n <= b.total+reserve && own.held+n <= b.total+reserve/2
	}
	return b.all.held+n <= b.total && own.held <= b.total/2
}

// mayWait reports whether the queue has room for a request, of which an owner may fill three
// quarters; mu is held.
func (b *budget) mayWait(own demand, n int64) bool {
	return b.most < 0 || b.all.wanted+n <= b.most && own.wanted <= b.most/4*3
}

// add changes an owner's demand; mu is held.
func (b *budget) add(owner string, held, wanted int64) {
	b.all = demand{b.all.held + held, b.all.wanted + wanted}
	own := b.owners[owner]
	if own = (demand{own.held + held, own.wanted + wanted}); own == (demand{}) {
		delete(b.owners, owner)
	} else {
		b.owners[owner] = own
	}
}

// reserve waits until an owner may take n bytes. It refuses more than the total, and a request that
// the queue has no room for.
func (b *budget) reserve(t *task.T, owner string, n int64) error {
	if n > b.total {
		return fmt.Errorf("%w: %d of %d bytes", errOverBudget, n, b.total)
	}
	for queued := int64(0); ; queued = n {
		b.mu.Lock()
		own := b.owners[owner]
		if b.fits(own, n) {
			b.add(owner, n, -queued)
			b.mu.Unlock()
			return nil
		}
		if queued == 0 && !b.mayWait(own, n) {
			b.mu.Unlock()
			return errBusy
		}
		b.add(owner, 0, n-queued)
		seen := b.freed.Generation()
		b.mu.Unlock()
		if b.freed.Wait(t, seen, clock.Never) == task.Stopping {
			return errStopping
		}
	}
}

// wanted tells whether somebody waits.
func (b *budget) wanted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.wanted > 0
}

func (b *budget) release(owner string, n int64) {
	b.mu.Lock()
	b.add(owner, -n, 0)
	wanted := b.all.wanted > 0
	b.mu.Unlock()
	if wanted {
		b.freed.Raise()
	}
}

// hold is what a request has reserved of a budget.
type hold struct {
	budget *budget
	owner  string
	bytes  int64
}

// take waits until so many bytes are free. What was held is given back before, or two that want more
// could wait for each other.
func (h *hold) take(t *task.T, b *budget, owner string, bytes int64) error {
	h.end()
	if err := b.reserve(t, owner, bytes); err != nil {
		return err
	}
	*h = hold{b, owner, bytes}
	return nil
}

// keep gives back all but so many bytes.
func (h *hold) keep(bytes int64) {
	if bytes < h.bytes {
		h.budget.release(h.owner, h.bytes-bytes)
		h.bytes = bytes
	}
}

// end gives back what is held, if anything is.
func (h *hold) end() {
	if h.bytes > 0 {
		h.budget.release(h.owner, h.bytes)
		*h = hold{}
	}
}
