package s3store

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// classify maps an error of the SDK, which may be nil, to an error of an httpstore.Service.
func (s *Service) classify(err error) error {
	r, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || r.HTTPStatusCode() < http.StatusMultipleChoices {
		return cause(err)
	}
	status := r.HTTPStatusCode()
	code := ""
	message := ""
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		code, message = e.ErrorCode(), e.ErrorMessage()
	}
	var kind error
	detail := fmt.Sprintf("HTTP %d %.100s: %.500q", status, code, message)
	switch {
	// The status alone proves nothing, because a missing bucket and a proxy also give 404. Callers give up the records
	// of an object that does not exist.
	case status == http.StatusNotFound && code == "NoSuchKey":
		return objstore.ErrNotExist
	case code == "NoSuchBucket", code == "InvalidBucketName":
		kind = objstore.ErrNoBucket
		detail = fmt.Sprintf("%s at %s: %s", s.cfg.Bucket, s.cfg.Endpoint, detail)
	case status/100 == 3, code == "AuthorizationHeaderMalformed", code == "InvalidRegion":
		kind = objstore.ErrNoBucket
		detail = fmt.Sprintf("%s is not in region %s at %s: %s", s.cfg.Bucket, s.cfg.Region, s.cfg.Endpoint, detail)
		if region := r.Response.Header.Get("X-Amz-Bucket-Region"); region != "" {
			detail += fmt.Sprintf("; the server names region %.50q", region)
		}
	case code == "SlowDown", strings.HasSuffix(code, "ThrottlingException"):
		kind = objstore.ErrThrottled
	case code == "ExpiredToken", code == "InvalidToken", code == "TokenRefreshRequired", status == http.StatusBadRequest && strings.HasPrefix(code, "KMS."):
		kind = objstore.ErrDenied
	case status == http.StatusBadRequest && (strings.Contains(code, "Digest") || strings.Contains(code, "Checksum")):
		kind = httpstore.ErrChecksum
	default:
		return httpstore.StatusError(status, detail)
	}
	return fmt.Errorf("%w: %s", kind, detail)
}

// cause removes the layers that the SDK wraps around a failure of the network or the credentials.
func cause(err error) error {
	if e, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		return e.Err
	}
	for errors.Is(errors.Unwrap(err), objstore.ErrDenied) && errors.Unwrap(err) != objstore.ErrDenied {
		err = errors.Unwrap(err)
	}
	return err
}
