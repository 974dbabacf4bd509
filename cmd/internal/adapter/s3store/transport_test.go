package s3store

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

func useStore(s store) (err error) {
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
		value, err := role.service.credentials.Get(t.Context())
		err = errors.Join(err, useStore(plain))
		if err != nil || value.AccessKeyID != "testkey+r" {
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
			if r.Host != host || strings.TrimRight(r.URL.Path, "/k") != "/bucket" {
				t.Errorf("%s: a request for %s%s", style, r.Host, r.RequestURI)
			}
			fake.ServeHTTP(w, r)
		})
		s := openWith(t, Config{Endpoint: "http://s3.test:9000", AddressingStyle: style})
		s.service.client.Transport.Proxy = nil
		s.service.client.Transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", strings.TrimPrefix(server, "http://"))
		}
		if err := useStore(s); err != nil {
			t.Errorf("%s: %v", style, err)
		}
	}
}

func TestEndpointsAreUsedAsGiven(t *testing.T) {
	for _, c := range []struct{ env, endpoint, region, want string }{
		{want: "bucket.s3.us-east-1.amazonaws.com us-east-1"},
		{region: "cn-north-1", want: "bucket.s3.cn-north-1.amazonaws.com.cn cn-north-1"},
		{endpoint: "https://s3.amazonaws.com", region: "af-south-1", want: "bucket.s3.af-south-1.amazonaws.com af-south-1"},
		{endpoint: "https://s3.eu-west-1.amazonaws.com", want: "bucket.s3.eu-west-1.amazonaws.com eu-west-1"},
		{endpoint: "https://s3-fips.us-gov-west-1.amazonaws.com", want: "bucket.s3-fips.us-gov-west-1.amazonaws.com us-gov-west-1"},
		{endpoint: "https://bucket.vpce-1a-2b.s3.eu-west-2.vpce.amazonaws.com", want: "bucket.bucket.vpce-1a-2b.s3.eu-west-2.vpce.amazonaws.com eu-west-2"},
		{endpoint: "https://store.elb.eu-west-1.amazonaws.com", want: "store.elb.eu-west-1.amazonaws.com us-east-1"},
		{endpoint: "http://set.test", region: "my_site", env: "AWS_ENDPOINT_URL_S3 http://s3.test", want: "set.test my_site"},
		{env: "AWS_ENDPOINT_URL_S3 http://s3.test/ AWS_ENDPOINT_URL http://all.test", want: "s3.test us-east-1"},
		{env: "AWS_ENDPOINT_URL http://all.test AWS_REGION auto", want: "all.test auto"},
		{env: "AWS_ENDPOINT_URL_S3 http://s3.test AWS_IGNORE_CONFIGURED_ENDPOINT_URLS true", want: "bucket.s3.us-east-1.amazonaws.com us-east-1"},
	} {
		setEnvironment(t, append(strings.Fields(c.env), "AWS_ACCESS_KEY_ID", "testkey", "AWS_SECRET_ACCESS_KEY", "testsecret")...)
		s, got := openWith(t, Config{Endpoint: c.endpoint, Region: c.region}), ""
		s.service.client.Transport.Proxy = func(r *http.Request) (*url.URL, error) { // it runs before any lookup or connection
			got = r.URL.Host + " " + strings.Split(r.Header.Get("Authorization"), "/")[2]
			return nil, errors.New("not sent")
		}
		if err := s.service.Delete(t.Context(), "k"); got != c.want {
			t.Errorf("%+v: %s (%v)", c, got, err)
		}
	}
	setEnvironment(t, "AWS_ENDPOINT_URL_S3", "http://a:hunter2@127.0.0.1")
	if _, err := New(Config{Bucket: "bucket"}); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("an endpoint with a password: %v", err)
	}
}

func TestEveryPutAsksForEncryptionAndTheStoreMustConfirmIt(t *testing.T) {
	const header = "X-Amz-Server-Side-Encryption"
	setEnvironment(t, "AWS_ACCESS_KEY_ID", "testkey", "AWS_SECRET_ACCESS_KEY", "testsecret")
	for algorithm, cfg := range map[string]Config{"aws:kms": {KMSKeyID: "alias/k"}, "AES256": {Encryption: "AES256"}} {
		for _, applied := range []string{"aws:kms", "AES256", ""} {
			fake := &fakeS3{objects: map[string][]byte{}}
			cfg.Endpoint = serve(t, func(w http.ResponseWriter, r *http.Request) {
				// Only a PUT may carry the encryption headers, because Amazon S3 rejects them on a GET.
				if asked := r.Header.Get(header) == algorithm && r.Header.Get(header+"-Aws-Kms-Key-Id") == cfg.KMSKeyID; asked != (r.Method == http.MethodPut) {
					t.Errorf("%s has the headers %v", r.Method, r.Header)
				}
				w.Header().Set(header, applied)
				fake.ServeHTTP(w, r)
			})
			err := useStore(openWith(t, cfg))
			unconfirmed := strings.Contains(fmt.Sprint(err), "did not confirm")
			if (applied == algorithm && err != nil) || (applied != algorithm && !unconfirmed) || objstore.Rejected(err) {
				t.Errorf("the store applies %q for %s: %v", applied, algorithm, err)
			}
		}
	}
}

func TestABrokenDownloadReturnsTheBytesThatArrived(t *testing.T) {
	s := open(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", fakeTime.Format(http.TimeFormat))
		w.Header().Set("ETag", `"v"`)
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
