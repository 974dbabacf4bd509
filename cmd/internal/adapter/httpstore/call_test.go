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

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// slowServer takes a second for each KiB of a request's body, and hangs after the given number of seconds.
type slowServer struct{ seconds int }

func (s slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	for range s.seconds {
		if _, err := io.CopyN(io.Discard, r.Body, 1<<10); err == io.EOF && r.Context().Err() == nil {
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		}
		select {
		case <-time.After(time.Second):
		case <-r.Context().Done():
		}
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAnUploadIsCutOffOnlyWhenItStandsStill(t *testing.T) {
	for seconds, want := range map[int]error{1000: nil, 100: objstore.ErrTimeout} {
		synctest.Test(t, func(t *testing.T) {
			client, began := NewClient(), time.Now()
			client.Transport.RegisterProtocol("http", slowServer{seconds})
			err := attempt(t.Context(), new(transfer), func(ctx context.Context) error {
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

func TestProgressRenewsTheDeadlineOfACall(t *testing.T) {
	for name, test := range map[string]struct {
		works, timeout, took int // in seconds
		want                 error
	}{
		"slow":     {works: 1000, timeout: 20, took: 500},
		"frozen":   {works: 32, timeout: 20, took: 31 + 20, want: objstore.ErrTimeout},
		"dripping": {works: 1000, timeout: 10, took: 10, want: objstore.ErrTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, began := NewClient(), time.Now()
			client.Transport.RegisterProtocol("http", slowServer{test.works})
			live.Main(live.New(live.Options{}), func(tk *task.T) {
				err := call(tk, tk.Now().Add(time.Duration(test.timeout)*time.Second), nil, func(ctx context.Context) error {
					req, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1:1", strings.NewReader(strings.Repeat("x", 500<<10)))
					_, err := client.Do(req)
					return err
				})
				if took := time.Since(began); !errors.Is(err, test.want) || int(took.Seconds()) != test.took {
					t.Errorf("%s: %v after %v, want %v after %d s", name, err, took, test.want, test.took)
				}
			})
		})
	}
}
