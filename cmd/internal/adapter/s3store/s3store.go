// Package s3store is an object store on S3 or a compatible server, through the AWS SDK.
package s3store

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// Config says which bucket a Service uses, and how to reach it.
type Config struct {
	Bucket string
	// Endpoint is an http or https URL without a path. Empty means [DefaultEndpoint].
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
	// Encryption, if set, is how the server must encrypt each new object: "AES256" or "aws:kms".
	Encryption string
	// KMSKeyID, if set, is the key with which the server must encrypt each new object (SSE-KMS).
	KMSKeyID string
}

// Service implements httpstore.Service on one S3 bucket.
type Service struct {
	cfg         Config // with the defaults filled in
	api         *s3.Client
	client      *httpstore.Client
	credentials *httpstore.Credentials[aws.Credentials]
	ifMatch     ifMatchForm
}

// New validates cfg and returns a Service. It sends no request and looks up no credentials.
func New(cfg Config) (*Service, error) {
	e, err := resolveEndpoint(cfg)
	if err != nil {
		return nil, err
	}
	id := identity{cfg.Profile, e.region, cfg.InstanceMetadata}
	client, err := newClient(!strings.HasPrefix(e.url, "http:"), id)
	if err != nil {
		return nil, err
	}
	cfg.Endpoint = cmp.Or(e.url, "Amazon S3")
	cfg.Region = e.region
	if cfg.KMSKeyID != "" {
		cfg.Encryption = string(types.ServerSideEncryptionAwsKms)
	}
	s := &Service{cfg: cfg, client: client, credentials: &httpstore.Credentials[aws.Credentials]{Lookup: id.lookup}}
	s.api = s3.New(s3.Options{
		// The SDK accepts only host labels as regions, but other servers have names such as my_site.
		Region: strings.ReplaceAll(e.region, "_", "-"), BaseEndpoint: optional(e.url), UsePathStyle: !e.virtual,
		Credentials: aws.CredentialsProviderFunc(s.credentials.Get), HTTPClient: client, Retryer: aws.NopRetryer{},
		// Many compatible servers lack trailing checksums and "Expect: 100-continue".
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired, ContinueHeaderThresholdBytes: -1,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}, s3.WithSigV4SigningRegion(e.region))
	return s, nil
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Close implements httpstore.Service.
func (s *Service) Close() {
	s.credentials.Stop()
	s.client.Transport.CloseIdleConnections()
}

// unsignedPayload spares the SHA-256 hash of an upload. The signature covers the upload's checksum instead.
func unsignedPayload(o *s3.Options) {
	o.APIOptions = append(o.APIOptions, v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)
}

// Put implements httpstore.Service.
func (s *Service) Put(ctx context.Context, key string, body httpstore.Body, cond objstore.Condition) (objstore.Version, error) {
	in := &s3.PutObjectInput{
		Bucket: &s.cfg.Bucket, Key: &key, ContentLength: &body.Size,
		ContentMD5: optional(base64.StdEncoding.EncodeToString(body.MD5)), ChecksumCRC32C: optional(base64.StdEncoding.EncodeToString(body.CRC32C)),
		ServerSideEncryption: types.ServerSideEncryption(s.cfg.Encryption), SSEKMSKeyId: optional(s.cfg.KMSKeyID),
	}
	if body.Size > 0 {
		in.Body = body.Reader
	}
	if body.CRC32C != nil {
		in.ChecksumAlgorithm = types.ChecksumAlgorithmCrc32c
	}
	bare, known := s.ifMatch.get()
	switch {
	case cond.Absent:
		in.IfNoneMatch = new("*")
	case cond.Match != "" && bare:
		in.IfMatch = new(string(cond.Match))
	case cond.Match != "":
		in.IfMatch = new(`"` + string(cond.Match) + `"`)
	}
	out, err := s.api.PutObject(ctx, in, unsignedPayload)
	err = s.classify(err)
	if cond.Match != "" && !known {
		err = s.learnIfMatch(ctx, key, cond.Match, bare, err)
	}
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(string(out.ServerSideEncryption), s.cfg.Encryption) {
		return "", fmt.Errorf("the store did not confirm %s encryption: use a store that supports it, or remove remote.storage.s3.sse.*", s.cfg.Encryption)
	}
	return httpstore.ETagVersion(aws.ToString(out.ETag)), nil
}

// Get implements httpstore.Service.
func (s *Service) Get(ctx context.Context, key string, off, n int64) (httpstore.Download, error) {
	out, err := s.api.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.cfg.Bucket, Key: &key, Range: new(fmt.Sprintf("bytes=%d-%d", off, off+n-1))})
	if err != nil {
		return httpstore.Download{}, s.classify(err)
	}
	info := httpstore.InfoOf(&key, out.ContentLength, out.ETag, out.LastModified)
	return httpstore.Download{Info: info, ContentRange: aws.ToString(out.ContentRange), Body: out.Body}, nil
}

// Stat implements httpstore.Service.
func (s *Service) Stat(ctx context.Context, key string) (objstore.Info, error) {
	out, err := s.api.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.cfg.Bucket, Key: &key})
	if _, ok := errors.AsType[*types.NotFound](err); ok { // the response has no body that could say what is missing
		return objstore.Info{}, httpstore.ErrRepeat
	} else if err != nil {
		return objstore.Info{}, s.classify(err)
	}
	return httpstore.InfoOf(&key, out.ContentLength, out.ETag, out.LastModified), nil
}

// Delete implements httpstore.Service.
func (s *Service) Delete(ctx context.Context, key string) error {
	_, err := s.api.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.cfg.Bucket, Key: &key})
	return s.classify(err)
}

// List implements httpstore.Service.
func (s *Service) List(ctx context.Context, prefix, token string) (page []objstore.Info, next string, err error) {
	out, err := s.api.ListObjectsV2(ctx, &s3.ListObjectsV2Input{
		Bucket: &s.cfg.Bucket, Prefix: &prefix, ContinuationToken: optional(token), MaxKeys: aws.Int32(objstore.MaxPage),
		EncodingType: types.EncodingTypeUrl, // a foreign object's name may have characters that XML forbids
	})
	if err != nil {
		return nil, "", s.classify(err)
	}
	truncated := aws.ToBool(out.IsTruncated)
	if truncated {
		next = aws.ToString(out.NextContinuationToken)
	}
	if aws.ToString(out.Name) == "" || (truncated && next == "") {
		return nil, "", httpstore.ErrNotListing
	}
	for _, o := range out.Contents {
		info := httpstore.InfoOf(o.Key, o.Size, o.ETag, o.LastModified)
		if key, err := url.QueryUnescape(info.Key); err == nil && out.EncodingType == types.EncodingTypeUrl {
			info.Key = key
		}
		page = append(page, info)
	}
	return page, next, nil
}
