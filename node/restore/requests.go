package restore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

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
	// parallelism is how many objects are read or written at once.
	parallelism = 16
)

// final wraps an error that must not be retried again.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// errVanished means that a read did not find an object that a listing contains.
var errVanished = errors.New("the object is listed, but cannot be found")

// withRetries calls fn until it succeeds, fails permanently or runs out of attempts.
func withRetries(t *task.T, fn func() error) error {
	passing := []error{
		objstore.ErrTimeout, objstore.ErrUnavailable, objstore.ErrThrottled, objstore.ErrConflict, objstore.ErrPrecondition,
		objstore.ErrNotReady, bucket.ErrDamaged, remotelog.ErrDamaged, errVanished,
	}
	backoff := retry.Backoff{Min: firstBackoff, Max: lastBackoff}
	for attempt := 1; ; attempt++ {
		err := fn()
		again := !errors.As(err, new(final)) && slices.ContainsFunc(passing, func(e error) bool { return errors.Is(err, e) })
		if !again || attempt == attempts || !t.Sleep(t.Now().Add(backoff.After(attempt-1))) {
			return err
		}
	}
}

// list returns the keys that begin with prefix, sorted.
func list(t *task.T, s objstore.Store, prefix string) (keys []string, err error) {
	for token, more := "", true; more; more = token != "" {
		err := withRetries(t, func() error {
			page, next, err := s.List(t, prefix, token, t.Now().Add(bucket.RequestTimeout))
			if err != nil {
				return err
			}
			for _, info := range page {
				keys = append(keys, info.Key)
			}
			token = next
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(keys)
	return keys, nil
}

// confirmAbsent double-checks a key that a read did not find. It returns errVanished if a listing contains the
// key.
func confirmAbsent(t *task.T, s objstore.Store, key string) error {
	keys, err := list(t, s, key)
	if err != nil {
		return final{err}
	}
	if slices.Contains(keys, key) {
		return fmt.Errorf("%s: %w", key, errVanished)
	}
	return nil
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
