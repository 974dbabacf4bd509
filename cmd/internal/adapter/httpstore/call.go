package httpstore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// stallTimeout is how long a request may transfer no bytes before it is cancelled. The caller's deadline is
// not enough, because for a large upload it may be an hour away. The timeout is long because a slow upload
// shows no progress while the socket buffers drain: 10 MiB take 40 s at 256 KiB/s.
const stallTimeout = 45 * time.Second

// progressBytes is how many bytes a request must transfer to renew its deadline. A small request thus keeps the
// caller's deadline, and so does a response that merely drips.
const progressBytes = 16 << 10

// transfer measures the progress of a request. The HTTP client's goroutines update it.
type transfer struct {
	began time.Time
	bytes atomic.Int64
	// extension is the time.Duration from began until the request last completed another progressBytes.
	extension atomic.Int64
}

func (x *transfer) moved(bytes int) {
	after := x.bytes.Add(int64(bytes))
	before := after - int64(bytes)
	if after/progressBytes > before/progressBytes {
		x.extension.Store(int64(time.Since(x.began)))
	}
}

// deadline postpones the caller's deadline, so that the request has its whole time again after each progress. A
// transfer that is too large for a slow link would otherwise start again forever.
func (x *transfer) deadline(until clock.Instant) clock.Instant {
	return until.Add(time.Duration(x.extension.Load()))
}

// request is the part of a call that talks to the server.
type request func(ctx context.Context) error

// call runs the request in a goroutine, and parks t until the request has finished. If the callback "step" is
// not nil, t calls it after each wake-up, and an error from it cancels the request.
func call(t *task.T, until clock.Instant, step func() error, do request) error {
	if err := expired(t, until); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	x := &transfer{began: time.Now()}
	go func() {
		done <- attempt(ctx, x, do)
		t.Wake()
	}()
	for {
		err := expired(t, x.deadline(until))
		if err == nil && step != nil {
			err = step()
		}
		select {
		case result := <-done:
			return result
		default:
		}
		if err != nil {
			cancel()
			result := <-done // wait for the cancelled request to end, because it may still be using the caller's buffer
			if errors.Is(err, objstore.ErrTimeout) && errors.Is(result, objstore.ErrDenied) {
				return fmt.Errorf("%w: %v", err, result) // keep ErrTimeout, but add the credentials error that explains it
			}
			return err
		}
		t.Park(x.deadline(until))
	}
}

func expired(t *task.T, until clock.Instant) error {
	if t.Stopping() || t.Now() >= until {
		return objstore.ErrTimeout
	}
	return nil
}

// attempt runs one request, and cancels it if its transfer stalls.
func attempt(ctx context.Context, x *transfer, do request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("%w: no byte has moved for %v", objstore.ErrTimeout, stallTimeout)) })
	defer stall.Stop()
	progress := func(bytes int) {
		stall.Reset(stallTimeout)
		x.moved(bytes)
	}
	switch err := do(context.WithValue(ctx, progressKey{}, progress)); {
	case err == nil, objstore.Rejected(err), errors.Is(err, objstore.ErrNotExist):
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return fmt.Errorf("%w: %w", objstore.ErrUnavailable, err)
	}
}

const (
	// writeInterval is the time that Google Cloud Storage and Cloudflare R2 require between two writes of a key.
	writeInterval    = time.Second
	throttledRepeats = 3
)

// write runs a Put or Delete, and repeats it while the service throttles it and the deadline leaves time. That is
// safe, because a throttled request has no effect.
func write(t *task.T, until clock.Instant, do func() error) error {
	for repeats := 0; ; repeats++ {
		err := do()
		again := t.Now().Add(writeInterval + rand.N(writeInterval/4))
		if !errors.Is(err, objstore.ErrThrottled) || repeats == throttledRepeats || again.Add(writeInterval) > until {
			return err
		}
		if !t.Sleep(again) {
			return err
		}
	}
}

// StatusError returns the error for a response whose HTTP status means the same on all services. A status of 404
// proves nothing, because a proxy may have sent it.
func StatusError(status int, detail string) error {
	var kind error
	switch status {
	case http.StatusPreconditionFailed:
		kind = objstore.ErrPrecondition
	case http.StatusRequestedRangeNotSatisfiable:
		return ErrBeyondEnd
	case http.StatusNotFound:
		return fmt.Errorf("%s, which is not the store's error for a missing object: check the endpoint", detail)
	case http.StatusUnauthorized, http.StatusForbidden:
		kind = objstore.ErrDenied
	case http.StatusConflict:
		kind = objstore.ErrConflict
	case http.StatusTooManyRequests:
		kind = objstore.ErrThrottled
	case http.StatusNotImplemented:
		kind = objstore.ErrUnsupported
	default:
		return errors.New(detail)
	}
	return fmt.Errorf("%w: %s", kind, detail)
}
