// Package azurestore is an object store on Azure Blob Storage, through the Azure SDK. Objects are block blobs.
package azurestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// Config says which container a Service uses, and how to reach it.
type Config struct {
	Account, Container string
	// Endpoint is the URL of the account's blob service. Empty means [DefaultEndpoint].
	Endpoint string
	// At most one of these is set. Without any, $AZURE_STORAGE_KEY or $AZURE_STORAGE_SAS_TOKEN applies.
	AccountKey, SASToken string
	WorkloadIdentity     bool
}

// DefaultEndpoint returns the endpoint of an account in Azure's public cloud.
func DefaultEndpoint(account string) string { return "https://" + account + ".blob.core.windows.net" }

// Service implements httpstore.Service on one container.
type Service struct {
	url    string // of the container
	api    *container.Client
	client *httpstore.Client
	tokens *tokenCache
}

// New validates cfg and returns a Service. It sends no request.
func New(cfg Config) (*Service, error) {
	s := &Service{url: cmp.Or(cfg.Endpoint, DefaultEndpoint(cfg.Account)) + "/" + cfg.Container, client: httpstore.NewClient(), tokens: &tokenCache{}}
	var err error
	s.api, err = s.connect(cfg, azcore.ClientOptions{Transport: s.client, Retry: policy.RetryOptions{MaxRetries: -1}})
	return s, err
}

// Close implements httpstore.Service.
func (s *Service) Close() {
	s.tokens.Stop()
	s.client.Transport.CloseIdleConnections()
}

// sizedBody lets the SDK find a body's size by seeking to its end and back. The SDK does not seek after reading,
// because it does not retry.
type sizedBody struct {
	httpstore.Body
	pos int64
}

func (b *sizedBody) Seek(off int64, whence int) (int64, error) {
	switch whence {
	case io.SeekStart:
		b.pos = off
	case io.SeekEnd:
		b.pos = b.Size + off
	}
	return b.pos, nil
}

func (b *sizedBody) Close() error { return nil }

// Put implements httpstore.Service. The body must have an MD5 hash, because Azure does not know CRC-32C.
func (s *Service) Put(ctx context.Context, key string, body httpstore.Body, cond objstore.Condition) (objstore.Version, error) {
	var conditions blob.ModifiedAccessConditions
	if cond.Absent {
		conditions.IfNoneMatch = new(azcore.ETagAny)
	} else if cond.Match != "" {
		conditions.IfMatch = new(azcore.ETag(`"` + cond.Match + `"`))
	}
	out, err := s.api.NewBlockBlobClient(key).Upload(ctx, &sizedBody{Body: body}, &blockblob.UploadOptions{
		TransactionalValidation: blob.TransferValidationTypeMD5(body.MD5), AccessConditions: &blob.AccessConditions{ModifiedAccessConditions: &conditions},
	})
	return httpstore.InfoOf(nil, nil, (*string)(out.ETag), nil).Version, s.classify(err)
}

// Get implements httpstore.Service.
func (s *Service) Get(ctx context.Context, key string, off, n int64) (httpstore.Download, error) {
	out, err := s.api.NewBlobClient(key).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: off, Count: n}})
	if err != nil {
		return httpstore.Download{}, s.classify(err)
	}
	info := httpstore.InfoOf(&key, out.ContentLength, (*string)(out.ETag), out.LastModified)
	return httpstore.Download{Info: info, ContentRange: *cmp.Or(out.ContentRange, new("")), Body: out.Body}, nil
}

// Stat implements httpstore.Service.
func (s *Service) Stat(ctx context.Context, key string) (objstore.Info, error) {
	out, err := s.api.NewBlobClient(key).GetProperties(ctx, nil)
	return httpstore.InfoOf(&key, out.ContentLength, (*string)(out.ETag), out.LastModified), s.classify(err)
}

// Delete implements httpstore.Service.
func (s *Service) Delete(ctx context.Context, key string) error {
	_, err := s.api.NewBlobClient(key).Delete(ctx, nil)
	return s.classify(err)
}

// List implements httpstore.Service.
func (s *Service) List(ctx context.Context, prefix, token string) (page []objstore.Info, next string, err error) {
	options := &container.ListBlobsFlatOptions{Prefix: &prefix, MaxResults: new(int32(objstore.MaxPage))}
	if token != "" {
		options.Marker = &token
	}
	out, err := s.api.NewListBlobsFlatPager(options).NextPage(ctx)
	if err != nil {
		return nil, "", s.classify(err)
	}
	if out.ContainerName == nil || out.Segment == nil {
		return nil, "", httpstore.ErrNotListing
	}
	for _, item := range out.Segment.BlobItems {
		p := cmp.Or(item.Properties, &container.BlobProperties{})
		page = append(page, httpstore.InfoOf(item.Name, p.ContentLength, (*string)(p.ETag), p.LastModified))
	}
	return page, *cmp.Or(out.NextMarker, new("")), nil
}

// classify maps an error of the SDK, which may be nil, to an error of an httpstore.Service.
func (s *Service) classify(err error) error {
	r, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		return err
	}
	detail := fmt.Sprintf("HTTP %d %.100q", r.StatusCode, r.ErrorCode)
	switch code := bloberror.Code(r.ErrorCode); {
	case code == bloberror.BlobNotFound && r.StatusCode == http.StatusNotFound:
		return objstore.ErrNotExist
	case code == bloberror.ContainerNotFound, code == bloberror.ContainerBeingDeleted:
		return fmt.Errorf("%w: %s: %s", objstore.ErrNoBucket, s.url, detail)
	case code == bloberror.BlobAlreadyExists, code == bloberror.ConditionNotMet:
		return fmt.Errorf("%w: %s", objstore.ErrPrecondition, detail)
	case code == bloberror.ServerBusy:
		return fmt.Errorf("%w: %s", objstore.ErrThrottled, detail)
	case r.StatusCode == http.StatusConflict, r.StatusCode == http.StatusPreconditionFailed: // a lease, an archived blob or an immutability policy
		return fmt.Errorf("%w: %s", objstore.ErrDenied, detail)
	}
	return httpstore.StatusError(r.StatusCode, detail)
}
