package gcsstore

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/disk/objstore"
	"seedlog/disk/objstore/storetest"
)

var serverFlag = flag.String("gcs", "", "http URL of a test server for the conformance suite, with a bucket \"bucket\"")

func run(main func(t *task.T)) { live.Main(live.New(live.Options{}), main) }

func open(tb testing.TB, cfg Config) *Service {
	cfg.Bucket = "bucket"
	s, err := New(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(s.Close)
	return s
}

// fakeGCS serves one bucket as the reference of the JSON API describes it.
type fakeGCS struct {
	mu          sync.Mutex
	data        map[string][]byte
	generations map[string]int
	writes      int
}

func (f *fakeGCS) resource(key string) map[string]any {
	return map[string]any{"name": key, "generation": fmt.Sprint(f.generations[key]), "size": fmt.Sprint(len(f.data[key])), "updated": time.Now()}
}

func (f *fakeGCS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key, named := strings.CutPrefix(r.URL.Path, "/storage/v1/b/bucket/o/")
	query, first := r.URL.Query(), -1
	_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &first)
	switch {
	case r.URL.Path == "/upload/storage/v1/b/bucket/o":
		f.upload(w, r)
	case !named:
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f.data)), func(key string) bool {
			return !strings.HasPrefix(key, query.Get("prefix")) || key < query.Get("pageToken")
		})
		listing, items := map[string]any{"kind": "storage#objects"}, []any{}
		if limit, _ := strconv.Atoi(query.Get("maxResults")); len(keys) > limit {
			keys, listing["nextPageToken"] = keys[:limit], keys[limit]
		}
		for _, key := range keys {
			items = append(items, f.resource(key))
		}
		listing["items"] = items
		json.NewEncoder(w).Encode(listing)
	case f.generations[key] == 0:
		http.NotFound(w, r)
	case r.Method == http.MethodDelete:
		delete(f.data, key)
		delete(f.generations, key)
	case query.Get("alt") != "media":
		json.NewEncoder(w).Encode(f.resource(key))
	case first >= len(f.data[key]):
		w.WriteHeader(416)
	default:
		w.Header().Set("X-Goog-Generation", fmt.Sprint(f.generations[key]))
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(f.data[key]))
	}
}

func (f *fakeGCS) upload(w http.ResponseWriter, r *http.Request) {
	_, boundary, _ := strings.Cut(r.Header.Get("Content-Type"), "multipart/related; boundary=")
	reader, parts := multipart.NewReader(r.Body, boundary), [2][]byte{}
	for i := range parts {
		if part, err := reader.NextPart(); err == nil {
			parts[i], _ = io.ReadAll(part)
		}
	}
	var o struct {
		Name            string
		MD5Hash, CRC32C []byte
	}
	sum, crc := md5.Sum(parts[1]), binary.BigEndian.AppendUint32(nil, crc32.Checksum(parts[1], crc32.MakeTable(crc32.Castagnoli)))
	switch match := r.URL.Query().Get("ifGenerationMatch"); {
	case json.Unmarshal(parts[0], &o) != nil, !bytes.Equal(o.MD5Hash, sum[:]) && !bytes.Equal(o.CRC32C, crc):
		http.Error(w, `{"error": {"code": 400, "message": "Provided CRC32C doesn't match calculated CRC32C."}}`, 400)
	case match != "" && match != fmt.Sprint(f.generations[o.Name]):
		w.WriteHeader(412)
	default:
		f.writes++
		f.data[o.Name], f.generations[o.Name] = parts[1], f.writes
		json.NewEncoder(w).Encode(f.resource(o.Name))
	}
}

func TestConformance(t *testing.T) {
	storetest.Run(t, func(tb testing.TB) storetest.Host {
		fake := httptest.NewServer(&fakeGCS{data: map[string][]byte{}, generations: map[string]int{}})
		tb.Cleanup(fake.Close)
		s := open(tb, Config{Endpoint: cmp.Or(*serverFlag, fake.URL)})
		return storetest.Host{Store: objstore.WithPrefix(httpstore.New(s, "probe"), rand.Text()), Run: run}
	})
}

func file(tb testing.TB, format string, args ...any) string {
	path := filepath.Join(tb.TempDir(), "file")
	if err := os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

func TestCredentialSources(t *testing.T) {
	var mu sync.Mutex
	var seen []string
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		source, _, _ := strings.Cut(r.URL.Path[1:], "/")
		seen = append(seen, cmp.Or(r.Header.Get("Authorization"), source))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, source)
	})
	server, metadata := httptest.NewTLSServer(handler), httptest.NewServer(handler)
	defer server.Close()
	defer metadata.Close()
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(metadata.URL, "http://"))
	t.Setenv("SSL_CERT_FILE", file(t, "%s", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	account := file(t, `{"type": "service_account", "token_uri": "%s/key", "private_key": %q}`,
		server.URL, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	federation := file(t,
		`{"type": "external_account", "audience": "a", "subject_token_type": "jwt", "token_url": "%s/sts", "credential_source": {"url": "%s/subject"}}`,
		server.URL, metadata.URL)
	for name, c := range map[string]struct {
		cfg       Config
		env, want string
	}{
		"nothing":                   {Config{}, "", ""},
		"environment":               {Config{}, account, "key,Bearer key"},
		"setting":                   {Config{CredentialsFile: account}, federation, "key,Bearer key"},
		"missing file":              {Config{WorkloadIdentity: true}, account + ".missing", ""},
		"federation without opt-in": {Config{}, federation, ""},
		"federation":                {Config{WorkloadIdentity: true}, federation, "subject,sts,Bearer sts"},
		"metadata server":           {Config{WorkloadIdentity: true}, "", "computeMetadata,Bearer computeMetadata"},
	} {
		t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", c.env)
		seen, c.cfg.Endpoint = nil, server.URL
		err := open(t, c.cfg).Delete(t.Context(), "k")
		if got := strings.Join(seen, ","); got != c.want || (c.want != "" && err != nil) || (c.want == "" && !errors.Is(err, objstore.ErrDenied)) {
			t.Errorf("%s: the server saw %q: %v", name, got, err)
		}
	}
}
