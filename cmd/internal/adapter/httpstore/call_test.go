package httpstore

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/disk/objstore"
)

// slowServer takes a second for each KiB of a request's body, and hangs after the given number of seconds.
type slowServer struct{ seconds int }

func (s slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	for range s.seconds {
		if _, err := io.CopyN(io.Discard, r.Body, 1<<10); err == io.EOF && r.Context().Err() == nil {
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		}
		time.Sleep(time.Second)
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAnUploadIsCutOffOnlyWhenItStandsStill(t *testing.T) {
	for seconds, want := range map[int]error{1000: nil, 100: objstore.ErrTimeout} {
		synctest.Test(t, func(t *testing.T) {
			client, began := NewClient(), time.Now()
			client.Transport.RegisterProtocol("http", slowServer{seconds})
			err := attempt(t.Context(), func(ctx context.Context) error {
				req, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1:1", strings.NewReader(strings.Repeat("x", 500<<10)))
				_, err := client.Do(req)
				return err
			})
			if took := time.Since(began); !errors.Is(err, want) || took > time.Duration(seconds)*time.Second+stallTimeout {
				t.Errorf("a server that works for %d s: %v after %v", seconds, err, took)
			}
		})
	}
}
