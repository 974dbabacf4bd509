package restore

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/internal/retry"
)

const (
	attempts     = 8
	firstBackoff = 50 * time.Millisecond
	lastBackoff  = 3200 * time.Millisecond
	// freeRaces is how many conditional writes may fail without counting as attempts. Nodes that are restored at the
	// same time replace the same objects, and only one of them wins each race.
	freeRaces = 32
	// parallelism is how many objects are read or written at once.
	parallelism = 16
)

// final wraps an error that must not be retried again.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// withRetries calls fn until it succeeds, fails permanently or runs out of attempts.
func withRetries(t *task.T, fn func() error) error {
	passing := []error{
		objstore.ErrTimeout, objstore.ErrUnavailable, objstore.ErrThrottled, objstore.ErrConflict, objstore.ErrPrecondition,
		objstore.ErrNotReady, bucket.ErrDamaged, remotelog.ErrDamaged,
	}
	backoff := retry.Backoff{Min: firstBackoff, Max: lastBackoff}
	for attempt, races := 1, 0; ; attempt++ {
		err := fn()
		if errors.Is(err, objstore.ErrPrecondition) && races < freeRaces {
			races++
		}
		again := !errors.As(err, new(final)) && slices.ContainsFunc(passing, func(e error) bool { return errors.Is(err, e) })
		if !again || attempt-races == attempts || !t.Sleep(t.Now().Add(backoff.After(attempt-1))) {
			return err
		}
	}
}

// list returns the keys that begin with prefix, sorted.
func list(t *task.T, s objstore.Store, prefix string) (keys []string, err error) {
	all, err := listObjects(t, s, prefix)
	for _, info := range all {
		keys = append(keys, info.Key)
	}
	return keys, err
}

// listObjects returns the objects whose keys begin with prefix, sorted by key.
func listObjects(t *task.T, s objstore.Store, prefix string) (all []objstore.Info, err error) {
	for token, more := "", true; more; more = token != "" {
		err := withRetries(t, func() error {
			page, next, err := s.List(t, prefix, token, t.Now().Add(bucket.RequestTimeout))
			if err != nil {
				return err
			}
			all, token = append(all, page...), next
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b objstore.Info) int { return cmp.Compare(a.Key, b.Key) })
	return all, nil
}

// each calls fn for every i in [0, n), concurrently and with retries. It stops once a call has failed for
// good.
func each(t *task.T, n int, fn func(t *task.T, i int) error) error {
	var next, failed task.Int64
	errs := make([]error, min(n, parallelism))
	workers := t.Group().Sub("restore")
	for w := range errs {
		workers.Go("restore", func(t *task.T) {
			for i := int(next.Add(1) - 1); i < n && failed.Load() == 0; i = int(next.Add(1) - 1) {
				if errs[w] = withRetries(t, func() error { return fn(t, i) }); errs[w] != nil {
					failed.Store(1)
				}
			}
		})
	}
	workers.Wait(t)
	workers.Stop()
	return cmp.Or(errs...)
}

// patient is a store that repeats a request which was refused because of the request rate. It is for steps with
// several requests. Under throttling, such a step would rarely get through if it could only be repeated as a whole.
type patient struct{ objstore.Store }

// repeat retries the request until it is no longer throttled, or the attempts run out. Each attempt gets as
// much time as the first one had.
func (patient) repeat(t *task.T, until clock.Instant, request func(until clock.Instant) error) error {
	backoff, timeout := retry.Backoff{Min: firstBackoff, Max: lastBackoff}, until.Sub(t.Now())
	for attempt := 1; ; attempt++ {
		// Count ErrNotReady as throttling: a bucket.Fenced store returns it if its read of the owner object was
		// throttled.
		err := request(t.Now().Add(timeout))
		refused := errors.Is(err, objstore.ErrThrottled) || errors.Is(err, objstore.ErrNotReady)
		if !refused || attempt == attempts/2 || !t.Sleep(t.Now().Add(backoff.After(attempt-1))) {
			return err
		}
	}
}

func (p patient) Get(t *task.T, key string, off int64, b []byte, until clock.Instant) (n int, info objstore.Info, err error) {
	err = p.repeat(t, until, func(until clock.Instant) error { n, info, err = p.Store.Get(t, key, off, b, until); return err })
	return n, info, err
}

func (p patient) List(t *task.T, prefix, token string, until clock.Instant) (page []objstore.Info, next string, err error) {
	err = p.repeat(t, until, func(until clock.Instant) error { page, next, err = p.Store.List(t, prefix, token, until); return err })
	return page, next, err
}

func (p patient) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, until clock.Instant) (v objstore.Version, err error) {
	err = p.repeat(t, until, func(until clock.Instant) error { v, err = p.Store.Put(t, key, body, cond, until); return err })
	return v, err
}
