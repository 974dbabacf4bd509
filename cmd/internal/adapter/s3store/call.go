package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// stallTimeout is how long a request may transfer no bytes before it is cancelled. The caller's deadline is
// not enough, because for a large upload it may be an hour away. The timeout is long because a slow upload
// shows no progress while the socket buffers drain: 10 MiB take 40 s at 256 KiB/s.
const stallTimeout = 45 * time.Second

// request is the part of a call that talks to the server.
type request func(ctx context.Context, c *minio.Core) error

// call runs the request in a goroutine, and parks t until the request has finished. If the callback "step" is
// not nil, t calls it after each wake-up, and an error from it cancels the request.
func (s *Store) call(t *task.T, until clock.Instant, step func() error, do request) error {
	if err := expired(t, until); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	go func() {
		done <- s.attempt(ctx, do)
		t.Wake()
	}()
	for {
		err := expired(t, until)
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
		t.Park(until)
	}
}

func expired(t *task.T, until clock.Instant) error {
	if t.Stopping() || t.Now() >= until {
		return objstore.ErrTimeout
	}
	return nil
}

// attempt runs one request on a new minio client that is bound to ctx. A shared client could not be cancelled,
// because minio-go takes no context when it lists objects or waits for credentials. All clients share the
// connections.
func (s *Store) attempt(ctx context.Context, do request) error {
	keys, err := s.credentials.get(ctx)
	if err != nil {
		return fmt.Errorf("%w: %v", objstore.ErrDenied, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("%w: no byte has moved for %v", objstore.ErrTimeout, stallTimeout)) })
	defer stall.Stop()
	transport := &boundTransport{ctx: ctx, next: s.transport, progress: func() { stall.Reset(stallTimeout) }}
	c, err := minio.NewCore(s.endpoint.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken),
		Secure: s.endpoint.Scheme == "https", Transport: transport, Region: s.region, BucketLookup: s.addressing, MaxRetries: 1,
	})
	if err == nil {
		err = do(ctx, c)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		return s.classify(err, transport.xml)
	}
	return nil
}

// boundTransport sends the requests of one call under its context.
type boundTransport struct {
	ctx      context.Context
	next     http.RoundTripper
	progress func() // called whenever a part of a body is sent or received
	xml      bool   // the last response was XML
}

func (b *boundTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.WithContext(b.ctx)
	if req.ContentLength > 0 {
		req.Body = watchedBody{req.Body, b.progress}
	}
	resp, err := b.next.RoundTrip(req)
	if b.xml = err == nil && strings.Contains(resp.Header.Get("Content-Type"), "xml"); err != nil {
		return nil, err
	}
	if want := req.Header.Get(encrypt.SseGenericHeader); resp.StatusCode == http.StatusOK && !strings.HasPrefix(resp.Header.Get(encrypt.SseGenericHeader), want) {
		resp.Body.Close()
		return nil, errors.New("the store did not confirm SSE-KMS encryption: use a store that supports it, or remove remote.storage.s3.sse.kms.key.id")
	}
	resp.Body = watchedBody{resp.Body, b.progress}
	return resp, nil
}

// watchedBody calls progress after each read.
type watchedBody struct {
	io.ReadCloser
	progress func()
}

func (w watchedBody) Read(p []byte) (int, error) {
	defer w.progress()
	return w.ReadCloser.Read(p)
}

// classify maps a minio-go error to an objstore error. xml is set if the response was XML, which distinguishes
// S3's errors from a proxy's.
func (s *Store) classify(err error, xml bool) error {
	var r minio.ErrorResponse
	if !errors.As(err, &r) {
		return fmt.Errorf("%w: %v", objstore.ErrUnavailable, err)
	}
	kind, detail := objstore.ErrUnavailable, fmt.Sprintf("HTTP %d %s: %.200q", r.StatusCode, r.Code, r.Message)
	switch {
	case r.StatusCode == http.StatusNotFound && !xml:
		detail = "HTTP 404 without an S3 error: check the endpoint"
	case r.Code == "NoSuchKey":
		return objstore.ErrNotExist
	case r.StatusCode == http.StatusPreconditionFailed:
		return objstore.ErrPrecondition
	case r.Code == "NoSuchBucket", r.Code == "InvalidBucketName":
		kind, detail = objstore.ErrNoBucket, fmt.Sprintf("%s at %s", s.bucket, s.endpoint)
	case r.StatusCode/100 == 3, r.Code == "AuthorizationHeaderMalformed", r.Code == "InvalidRegion":
		kind, detail = objstore.ErrNoBucket, fmt.Sprintf("%s is not in region %s at %s: %s", s.bucket, s.region, s.endpoint, detail)
		if r.Region != "" {
			detail += fmt.Sprintf("; the server names region %.50q", r.Region)
		}
	case r.StatusCode == http.StatusUnauthorized, r.StatusCode == http.StatusForbidden,
		r.Code == "ExpiredToken", r.Code == "InvalidToken", r.Code == "TokenRefreshRequired":
		kind = objstore.ErrDenied
	case r.StatusCode == http.StatusConflict:
		kind = objstore.ErrConflict
	case r.StatusCode == http.StatusTooManyRequests, r.Code == "SlowDown", strings.HasSuffix(r.Code, "ThrottlingException"):
		kind = objstore.ErrThrottled
	case r.StatusCode == http.StatusBadRequest && strings.HasPrefix(r.Code, "KMS."):
		kind = objstore.ErrDenied
	case r.StatusCode == http.StatusNotImplemented:
		kind = objstore.ErrUnsupported
	}
	return fmt.Errorf("%w: %s", kind, detail)
}
