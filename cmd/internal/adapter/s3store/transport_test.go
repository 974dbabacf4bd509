package s3store

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

func useStore(s *Store) (err error) {
	run(func(t *task.T) { err = errors.Join(everyCall(t, s, time.Minute)...) })
	return err
}

func TestTheCABundleIsTrustedForTheBucketAndForSTS(t *testing.T) {
	bucket, sts := httptest.NewTLSServer(&fakeS3{objects: map[string][]byte{}}), httptest.NewTLSServer(http.HandlerFunc(issueCredentials))
	defer bucket.Close()
	defer sts.Close()
	if err := useStore(open(t, bucket.URL)); !strings.Contains(fmt.Sprint(err), "certificate") {
		t.Errorf("without a bundle: %v", err)
	}
	bundle := file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bucket.Certificate().Raw})))
	for variable, line := range map[string]string{bundle: "", "": "ca_bundle=" + bundle + "\n"} {
		profiles := file(t, "[default]\n"+line+keyPair("testkey")+"[profile role]\n"+line+"role_arn=r\nsource_profile=default\n")
		setEnvironment(t, "AWS_CA_BUNDLE", variable, "AWS_CONFIG_FILE", profiles, "AWS_ENDPOINT_URL_STS", sts.URL)
		plain, role := openWith(t, Config{Endpoint: bucket.URL}), openWith(t, Config{Endpoint: bucket.URL, Profile: "role"})
		value, err := role.credentials.get(t.Context())
		if err = errors.Join(err, useStore(plain)); err != nil || value.AccessKeyID != "testkey+r" {
			t.Errorf("AWS_CA_BUNDLE=%s: key %q, error %v", variable, value.AccessKeyID, err)
		}
	}
	for _, bad := range []string{bundle + ".missing", file(t, "text")} {
		setEnvironment(t, "AWS_CA_BUNDLE", bad)
		if _, err := New(Config{Bucket: "bucket", Endpoint: bucket.URL}); !strings.Contains(fmt.Sprint(err), bad) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestAddressingStyles(t *testing.T) {
	setEnvironment(t, "AWS_ACCESS_KEY_ID", "testkey", "AWS_SECRET_ACCESS_KEY", "testsecret")
	for style, host := range map[string]string{"auto": "s3.test:9000", "path": "s3.test:9000", "virtual": "bucket.s3.test:9000"} {
		fake := &fakeS3{objects: map[string][]byte{}}
		server := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if style == "virtual" {
				r.URL.Path = "/bucket" + r.URL.Path
			}
			if r.Host != host || strings.TrimSuffix(r.URL.Path, "k") != "/bucket/" {
				t.Errorf("%s: a request for %s%s", style, r.Host, r.RequestURI)
			}
			fake.ServeHTTP(w, r)
		})
		s := openWith(t, Config{Endpoint: "http://s3.test:9000", AddressingStyle: style})
		s.transport.Proxy = nil
		s.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", strings.TrimPrefix(server, "http://"))
		}
		if err := useStore(s); err != nil {
			t.Errorf("%s: %v", style, err)
		}
	}
}

func TestEveryPutAsksForSSEKMSAndTheStoreMustConfirmIt(t *testing.T) {
	const header = "X-Amz-Server-Side-Encryption"
	setEnvironment(t, "AWS_ACCESS_KEY_ID", "testkey", "AWS_SECRET_ACCESS_KEY", "testsecret")
	for applied, want := range map[string]string{"aws:kms": "<nil>", "AES256": "did not confirm", "": "did not confirm"} {
		fake := &fakeS3{objects: map[string][]byte{}}
		server := serve(t, func(w http.ResponseWriter, r *http.Request) {
			// Only a PUT may carry the encryption headers, because Amazon S3 rejects them on a GET.
			if asked := r.Header.Get(header) == "aws:kms" && r.Header.Get(header+"-Aws-Kms-Key-Id") == "alias/k"; asked != (r.Method == http.MethodPut) {
				t.Errorf("%s has the headers %v", r.Method, r.Header)
			}
			w.Header().Set(header, applied)
			fake.ServeHTTP(w, r)
		})
		if err := useStore(openWith(t, Config{Endpoint: server, KMSKeyID: "alias/k"})); !strings.Contains(fmt.Sprint(err), want) || objstore.Rejected(err) {
			t.Errorf("the store applies %q: %v", applied, err)
		}
	}
}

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
			s, began := open(t, "http://127.0.0.1:1"), time.Now()
			s.transport.RegisterProtocol("http", slowServer{seconds})
			err := s.attempt(t.Context(), func(ctx context.Context, c *minio.Core) error {
				body := strings.NewReader(strings.Repeat("x", 500<<10))
				_, err := c.PutObject(ctx, "bucket", "k", body, body.Size(), "", "", minio.PutObjectOptions{DisableContentSha256: true})
				return err
			})
			if took := time.Since(began); !errors.Is(err, want) || took > time.Duration(seconds)*time.Second+stallTimeout {
				t.Errorf("a server that works for %d s: %v after %v", seconds, err, took)
			}
		})
	}
}

func TestABrokenDownloadReturnsTheBytesThatArrived(t *testing.T) {
	s := open(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", fakeTime.Format(http.TimeFormat))
		w.Header().Set("Content-Length", "10")
		fmt.Fprint(w, "0123")
	}))
	run(func(tk *task.T) {
		p := make([]byte, 10)
		if n, _, err := s.Get(tk, "k", 0, p, clock.Never); string(p[:n]) != "0123" || !errors.Is(err, objstore.ErrUnavailable) {
			t.Errorf("%q, %v", p[:n], err)
		}
	})
}
