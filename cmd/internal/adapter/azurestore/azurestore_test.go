package azurestore

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
	"seedlog/disk/objstore/storetest"
)

var serverFlag = flag.String("azure", "", "URL of the account \"test\" on a test server for the conformance suite, with the key "+testKey)

const testKey = "dGVzdHNlY3JldA=="

func run(main func(t *task.T)) { live.Main(live.New(live.Options{}), main) }

func open(tb testing.TB, cfg Config) *Service {
	cfg.Account, cfg.Container = "test", "bucket"
	s, err := New(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(s.Close)
	return s
}

// fakeAzure serves one container as the REST reference of Blob Storage describes it. It checks no signature.
type fakeAzure struct {
	mu    sync.Mutex
	blobs map[string][]byte
}

func (f *fakeAzure) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	fail := func(status int, code string) {
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	sum := md5.Sum(body)
	first := -1
	_, _ = fmt.Sscanf(r.Header.Get("X-Ms-Range"), "bytes=%d-", &first)
	data, exists := f.blobs[key]
	switch match, etag := r.Header.Get("If-Match"), fmt.Sprintf(`"%x"`, md5.Sum(data)); {
	case r.URL.Query().Get("comp") == "list":
		f.list(w, r.URL.Query().Get("prefix"), r.URL.Query().Get("marker"))
	case !exists && r.Method != http.MethodPut:
		fail(404, "BlobNotFound")
	case r.Method == http.MethodDelete:
		delete(f.blobs, key)
		w.WriteHeader(202)
	case first >= len(data):
		fail(416, "InvalidRange")
	case r.Method != http.MethodPut:
		r.Header.Set("Range", r.Header.Get("X-Ms-Range"))
		w.Header().Set("ETag", etag)
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	case err != nil, r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		fail(400, "Md5Mismatch")
	case exists && r.Header.Get("If-None-Match") == "*":
		fail(409, "BlobAlreadyExists")
	case match != "" && (!exists || match != etag):
		fail(412, "ConditionNotMet")
	default:
		f.blobs[key] = body
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sum))
		w.WriteHeader(201)
	}
}

func (f *fakeAzure) list(w io.Writer, prefix, marker string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f.blobs)), func(key string) bool { return !strings.HasPrefix(key, prefix) || key < marker })
	marker = ""
	if len(keys) > 500 {
		keys, marker = keys[:500], keys[500]
	}
	fmt.Fprint(w, `<EnumerationResults ContainerName="bucket"><Blobs>`)
	for _, key := range keys {
		fmt.Fprintf(w, "<Blob><Name>%s</Name><Properties><Last-Modified>%s</Last-Modified><Content-Length>%d</Content-Length></Properties></Blob>",
			key, time.Now().UTC().Format(http.TimeFormat), len(f.blobs[key]))
	}
	fmt.Fprintf(w, "</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", marker)
}

func TestConformance(t *testing.T) {
	storetest.Run(t, func(tb testing.TB) storetest.Host {
		fake := httptest.NewServer(&fakeAzure{blobs: map[string][]byte{}})
		tb.Cleanup(fake.Close)
		s := open(tb, Config{Endpoint: cmp.Or(*serverFlag, fake.URL), AccountKey: testKey})
		if *serverFlag != "" {
			if _, err := s.api.Create(tb.Context(), nil); err != nil && !bloberror.HasCode(err, bloberror.ContainerAlreadyExists) {
				tb.Fatal(err)
			}
		}
		return storetest.Host{Store: objstore.WithPrefix(httpstore.New(s, ""), rand.Text()), Run: run}
	})
}

func TestCredentialSources(t *testing.T) {
	var mu sync.Mutex
	var seen []string
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case strings.HasSuffix(r.URL.Path, "openid-configuration"):
			fmt.Fprintf(w,
				`{"issuer": "https://%s/tenant/v2.0", "authorization_endpoint": "https://%[1]s/tenant/a", "token_endpoint": "https://%[1]s/tenant/token"}`,
				r.Host)
		case r.URL.Path == "/tenant/token":
			seen = append(seen, "federation")
			fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, r.FormValue("client_assertion"))
		case r.URL.Path == "/managed":
			seen = append(seen, "metadata")
			fmt.Fprintf(w, `{"access_token": %q, "expires_on": "4102444800"}`, r.FormValue("client_id"))
		default:
			scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), ":")
			seen = append(seen, scheme+r.FormValue("sig"))
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	defer server.Close()
	ca, token := filepath.Join(t.TempDir(), "ca"), filepath.Join(t.TempDir(), "token")
	if err := errors.Join(os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
		os.WriteFile(token, []byte("pod"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		cfg       Config
		env, want string
	}{
		"no opt-in":             {Config{}, "AZURE_FEDERATED_TOKEN_FILE=" + token, ""},
		"key":                   {Config{}, "AZURE_STORAGE_KEY=" + testKey, "SharedKey test"},
		"SAS token":             {Config{}, "AZURE_STORAGE_SAS_TOKEN=?sv=1&sig=a%2Bb", "a+b"},
		"setting":               {Config{SASToken: "sv=1&sig=set"}, "AZURE_STORAGE_KEY=" + testKey, "set"},
		"federated identity":    {Config{WorkloadIdentity: true}, "AZURE_FEDERATED_TOKEN_FILE=" + token, "federation,Bearer pod"},
		"federation that fails": {Config{WorkloadIdentity: true}, "AZURE_FEDERATED_TOKEN_FILE=" + token + ".missing", ""},
		"managed identity":      {Config{WorkloadIdentity: true}, "AZURE_STORAGE_KEY=" + testKey, "metadata,Bearer client"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, entry := range append(strings.Fields("AZURE_STORAGE_KEY AZURE_STORAGE_SAS_TOKEN AZURE_FEDERATED_TOKEN_FILE AZURE_REGIONAL_AUTHORITY_NAME "+
				"AZURE_TENANT_ID=tenant AZURE_CLIENT_ID=client IDENTITY_HEADER=test IDENTITY_SERVER_THUMBPRINT"),
				"SSL_CERT_FILE="+ca, "AZURE_AUTHORITY_HOST="+server.URL, "IDENTITY_ENDPOINT="+server.URL+"/managed", c.env) {
				name, value, _ := strings.Cut(entry, "=")
				t.Setenv(name, value)
			}
			seen, c.cfg.Endpoint = nil, server.URL
			s := open(t, c.cfg)
			s.client.Transport.Proxy = func(r *http.Request) (*url.URL, error) {
				if "https://"+r.URL.Host != server.URL {
					t.Errorf("a request for %s", r.URL.Host)
					return nil, errors.New("not sent")
				}
				return nil, nil
			}
			err := s.Delete(t.Context(), "k")
			if got := strings.Join(seen, ","); got != c.want || (c.want != "" && err != nil) || (c.want == "" && !errors.Is(err, objstore.ErrDenied)) {
				t.Errorf("the server saw %q: %v", got, err)
			}
		})
	}
}
