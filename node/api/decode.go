package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
)

// A decoded request is larger than its frame: an empty element of two or three bytes
// becomes a struct of sixty, and one with a tag a map of four hundred; its answer may be as
// large again. These factors bound that from above, and the estimate is reserved before
// anything is decoded, until the answer is given. Keys whose answers are larger than that
// have a factor of their own in the table.
const (
	growthPlain    = 64
	growthFlexible = 128
)

var (
	errOverBudget = errors.New("request would decode to more memory than the budget has")
	errStopping   = errors.New("the broker is stopping")
	errBusy       = errors.New("too many requests of this kind wait for memory")
	errLongText   = errors.New("a string is longer than 32767 bytes")
)

// decode reserves memory and decodes the body. What is held is to be ended.
func (s *Service) decode(t *task.T, e *entry, r *conn.Request) (req kmsg.Request, held hold, err error) {
	needs, err := e.cost(r)
	if err != nil {
		return nil, held, err
	}
	b := &s.budget
	if e.slow {
		b = &s.slow
	}
	if err := held.take(t, b, needs); err != nil {
		return nil, held, err
	}
	req = kmsg.RequestForKey(r.Key)
	req.SetVersion(r.Version)
	if err := req.ReadFrom(r.Body); err != nil {
		held.end()
		return nil, held, fmt.Errorf("%s version %d does not decode: %w", kmsg.NameForKey(r.Key), r.Version, err)
	}
	return req, held, nil
}

// cost estimates what a request will take in memory, in bytes.
func (e *entry) cost(r *conn.Request) (int64, error) {
	if e.measure != nil {
		return e.measure(r.Body, r.Version)
	}
	growth := int64(growthPlain)
	if r.Version >= e.flexible {
		growth = growthFlexible
	}
	size, text := int64(len(r.Body)), int64(0)
	if e.layout != nil && size > smallFrame {
		body := wireReader{Reader: kbin.Reader{Src: r.Body}, flexible: r.Version >= e.flexible}
		text = int64(e.layout(&body, r.Version))
		if err := body.err(); err != nil {
			return 0, err
		}
	}
	cost := (size-text)*max(growth, e.growth) + text*growthText
	if e.key == int16(kmsg.DescribeConfigs) {
		cost += min(size*configsGrowth, 2*configsBytesMax) // the resources, and their copy in the reply
	}
	return cost, nil
}

// budget is a number of bytes that requests being decoded share.
type budget struct {
	mu    task.Mutex
	free  int64
	total int64
	queue int64 // what those who wait want
	most  int64 // that may be: each waits with its frame, which others wait for; negative is no limit
	freed task.Signal
}

func (b *budget) init(rt task.Runtime, total, most int64) {
	b.mu.Init(rt, "api.budget")
	b.freed.Init(rt, "api.budget.freed")
	b.free, b.total, b.most = total, total, most
}

// reserve waits until n bytes are free. More than the total is refused, and who would be too much to
// wait.
func (b *budget) reserve(t *task.T, n int64) error {
	if n > b.total {
		return fmt.Errorf("%w: %d of %d bytes", errOverBudget, n, b.total)
	}
	for waits := false; ; waits = true {
		seen := b.freed.Generation()
		b.mu.Lock()
		ok := b.free >= n
		if ok {
			b.free -= n
		}
		busy := !ok && !waits && b.most >= 0 && b.queue+n > b.most
		if ok && waits {
			b.queue -= n
		} else if !ok && !waits && !busy {
			b.queue += n
		}
		b.mu.Unlock()
		if busy {
			return errBusy
		}
		if ok {
			return nil
		}
		if b.freed.Wait(t, seen, clock.Never) == task.Stopping {
			return errStopping
		}
	}
}

// wanted tells whether somebody waits.
func (b *budget) wanted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queue > 0
}

func (b *budget) release(n int64) {
	b.mu.Lock()
	b.free += n
	b.mu.Unlock()
	b.freed.Raise()
}

// hold is what a request has reserved of a budget.
type hold struct {
	budget *budget
	bytes  int64
}

// take waits until so many bytes are free. What was held is given back before, or two that want more
// could wait for each other.
func (h *hold) take(t *task.T, b *budget, bytes int64) error {
	h.end()
	if err := b.reserve(t, bytes); err != nil {
		return err
	}
	*h = hold{b, bytes}
	return nil
}

// keep gives back all but so many bytes.
func (h *hold) keep(bytes int64) {
	if bytes < h.bytes {
		h.budget.release(h.bytes - bytes)
		h.bytes = bytes
	}
}

// end gives back what is held, if anything is.
func (h *hold) end() {
	if h.bytes > 0 {
		h.budget.release(h.bytes)
		*h = hold{}
	}
}
