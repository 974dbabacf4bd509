// Package s3store is an object store on S3 or a compatible server, through minio-go.
//
// A request runs in a goroutine while its task is parked, so that a deadline or a stop cancels it.
package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// Config says which bucket a Store uses, and how to reach it.
type Config struct {
	Bucket string
	// Endpoint is an http or https URL without a path. Empty means Amazon S3.
	Endpoint string
	// Region defaults to the first of these that is set: $AWS_REGION, $AWS_DEFAULT_REGION, the region in an Amazon
	// Endpoint, or us-east-1.
	Region string
	// InstanceMetadata allows credentials from the EC2 instance metadata service.
	InstanceMetadata bool
	// Profile names a profile in AWS's shared files. If it is set, it takes precedence over credentials in the
	// environment, so that two stores in one process can have different identities.
	Profile string
	// AddressingStyle is "virtual" to put the bucket's name in the host name, or "path" to put it in the path.
	// With any other value, the style depends on the endpoint.
	AddressingStyle string
	// KMSKeyID, if set, is the key with which the server must encrypt each new object (SSE-KMS).
	KMSKeyID string
}

// Store implements objstore.Store on one S3 bucket.
type Store struct {
	bucket, region string
	endpoint       *url.URL
	transport      *http.Transport
	credentials    *credentialCache
	addressing     minio.BucketLookupType
	encryption     encrypt.ServerSide // nil leaves encryption to the bucket's default
}

var _ objstore.Store = (*Store)(nil)

// New validates cfg and returns a Store. It sends no request and looks up no credentials.
func New(cfg Config) (*Store, error) {
	if err := s3utils.CheckValidBucketName(cfg.Bucket); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", cfg.Bucket, err)
	}
	endpoint, err := url.Parse(cmp.Or(cfg.Endpoint, "https://s3.amazonaws.com"))
	if err != nil {
		return nil, fmt.Errorf("endpoint: %w", errors.Unwrap(err))
	}
	region := cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), s3utils.GetRegionFromURL(*endpoint), "us-east-1")
	id := identity{cfg.Profile, region, cfg.InstanceMetadata}
	transport, err := newTransport(endpoint.Scheme == "https", id)
	if err != nil {
		return nil, err
	}
	s := &Store{bucket: cfg.Bucket, region: region, endpoint: endpoint, transport: transport, credentials: &credentialCache{source: id}}
	switch cfg.AddressingStyle {
	case "path":
		s.addressing = minio.BucketLookupPath
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil {
			return nil, errors.New("virtual-host addressing needs an endpoint with a host name, not an IP address")
		}
		s.addressing = minio.BucketLookupDNS
	}
	if cfg.KMSKeyID != "" {
		if s.encryption, err = encrypt.NewSSEKMS(cfg.KMSKeyID, nil); err != nil {
			return nil, err
		}
	}
	if _, err := minio.NewCore(endpoint.Host, &minio.Options{Transport: transport}); err != nil {
		return nil, fmt.Errorf("endpoint: %w", err)
	}
	return s, nil
}

// Close closes the idle connections, and ends a lookup of credentials that is still running.
func (s *Store) Close() {
	s.credentials.stop()
	s.transport.CloseIdleConnections()
}

// Get implements objstore.Store.
func (s *Store) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (n int, info objstore.Info, err error) {
	defer wrap(&err, "get", key)
	if err := objstore.CheckGet(key, off); err != nil {
		return 0, info, err
	}
	err = s.call(t, until, nil, func(ctx context.Context, c *minio.Core) (err error) {
		var o minio.ObjectInfo
		if n, o, err = s.get(ctx, c, key, off, p); errors.Is(err, errChanged) {
			n, o, err = s.get(ctx, c, key, off, p)
		}
		if err == nil {
			info = infoOf(o)
			err = checkVersion(info.Version)
		}
		return err
	})
	return n, info, err
}

// errChanged means that the server rejected a read as beyond the object's end, but the follow-up request for
// the object's size showed that it has grown since.
var errChanged = errors.New("the object changed during the request")

func (s *Store) get(ctx context.Context, c *minio.Core, key string, off int64, p []byte) (int, minio.ObjectInfo, error) {
	var opts minio.GetObjectOptions
	if err := opts.SetRange(off, off+int64(max(len(p), 1))-1); err != nil {
		return 0, minio.ObjectInfo{}, err
	}
	body, o, header, err := c.GetObject(ctx, s.bucket, key, opts)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		if o, err = c.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{}); err == nil && o.Size > off {
			err = errChanged
		}
		return 0, o, err
	} else if err != nil {
		return 0, o, err
	}
	defer body.Close()
	first := int64(0) // where in the object the body starts; it stays 0 if the server ignores the range and sends everything
	if r := header.Get("Content-Range"); r != "" {
		var last int64
		if _, err := fmt.Sscanf(r, "bytes %d-%d/%d", &first, &last, &o.Size); err != nil || first < 0 || first > off {
			return 0, o, errors.New("unexpected Content-Range " + strconv.Quote(r))
		}
	}
	if o.Size < 0 {
		return 0, o, errors.New("the response does not state the object's size")
	}
	if off >= o.Size {
		return 0, o, nil
	}
	if _, err := io.CopyN(io.Discard, body, off-first); err != nil {
		return 0, o, err
	}
	n, err := io.ReadFull(body, p[:min(int64(len(p)), o.Size-off)])
	return n, o, err
}

// Delete implements objstore.Store.
func (s *Store) Delete(t *task.T, key string, until clock.Instant) (err error) {
	defer wrap(&err, "delete", key)
	if err := objstore.CheckKey(key); err != nil {
		return err
	}
	err = s.call(t, until, nil, func(ctx context.Context, c *minio.Core) error {
		return c.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{})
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
	var result minio.ListBucketV2Result
	err = s.call(t, until, nil, func(_ context.Context, c *minio.Core) (err error) {
		if result, err = c.ListObjectsV2(s.bucket, prefix, "", token, "", objstore.MaxPage); err == nil && result.Name == "" {
			return errors.New("the response is not a listing")
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}
	for _, o := range result.Contents {
		if strings.HasPrefix(o.Key, prefix) && objstore.CheckKey(o.Key) == nil {
			page = append(page, infoOf(o))
		}
	}
	if result.IsTruncated {
		next = result.NextContinuationToken
	}
	return page, next, nil
}

func infoOf(o minio.ObjectInfo) objstore.Info {
	return objstore.Info{Key: o.Key, Size: o.Size, Version: objstore.Version(strings.Trim(o.ETag, `"`)), ModMillis: o.LastModified.UnixMilli()}
}

func checkVersion(v objstore.Version) error {
	if v == "" {
		return errors.New("the response has no ETag")
	}
	return nil
}

func wrap(err *error, op, key string) {
	if *err != nil {
		*err = fmt.Errorf("%s %s: %w", op, key, *err)
	}
}
