package s3store

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"

	"github.com/minio/minio-go/v7"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

const chunkBytes = 1 << 20

// Put implements objstore.Store. It reads body twice: first to compute Content-MD5, which lets the server
// reject a damaged upload, and then to send it.
func (s *Store) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, until clock.Instant) (version objstore.Version, err error) {
	defer wrap(&err, "put", key)
	if err := objstore.CheckPut(key, body, cond); err != nil {
		return "", err
	}
	u := newUpload(t, body)
	sum, err := u.checksum(until)
	if err != nil {
		return "", err
	}
	opts := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}
	if cond.Absent {
		opts.SetMatchETagExcept("*")
	} else if cond.Match != "" {
		opts.SetMatchETag(string(cond.Match))
	}
	err = s.call(t, until, u.fill, func(ctx context.Context, c *minio.Core) error {
		info, err := c.PutObject(ctx, s.bucket, key, &uploadReader{ctx: ctx, u: u}, u.size, sum, "", opts)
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

func (u *upload) checksum(until clock.Instant) (string, error) {
	hash, buf := md5.New(), <-u.free
	for off := int64(0); off < u.size; off += chunkBytes {
		p := buf[:min(u.size-off, chunkBytes)]
		if err := expired(u.t, until); err != nil {
			return "", err
		}
		if err := objstore.ReadFull(u.t, u.body, p, off); err != nil {
			return "", err
		}
		hash.Write(p)
	}
	u.free <- buf
	return base64.StdEncoding.EncodeToString(hash.Sum(nil)), nil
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
	u.t.Wake() // the other buffer may be free too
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
