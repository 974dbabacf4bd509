package stores

import (
	"errors"
	"os"
	"testing"

	"seedlog/node/config"
)

func TestStoresThatOverlapAreNotSeparate(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("live/records", 0o755), os.Symlink("live/records", "link")); err != nil {
		t.Fatal(err)
	}
	dir := func(path string) config.ObjectStore { return config.ObjectStore{Dir: path} }
	s3 := func(endpoint, bucket, prefix string) config.ObjectStore {
		return config.ObjectStore{Endpoint: endpoint, Bucket: bucket, Prefix: prefix}
	}
	const server = "http://127.0.0.1:9000"
	for _, c := range []struct {
		a, b     config.ObjectStore
		separate bool
	}{
		{dir("live"), dir("./live/"), false},
		{dir("live"), dir("live/new/deeper"), false},
		{dir("live"), dir("link/new"), false},
		{dir("missing"), dir("missing/new"), false},
		{dir("live"), dir("live2"), true},
		{dir("live"), s3(server, "b", ""), true},
		{dir("live"), config.ObjectStore{}, true},
		{s3(server, "b", "live"), s3(server, "b", "live"), false},
		{s3(server, "b", "live"), s3("http://LOCALHOST:9000", "b", "live/new"), false},
		{s3("https://localhost:443", "b", ""), s3("http://localhost", "b", "new"), false},
		{s3(server, "b", "live"), s3(server, "b", "live2"), true},
		{s3(server, "b", "live"), s3(server, "c", "live"), true},
		{s3(server, "b", "live"), s3("http://127.0.0.1:9001", "b", "live"), true},
	} {
		for _, err := range []error{CheckSeparate(c.a, c.b), CheckSeparate(c.b, c.a)} {
			if (err == nil) != c.separate {
				t.Errorf("%+v and %+v: got %v, want separate=%v", c.a, c.b, err, c.separate)
			}
		}
	}
}
