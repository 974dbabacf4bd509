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

// book collects what the clients send, are told and read, and how long they wait. It is safe for concurrent use.
type book struct {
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

func newBook(readers ...string) *book {
	b := &book{sent: map[stamp]outcome{}, readers: map[string]*reader{}, longest: map[string]wait{}}
	for _, name := range readers {
		b.readers[name] = &reader{unread: map[stamp]time.Time{}}
	}
	return b
}

// next enters a writer's next record.
func (b *book) next(writer string, p partition) stamp {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count++
	s := stamp{p, writer, b.count}
	b.sent[s] = unknown
	for _, r := range b.readers {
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

func (b *book) settle(result outcome, stamps ...stamp) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range stamps {
		b.sent[s] = result
		if result != acknowledged {
			for _, r := range b.readers {
				delete(r.unread, s)
			}
		}
	}
}

func (b *book) saw(name string, s sighting) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.readers[name]
	if since, first := r.unread[s.stamp]; first {
		b.keepLongest("delivery", since)
	}
	r.read = append(r.read, s)
	delete(r.unread, s.stamp)
}

// waited enters a wait that has just ended.
func (b *book) waited(kind string, since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keepLongest(kind, since)
}

func (b *book) keepLongest(kind string, since time.Time) {
	if length := time.Since(since); length > b.longest[kind].length {
		b.longest[kind] = wait{since, length}
	}
}

// takeWaits returns the longest wait of each kind since its last call.
func (b *book) takeWaits() map[string]wait {
	b.mu.Lock()
	defer b.mu.Unlock()
	longest := b.longest
	b.longest = map[string]wait{}
	return longest
}

// drain waits until all readers have got the records that were sent before the call.
func (b *book) drain(ctx context.Context) error {
	began := time.Now()
	return await(ctx, "the readers", retryPause, func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		for name, r := range b.readers {
			for s, since := range r.unread {
				if since.Before(began) {
					return fmt.Errorf("%s lacks record %d of %s in %v (acknowledged: %t)", name, s.number, s.writer, s.partition, b.sent[s] == acknowledged)
				}
			}
		}
		return nil
	})
}

// check judges the ledger of each reader, and of one more that has read everything again.
func (b *book) check(again []sighting) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var errs []error
	all := map[string][]sighting{"the final reader": again}
	for name, r := range b.readers {
		all[name] = r.read
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := checkLedger(b.sent, all[name]); err != nil {
			errs = append(errs, fmt.Errorf("the ledger of %s is wrong: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
