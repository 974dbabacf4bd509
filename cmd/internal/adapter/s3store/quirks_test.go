package s3store

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/cmd/internal/testsize"
	"seedlog/disk/objstore"
	"seedlog/disk/objstore/storetest"
)

// quirky returns a store on a fakeS3. The function `before` sees one request at a time, and may change it, or
// return a status and a code to fail it.
func quirky(tb testing.TB, fake *fakeS3, before func(r *http.Request) (int, string)) store {
	var mu sync.Mutex
	fake.objects = map[string][]byte{}
	return open(tb, serve(tb, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		status, code := before(r)
		mu.Unlock()
		if status != 0 {
			s3Error(w, status, code)
		} else {
			fake.ServeHTTP(w, r)
		}
	}))
}

func TestConformanceOfAStoreThatWantsUnquotedETags(t *testing.T) {
	testsize.FullOnly(t)
	storetest.Run(t, func(tb testing.TB) storetest.Host {
		s := quirky(tb, &fakeS3{}, func(r *http.Request) (int, string) {
			if tag := r.Header.Get("If-Match"); tag != "" {
				r.Header.Set("If-Match", `"`+tag+`"`)
			}
			return 0, ""
		})
		return storetest.Host{Store: objstore.WithPrefix(s, "suite"), Run: run}
	})
}

func TestAStaleETagIsNeverSentUnquoted(t *testing.T) {
	s := quirky(t, &fakeS3{}, func(r *http.Request) (int, string) {
		if !strings.HasPrefix(r.Header.Get("If-Match"), `"`) {
			r.Header.Del("If-Match") // this store ignores a malformed header
		}
		return 0, ""
	})
	run(func(tk *task.T) {
		for _, cond := range []objstore.Condition{{}, objstore.IfVersion("stale"), objstore.IfVersion("stale")} {
			if _, err := s.Put(tk, "k", objstore.Bytes("x"), cond, clock.Never); errors.Is(err, objstore.ErrPrecondition) != (cond.Match != "") {
				t.Errorf("%+v: %v", cond, err)
			}
		}
	})
}

func TestAStoreThatAllowsOneWritePerKeyAndSecond(t *testing.T) {
	var last time.Time
	fake := &fakeS3{}
	s := quirky(t, fake, func(*http.Request) (int, string) {
		early := time.Since(last) < time.Second
		last = time.Now()
		if early {
			return http.StatusTooManyRequests, "TooManyRequests"
		}
		return 0, ""
	})
	run(func(tk *task.T) {
		version, err := s.Put(tk, "k", objstore.Bytes("one"), objstore.IfAbsent(), clock.Never)
		if err == nil {
			version, err = s.Put(tk, "k", struct{ objstore.Source }{objstore.Bytes("two")}, objstore.IfVersion(version), clock.Never)
		}
		err = errors.Join(err, s.Delete(tk, "k", clock.Never))
		if err != nil || `"`+string(version)+`"` != etag([]byte("two")) || len(fake.objects) > 0 {
			t.Errorf("version %s: %v", version, err)
		}
	})
}

func TestCRC32CIsUsedOnlyWhereItIsEnforced(t *testing.T) {
	for name, c := range map[string]struct {
		ignore bool
		status int // of each request with a CRC-32C
		code   string
		want   string
	}{
		"enforced":       {want: "small:md5 probe:crc probe:crc large:crc large:crc"},
		"ignored":        {ignore: true, want: "small:md5 probe:crc large:md5 large:md5"},
		"not supported":  {status: 501, code: "NotImplemented", want: "small:md5 probe:crc large:md5 large:md5"},
		"always refused": {status: 400, code: "BadDigest", want: "small:md5 probe:crc probe:crc large:md5 large:md5"},
		"unavailable":    {status: 503, code: "ServiceUnavailable", want: "small:md5 probe:crc large:md5 large:md5"},
	} {
		var sent []string
		s := quirky(t, &fakeS3{ignoreCRC: c.ignore}, func(r *http.Request) (int, string) {
			key := strings.TrimPrefix(r.URL.Path, "/bucket/")
			if r.Header.Get("Content-MD5") != "" {
				sent = append(sent, key+":md5")
				return 0, ""
			}
			sent = append(sent, key+":crc")
			return c.status, c.code
		})
		run(func(tk *task.T) {
			large := make(objstore.Bytes, 1<<20)
			_, err1 := s.Put(tk, "small", large[:100], objstore.Condition{}, clock.Never)
			_, err2 := s.Put(tk, "large", large, objstore.Condition{}, clock.Never)
			_, err3 := s.Put(tk, "large", struct{ objstore.Source }{large}, objstore.Condition{}, clock.Never)
			if got, err := strings.Join(sent, " "), errors.Join(err1, err2, err3); got != c.want || err != nil {
				t.Errorf("%s: sent %s: %v", name, got, err)
			}
		})
	}
}
