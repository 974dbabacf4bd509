package stores

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"seedlog/disk/objstore"
	"seedlog/node/config"
)

// OpenSource returns the object store that a restore reads, with its key prefix applied. The settings must
// name a store. A directory is opened read-only. The returned function closes the store's connections.
func OpenSource(o config.ObjectStore) (store objstore.Store, release func(), err error) {
	if err := o.Check(); err != nil {
		return nil, nil, err
	}
	if o.Dir != "" {
		store, err = openDir(o.Dir, true)
		return store, func() {}, err
	}
	return openBucket(o)
}

// CheckSeparate returns an error if two stores are the same, or if one lies inside the other. It sends no
// request, so it does not recognize one server behind two unrelated host names.
func CheckSeparate(source, destination config.ObjectStore) error {
	switch a, b := source, destination; {
	case a.Dir != "" && b.Dir != "" && (dirWithin(a.Dir, b.Dir) || dirWithin(b.Dir, a.Dir)):
		return fmt.Errorf("the new cluster's remote.storage.dir %s overlaps the source %s: choose a directory outside the source", b.Dir, a.Dir)
	case sameBucket(a, b) && (prefixWithin(a.Prefix, b.Prefix) || prefixWithin(b.Prefix, a.Prefix)):
		return fmt.Errorf("the new cluster's %s.prefix %q overlaps the source's prefix %q in bucket %s: choose a prefix outside the source, or another bucket",
			b.Service.Settings(), b.Prefix, a.Prefix, a.Bucket)
	}
	return nil
}

func prefixWithin(inner, outer string) bool {
	return outer == "" || strings.HasPrefix(inner+"/", outer+"/")
}

// dirWithin reports whether inner is outer or lies below outer. It follows symbolic links, and inner need not
// exist.
func dirWithin(inner, outer string) bool {
	path, absErr := filepath.Abs(inner)
	want, err := os.Stat(filepath.Clean(outer))
	if err != nil || absErr != nil {
		return contains(outer, inner)
	}
	for ; ; path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if stat, err := os.Stat(path); err == nil && os.SameFile(stat, want) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}

// serverOf normalizes an endpoint, so that the usual spellings of one server's URL compare equal. It returns
// one name for all endpoints of a cloud, because a bucket name means the same bucket on all of them.
func serverOf(o config.ObjectStore) string {
	endpoint := cmp.Or(o.Endpoint, defaultEndpoint(o))
	u, err := url.Parse(strings.ToLower(endpoint))
	if err != nil {
		return endpoint
	}
	host, port := u.Hostname(), u.Port()
	for _, cloud := range []string{".amazonaws.com", ".core.windows.net", ".googleapis.com"} {
		if strings.HasSuffix(host, cloud) {
			return cloud
		}
	}
	if net.ParseIP(host).IsLoopback() {
		host = "localhost"
	}
	if port == "80" || port == "443" {
		port = ""
	}
	return net.JoinHostPort(host, port)
}

func sameBucket(a, b config.ObjectStore) bool {
	return a.Bucket != "" && a.Bucket == b.Bucket && a.Account == b.Account && serverOf(a) == serverOf(b)
}
