package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// history collects what the clients send, are told and read, and how long they wait. It is safe for concurrent use.
type history struct {
	mu      sync.Mutex
	sent    map[stamp]outcome
	readers map[string]*reader
	longest map[string]wait // by kind of wait, since takeWaits
	count   int
}

type wait struct {
	since  time.Time
	length time.Duration
}

type reader struct {
	read   []sighting
	unread map[stamp]time.Time // since when, for the records that are acknowledged or await their answer
}

func newHistory(readers ...string) *history {
	h := &history{sent: map[stamp]outcome{}, readers: map[string]*reader{}, longest: map[string]wait{}}
	for _, name := range readers {
		h.readers[name] = &reader{unread: map[stamp]time.Time{}}
	}
	return h
}

// next enters a writer's next record.
func (h *history) next(writer string, p partition) stamp {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count++
	s := stamp{p, writer, h.count}
	h.sent[s] = unknown
	for _, r := range h.readers {
		r.unread[s] = time.Now()
	}
	return s
}

func (s stamp) record() *kgo.Record {
	return &kgo.Record{Topic: s.partition.topic, Partition: s.partition.index, Value: fmt.Appendln(nil, s.writer, s.number)}
}

func sight(r *kgo.Record) sighting {
	s := sighting{stamp{partition: partition{r.Topic, r.Partition}}, r.Offset}
	_, _ = fmt.Sscan(string(r.Value), &s.writer, &s.number) // any other value shows as never sent
	return s
}

func (h *history) setOutcome(result outcome, stamps ...stamp) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range stamps {
		h.sent[s] = result
		if result != acknowledged {
			for _, r := range h.readers {
				delete(r.unread, s)
			}
		}
	}
}

func (h *history) saw(name string, s sighting) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.readers[name]
	if since, first := r.unread[s.stamp]; first {
		h.keepLongest("delivery", since)
	}
	r.read = append(r.read, s)
	delete(r.unread, s.stamp)
}

// waited enters a wait that has just ended.
func (h *history) waited(kind string, since time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keepLongest(kind, since)
}

func (h *history) keepLongest(kind string, since time.Time) {
	if length := time.Since(since); length > h.longest[kind].length {
		h.longest[kind] = wait{since, length}
	}
}

// takeWaits returns the longest wait of each kind since its last call.
func (h *history) takeWaits() map[string]wait {
	h.mu.Lock()
	defer h.mu.Unlock()
	longest := h.longest
	h.longest = map[string]wait{}
	return longest
}

// drain waits until all readers have got the records that were sent before the call.
func (h *history) drain(ctx context.Context) error {
	began := time.Now()
	return await(ctx, "the readers", retryPause, func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		for name, r := range h.readers {
			for s, since := range r.unread {
				if since.Before(began) {
					return fmt.Errorf("%s lacks record %d of %s in %v (acknowledged: %t)", name, s.number, s.writer, s.partition, h.sent[s] == acknowledged)
				}
			}
		}
		return nil
	})
}

// check judges the ledger of each reader, and of one more that has read everything again.
func (h *history) check(again []sighting) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var errs []error
	all := map[string][]sighting{"the final reader": again}
	for name, r := range h.readers {
		all[name] = r.read
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := checkLedger(h.sent, all[name]); err != nil {
			errs = append(errs, fmt.Errorf("the ledger of %s is wrong: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
