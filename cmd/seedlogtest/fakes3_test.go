package seedlogtest_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seedlog/cmd/seedlogtest"
)

// fakeS3 is a minimal S3 server for benchmarks. To save CPU time it checks neither signatures nor checksums,
// and its listings are always empty.
type fakeS3 struct {
	url string
	// Each GET and each dropped upload is delayed by `latency` nanoseconds, plus size/bytesPerSecond seconds unless bytesPerSecond is 0.
	latency, bytesPerSecond atomic.Int64
	// If dropSegments is set, uploaded segments and packs are counted in `dropped` and discarded, so that they do not fill
	// the heap that this server shares with the broker.
	dropSegments atomic.Bool
	dropped      atomic.Int64

	mu      sync.Mutex
	objects map[string]fakeObject
	writes  int
}

type fakeObject struct {
	data []byte
	etag string
}

// startS3 starts a fakeS3 on the loopback interface. It returns the server, and the options that make a
// cluster use it.
func startS3(tb testing.TB) (*fakeS3, []seedlogtest.Option) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			tb.Setenv(name, "")
		}
	}
	tb.Setenv("AWS_ACCESS_KEY_ID", "testkey")
	tb.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
	tb.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s := &fakeS3{objects: map[string]fakeObject{}}
	server := httptest.NewServer(s)
	tb.Cleanup(server.Close)
	s.url = server.URL
	return s, []seedlogtest.Option{seedlogtest.Setting("remote.storage.s3.bucket", "bucket"), seedlogtest.Setting("remote.storage.s3.endpoint", s.url)}
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := s.readBody(r)
	if err != nil {
		return
	}
	fail := func(status int, code string) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	}
	s.mu.Lock()
	o, exists := s.objects[r.URL.Path]
	if r.Method == http.MethodGet && exists {
		s.mu.Unlock()
		s.get(w, r, o)
		return
	}
	defer s.mu.Unlock()
	switch match := r.Header.Get("If-Match"); {
	case r.URL.Query().Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult><Name>bucket</Name></ListBucketResult>")
	case r.Method == http.MethodDelete:
		delete(s.objects, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case r.Method != http.MethodPut:
		fail(http.StatusNotFound, "NoSuchKey")
	case exists && r.Header.Get("If-None-Match") == "*", match != "" && match != o.etag:
		fail(http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		s.writes++
		s.objects[r.URL.Path] = fakeObject{body, fmt.Sprintf(`"%d"`, s.writes)}
		w.Header().Set("ETag", s.objects[r.URL.Path].etag)
	}
}

func (s *fakeS3) readBody(r *http.Request) ([]byte, error) {
	if s.dropSegments.Load() && (strings.HasSuffix(r.URL.Path, ".log") || strings.Contains(r.URL.Path, "/packs/")) {
		ends := time.Now().Add(s.delay(r.ContentLength))
		n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, r.Body, make([]byte, 256<<10))
		time.Sleep(time.Until(ends))
		s.dropped.Add(n)
		return nil, err
	}
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	return body, err
}

// delay returns how long a request takes that transfers the given bytes.
func (s *fakeS3) delay(bytes int64) time.Duration {
	delay := time.Duration(s.latency.Load())
	if rate := s.bytesPerSecond.Load(); rate > 0 {
		delay += time.Duration(bytes) * time.Second / time.Duration(rate)
	}
	return delay
}

func (s *fakeS3) get(w http.ResponseWriter, r *http.Request, o fakeObject) {
	first := 0
	last := len(o.data)
	// The error is ignored: without a Range header, first and last already cover the whole object.
	_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last)
	time.Sleep(s.delay(int64(min(last, len(o.data)) - first)))
	w.Header().Set("ETag", o.etag)
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(o.data))
}

// segments returns the sizes of the remote segments by path.
func (s *fakeS3) segments() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := map[string]int{}
	for path, o := range s.objects {
		if strings.HasSuffix(path, ".log") {
			sizes[path] = len(o.data)
		}
	}
	return sizes
}
