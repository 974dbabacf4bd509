package objstore

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// firstReadBytes is how much ReadAll asks for before it knows an object's size.
const firstReadBytes = 64 << 10

// ReadAll reads a whole object, and fails if it has more than `limit` bytes. All bytes come from the same
// version of the object. An object of more than 64 KiB takes a second request.
func ReadAll(t *task.T, s Store, key string, limit int64, until clock.Instant) ([]byte, Info, error) {
	size := min(limit, firstReadBytes)
	for {
		p := make([]byte, size)
		n, info, err := s.Get(t, key, 0, p, until)
		switch {
		case err != nil:
			return nil, Info{}, err
		case info.Size > limit:
			return nil, info, fmt.Errorf("get %s: %w: the object has %d bytes, and the limit is %d", key, ErrInvalid, info.Size, limit)
		case info.Size <= size:
			return p[:n:n], info, nil
		}
		size = info.Size
	}
}

// ListAll returns all objects whose keys begin with prefix, sorted by key. timeout is for each page.
func ListAll(t *task.T, s Store, prefix string, timeout time.Duration) ([]Info, error) {
	var all []Info
	for token := ""; ; {
		page, next, err := s.List(t, prefix, token, t.Now().Add(timeout))
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		token = next
		if token == "" {
			slices.SortFunc(all, func(a, b Info) int { return strings.Compare(a.Key, b.Key) })
			return all, nil
		}
	}
}

// ReadFull fills p from a Source at off. It is for implementations of Put.
func ReadFull(t *task.T, body Source, p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	n, err := body.ReadAt(t, p, off)
	if n == len(p) && (err == nil || err == io.EOF) {
		return nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("reading the body at %d: %w", off+int64(n), err)
}

// WithPrefix returns a view of s that puts prefix + "/" in front of every key. prefix must be a valid key, or
// empty to return s itself.
func WithPrefix(s Store, prefix string) Store {
	if prefix == "" {
		return s
	}
	return prefixed{s, prefix + "/"}
}

type prefixed struct {
	s      Store
	prefix string
}

func (s prefixed) Put(t *task.T, key string, body Source, cond Condition, until clock.Instant) (Version, error) {
	return s.s.Put(t, s.prefix+key, body, cond, until)
}

func (s prefixed) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (int, Info, error) {
	n, info, err := s.s.Get(t, s.prefix+key, off, p, until)
	info.Key = strings.TrimPrefix(info.Key, s.prefix)
	return n, info, err
}

func (s prefixed) Delete(t *task.T, key string, until clock.Instant) error {
	return s.s.Delete(t, s.prefix+key, until)
}

func (s prefixed) List(t *task.T, prefix, token string, until clock.Instant) ([]Info, string, error) {
	page, next, err := s.s.List(t, s.prefix+prefix, token, until)
	for i := range page {
		page[i].Key = strings.TrimPrefix(page[i].Key, s.prefix)
	}
	return page, next, err
}
