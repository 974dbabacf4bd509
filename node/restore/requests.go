package restore

import (
	"cmp"
	"errors"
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
	// freeRaces is how many conditional writes may fail without counting as attempts. Nodes that are restored at the
	// same time replace the same objects, and only one of them wins each race.
	freeRaces = 32
	// parallelism is how many objects are read or written at once.
	parallelism = 16
)

// final wraps an error that must not be retried again.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// withRetries repeats a step of several requests if it has lost a race with another writer, or has read damaged
// bytes. Single requests are repeated by a retrier.
func withRetries(t *task.T, fn func() error) error {
	passing := []error{
		objstore.ErrPrecondition, bucket.ErrDamaged, remotelog.ErrDamaged,
		objstore.ErrUnavailable, objstore.ErrTimeout, objstore.ErrThrottled, // the deletion in bucket.Probe has no retrier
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
func listObjects(t *task.T, s objstore.Store, prefix string) ([]objstore.Info, error) {
	return objstore.ListAll(t, s, prefix, bucket.RequestTimeout)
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
