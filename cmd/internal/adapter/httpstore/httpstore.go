// Package httpstore implements objstore.Store on an HTTP service. It holds what S3, Azure Blob Storage and Google
// Cloud Storage have in common: deadlines, checksums of uploads, checks of responses, and renewing credentials.
//
// A request runs in a goroutine while its task is parked, so that a deadline or a stop cancels it.
package httpstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// Service sends the requests of one vendor's API for one bucket, and does not retry them. Its errors wrap those
// of this package or of objstore, and all others count as objstore.ErrUnavailable. It returns
// objstore.ErrNotExist only if the service itself has said that the bucket exists and lacks the object.
type Service interface {
	Put(ctx context.Context, key string, body Body, cond objstore.Condition) (objstore.Version, error)
	// Get requests n > 0 bytes at off.
	Get(ctx context.Context, key string, off, n int64) (Download, error)
	Stat(ctx context.Context, key string) (objstore.Info, error)
	Delete(ctx context.Context, key string) error
	List(ctx context.Context, prefix, token string) (page []objstore.Info, next string, err error)
	// Close closes the idle connections, and ends a lookup of credentials that is still running.
	Close()
}

// Errors of a Service.
var (
	// ErrBeyondEnd means that the range of a Get begins at or after the object's end.
	ErrBeyondEnd = errors.New("the range is beyond the object's end")
	// ErrChecksum means that the service rejected an upload for its checksum.
	ErrChecksum = errors.New("the store rejected the checksum")
	// ErrRepeat means that a Get or Put had no effect, and that sending it once more should give a definite result.
	ErrRepeat = errors.New("the store's responses contradict each other")
	// ErrNotListing means that the response to a List is incomplete, or comes from another kind of server.
	ErrNotListing = errors.New("the response is not a listing")
)

// Download is the response to a Get.
type Download struct {
	// Info.Size is the length of Body, or -1 if the response does not state it.
	objstore.Info
	ContentRange string
	Body         io.ReadCloser
}

// Store implements objstore.Store on a Service.
type Store struct {
	service Service
	crc     crcProbe
}

var _ objstore.Store = (*Store)(nil)

// New returns a Store. Unless probeKey is empty, the first large upload writes that object to find out whether the
// service enforces CRC-32C checksums.
func New(service Service, probeKey string) *Store {
	return &Store{service: service, crc: crcProbe{key: probeKey}}
}

// Get implements objstore.Store.
func (s *Store) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (n int, info objstore.Info, err error) {
	defer wrap(&err, "get", key)
	if err := objstore.CheckGet(key, off); err != nil {
		return 0, info, err
	}
	err = call(t, until, nil, func(ctx context.Context) (err error) {
		n, info, err = s.get(ctx, key, off, p)
		if errors.Is(err, ErrRepeat) {
			n, info, err = s.get(ctx, key, off, p)
		}
		return err
	})
	if err != nil {
		return n, objstore.Info{}, err
	}
	info.Key = key
	return n, info, nil
}

var errNoVersion = errors.New("the response has no ETag or generation")

func (s *Store) get(ctx context.Context, key string, off int64, p []byte) (int, objstore.Info, error) {
	d, err := s.service.Get(ctx, key, off, int64(max(len(p), 1)))
	if errors.Is(err, ErrBeyondEnd) {
		d.Info, err = s.service.Stat(ctx, key)
		if err == nil && d.Size > off {
			err = ErrRepeat
		}
	} else if err == nil {
		defer d.Body.Close()
	}
	if err != nil {
		return 0, d.Info, err
	}
	first := int64(0) // where in the object the body starts; it stays 0 if the server ignores the range and sends everything
	if d.ContentRange != "" {
		var last int64
		if _, err := fmt.Sscanf(d.ContentRange, "bytes %d-%d/%d", &first, &last, &d.Size); err != nil || first < 0 || first > off || last >= d.Size {
			return 0, d.Info, fmt.Errorf("unexpected Content-Range %.100q", d.ContentRange)
		}
	}
	switch {
	case d.Version == "":
		return 0, d.Info, errNoVersion
	case d.Size < 0:
		return 0, d.Info, errors.New("the response does not state the object's size")
	case off >= d.Size:
		return 0, d.Info, nil
	}
	if _, err := io.CopyN(io.Discard, d.Body, off-first); err != nil {
		return 0, d.Info, err
	}
	n, err := io.ReadFull(d.Body, p[:min(int64(len(p)), d.Size-off)])
	return n, d.Info, err
}

// Delete implements objstore.Store.
func (s *Store) Delete(t *task.T, key string, until clock.Instant) (err error) {
	defer wrap(&err, "delete", key)
	if err := objstore.CheckKey(key); err != nil {
		return err
	}
	err = write(t, until, func() error {
		return call(t, until, nil, func(ctx context.Context) error { return s.service.Delete(ctx, key) })
	})
	if errors.Is(err, objstore.ErrNotExist) {
		return nil
	}
	return err
}

// List implements objstore.Store. It leaves out names that are not valid keys, such as folder markers.
func (s *Store) List(t *task.T, prefix, token string, until clock.Instant) (page []objstore.Info, next string, err error) {
	defer wrap(&err, "list", prefix)
	if err := objstore.CheckPrefix(prefix); err != nil {
		return nil, "", err
	}
	var all []objstore.Info
	err = call(t, until, nil, func(ctx context.Context) (err error) {
		all, next, err = s.service.List(ctx, prefix, token)
		if errors.Is(err, objstore.ErrNotExist) {
			return ErrNotListing
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}
	for _, info := range all {
		if info.Key == "" || info.Size < 0 {
			return nil, "", fmt.Errorf("%w: %w", objstore.ErrUnavailable, ErrNotListing)
		}
		if strings.HasPrefix(info.Key, prefix) && objstore.CheckKey(info.Key) == nil {
			page = append(page, info)
		}
	}
	return page, next, nil
}

// ETagVersion returns the version that an ETag stands for. Services differ in where they quote ETags.
func ETagVersion(etag string) objstore.Version { return objstore.Version(strings.Trim(etag, `"`)) }

// InfoOf collects the optional fields of an SDK's response. A missing size becomes -1.
func InfoOf(key *string, size *int64, etag *string, modified *time.Time) objstore.Info {
	info := objstore.Info{Size: -1}
	if key != nil {
		info.Key = *key
	}
	if size != nil {
		info.Size = *size
	}
	if etag != nil {
		info.Version = ETagVersion(*etag)
	}
	if modified != nil {
		info.ModMillis = modified.UnixMilli()
	}
	return info
}

func wrap(err *error, op, key string) {
	if *err != nil {
		*err = fmt.Errorf("%s %s: %w", op, key, *err)
	}
}
