package restore

// This file makes a restore wait for an object store that fails.

import (
	"errors"
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/records"
	"seedlog/node/internal/retry"
)

const (
	// outageLimit is how long a request is repeated while the store fails or does not respond.
	outageLimit = 3 * time.Minute
	// refusalLimit is how long requests are repeated while the store refuses them. That is enough to renew
	// credentials, and other refusals last until an operator acts.
	refusalLimit = 30 * time.Second
	// noticeEvery is the time between two calls of Spec.Waiting.
	noticeEvery = 15 * time.Second
)

// retrier repeats the failed requests of one restore. Once it has given up, it fails all later requests, so that the
// retries of its callers do not multiply the wait.
type retrier struct {
	waiting func(cause error, left time.Duration)

	mu       task.Mutex
	answered bool // a request has had a definite answer
	// refusedUntil is when refusals stop being repeated, or 0. All requests share it, so that many archived objects
	// cost only one wait.
	refusedUntil clock.Instant
	nextNotice   clock.Instant
	failure      error
}

// retryRequests makes the stores of spec repeat failed requests.
func retryRequests(t *task.T, spec *Spec) *retrier {
	r := &retrier{waiting: spec.Waiting}
	r.mu.Init(t.Runtime(), "restore.retrier")
	if spec.Objects != nil {
		spec.Objects = retrying{spec.Objects, r}
	}
	if spec.Source != nil {
		spec.Source = retrying{spec.Source, r}
	}
	return r
}

// giveUp fails all later requests. Their error has only the text of err, so that no caller takes it for an answer.
func (r *retrier) giveUp(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure == nil {
		r.failure = final{errors.New(err.Error())}
	}
	return r.failure
}

func isRefusal(err error) bool {
	return errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrNoBucket)
}

// isAnswer reports whether the result of a request would be the same if it were repeated.
func isAnswer(err error) bool {
	return err == nil || errors.Is(err, objstore.ErrNotExist) || errors.Is(err, objstore.ErrPrecondition) ||
		errors.Is(err, objstore.ErrInvalid) || errors.Is(err, objstore.ErrUnsupported)
}

// do repeats a request that transfers the given number of bytes, until it has an answer or the time is up.
func (r *retrier) do(t *task.T, bytes int64, request func(until clock.Instant) error) error {
	backoff, refused := retry.Backoff{Min: firstBackoff, Max: lastBackoff}, false
	for failed, limit := 0, clock.Never; ; failed++ {
		r.mu.Lock()
		err := r.failure
		r.mu.Unlock()
		if err != nil {
			return err
		}
		err = request(records.Deadline(t, bytes))
		refused, limit = refused || isRefusal(err), min(limit, t.Now().Add(outageLimit))
		until := r.retryUntil(t.Now(), err, refused, limit)
		switch {
		case t.Now() >= limit && !isAnswer(err):
			return r.giveUp(fmt.Errorf("the object store has failed for %v: %w; run the same command again when it works", outageLimit, err))
		case t.Now() >= until:
			return err
		case failed > 1:
			r.notify(t.Now(), err, until)
		}
		if !t.Sleep(t.Now().Add(backoff.After(failed))) {
			return err
		}
	}
}

// retryUntil notes the result of an attempt, and returns until when to repeat it. refused says whether the store has
// refused any attempt of this request.
func (r *retrier) retryUntil(now clock.Instant, err error, refused bool, limit clock.Instant) clock.Instant {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case isAnswer(err):
		if r.answered = true; refused {
			r.refusedUntil = 0
		}
		return now
	case !isRefusal(err):
		return limit
	case !r.answered: // the settings are probably wrong
		return now
	case r.refusedUntil == 0:
		r.refusedUntil = now.Add(refusalLimit)
	}
	return min(r.refusedUntil, limit)
}

func (r *retrier) notify(now clock.Instant, cause error, until clock.Instant) {
	r.mu.Lock()
	due := now >= r.nextNotice
	if due {
		r.nextNotice = now.Add(noticeEvery)
	}
	r.mu.Unlock()
	if due && r.waiting != nil {
		r.waiting(cause, until.Sub(now))
	}
}

// retrying is a store whose reads and writes are repeated by a retrier, which also sets their deadlines.
type retrying struct {
	objstore.Store
	r *retrier
}

func (s retrying) Get(t *task.T, key string, off int64, b []byte, _ clock.Instant) (n int, info objstore.Info, err error) {
	err = s.r.do(t, int64(len(b)), func(until clock.Instant) error { n, info, err = s.Store.Get(t, key, off, b, until); return err })
	return n, info, err
}

func (s retrying) List(t *task.T, prefix, token string, _ clock.Instant) (page []objstore.Info, next string, err error) {
	err = s.r.do(t, 0, func(until clock.Instant) error { page, next, err = s.Store.List(t, prefix, token, until); return err })
	return page, next, err
}

func (s retrying) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, _ clock.Instant) (v objstore.Version, err error) {
	err = s.r.do(t, body.Size(), func(until clock.Instant) error { v, err = s.Store.Put(t, key, body, cond, until); return err })
	return v, err
}
