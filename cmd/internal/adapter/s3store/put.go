package s3store

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"sync"

	"github.com/minio/minio-go/v7"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

const chunkBytes = 256 << 10

// Put implements objstore.Store. It sends Content-MD5, which lets the server reject a damaged upload. Unless
// body knows that hash, Put reads it twice.
func (s *Store) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, until clock.Instant) (version objstore.Version, err error) {
	defer wrap(&err, "put", key)
	if err := objstore.CheckPut(key, body, cond); err != nil {
		return "", err
	}
	if data, ok := body.(objstore.Bytes); ok {
		r, sum := &memoryReader{rest: data}, md5.Sum(data)
		defer r.detach()
		return s.send(t, key, payload{body.Size(), sum[:], func(context.Context) io.Reader { return r }, nil}, cond, until)
	}
	u := newUpload(t, body)
	sum, err := u.checksum(until)
	if err != nil {
		return "", err
	}
	open := func(ctx context.Context) io.Reader { return &uploadReader{ctx: ctx, u: u} }
	return s.send(t, key, payload{u.size, sum, open, u.fill}, cond, until)
}

// payload is the body of a PUT request.
type payload struct {
	size int64
	md5  []byte
	open func(context.Context) io.Reader
	step func() error // if not nil, Store.call runs it in the calling task after each wake-up, to supply more of the body
}

func (s *Store) send(t *task.T, key string, p payload, cond objstore.Condition, until clock.Instant) (version objstore.Version, err error) {
	opts := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}
	if cond.Absent {
		opts.SetMatchETagExcept("*")
	} else if cond.Match != "" {
		opts.SetMatchETag(string(cond.Match))
	}
	err = s.call(t, until, p.step, func(ctx context.Context, c *minio.Core) error {
		info, err := c.PutObject(ctx, s.bucket, key, p.open(ctx), p.size, base64.StdEncoding.EncodeToString(p.md5), "", opts)
		if version = objstore.Version(info.ETag); err != nil {
			return err
		}
		return checkVersion(version)
	})
	if cond.Match != "" && errors.Is(err, objstore.ErrNotExist) {
		return "", objstore.ErrPrecondition
	}
	return version, err
}

// memoryReader lets the HTTP client read an in-memory body directly. That avoids the chunk copies that the
// [upload] type makes for other bodies.
type memoryReader struct {
	mu   sync.Mutex
	rest []byte
}

func (r *memoryReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// detach makes r stop reading the caller's memory. Put calls it before returning, because the HTTP client may
// go on reading the body after a request has failed.
func (r *memoryReader) detach() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rest = nil
}

// upload passes the body of a Put in chunks from the calling task to the HTTP client's goroutine. It is needed
// because only the task may read the body.
type upload struct {
	t          *task.T
	body       objstore.Source
	size, off  int64
	free, full chan []byte
}

func newUpload(t *task.T, body objstore.Source) *upload {
	u := &upload{t: t, body: body, size: body.Size(), free: make(chan []byte, 2), full: make(chan []byte, 2)}
	u.free <- make([]byte, min(u.size, chunkBytes))
	if u.size > chunkBytes {
		u.free <- make([]byte, chunkBytes)
	}
	return u
}

func (u *upload) checksum(until clock.Instant) ([]byte, error) {
	if d, ok := u.body.(objstore.Digested); ok && d.MD5() != nil {
		return d.MD5(), nil
	}
	hash, buf := md5.New(), <-u.free
	for off := int64(0); off < u.size; off += chunkBytes {
		p := buf[:min(u.size-off, chunkBytes)]
		if err := expired(u.t, until); err != nil {
			return nil, err
		}
		if err := objstore.ReadFull(u.t, u.body, p, off); err != nil {
			return nil, err
		}
		hash.Write(p)
	}
	u.free <- buf
	return hash.Sum(nil), nil
}

// fill reads the next chunk if a buffer is free. It runs in the task.
func (u *upload) fill() error {
	if u.off == u.size || len(u.free) == 0 {
		return nil
	}
	p := (<-u.free)[:min(u.size-u.off, chunkBytes)]
	if err := objstore.ReadFull(u.t, u.body, p, u.off); err != nil {
		return err
	}
	u.off += int64(len(p))
	u.full <- p
	u.t.Wake() // makes Store.call run fill again at once, because the other buffer may be free too
	return nil
}

// uploadReader is the HTTP client's side of an upload.
type uploadReader struct {
	ctx         context.Context
	u           *upload
	chunk, rest []byte
	sent        int64
}

func (r *uploadReader) Read(p []byte) (int, error) {
	if r.sent == r.u.size {
		return 0, io.EOF
	}
	if len(r.rest) == 0 {
		if r.chunk != nil {
			r.u.free <- r.chunk
			r.chunk = nil
			r.u.t.Wake()
		}
		select {
		case r.chunk = <-r.u.full:
			r.rest = r.chunk
		case <-r.ctx.Done():
			return 0, r.ctx.Err()
		}
	}
	n := copy(p, r.rest)
	r.rest, r.sent = r.rest[n:], r.sent+int64(n)
	return n, nil
}
