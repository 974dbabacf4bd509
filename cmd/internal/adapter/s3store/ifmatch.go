package s3store

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
)

// ifMatchForm is how the server wants the ETag in the If-Match header of a PUT. HTTP requires quotes, but some
// versions of Ceph compare the header with the bare ETag.
type ifMatchForm struct {
	mu    sync.Mutex
	bare  bool
	known bool // a write in this form has succeeded
}

func (f *ifMatchForm) get() (bare, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bare, f.known
}

func (f *ifMatchForm) set(bare, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.known {
		f.bare = bare
		f.known = known
	}
}

// learnIfMatch takes the result of a PUT with If-Match in the given form, and returns the error to report. It changes
// the form only if the server has refused the object's current ETag. Trying both forms after every refusal would
// overwrite newer objects on a server that ignores a malformed header.
func (s *Service) learnIfMatch(ctx context.Context, key string, sent objstore.Version, bare bool, result error) error {
	if result == nil {
		s.ifMatch.set(bare, true)
	}
	if !errors.Is(result, objstore.ErrPrecondition) {
		return result
	}
	switch info, err := s.Stat(ctx, key); {
	case err != nil && !errors.Is(err, httpstore.ErrRepeat):
		return err
	case err != nil, info.Version != sent:
		return result
	}
	s.ifMatch.set(!bare, false)
	return fmt.Errorf("%w: it refuses the object's current ETag in If-Match, both quoted and unquoted", httpstore.ErrRepeat)
}
