package dirstore

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// List removes a temporary file that has not been written for tempMaxAge, assuming that a crash left it
// behind. If the file belongs to a Put that was only stalled, that Put fails.
const tempMaxAge = time.Hour

// List implements objstore.Store. A writable store also removes the temporary files that crashes left behind.
func (s *Store) List(t *task.T, prefix, token string, until clock.Instant) (page []objstore.Info, next string, err error) {
	defer wrap(&err, "list", prefix)
	if err := s.begin(t, until, objstore.CheckPrefix(prefix)); err != nil {
		return nil, "", err
	}
	l := listing{s: s, prefix: prefix, after: token}
	if err := l.walk(prefix[:strings.LastIndexByte(prefix, '/')+1]); err != nil {
		return nil, "", osError(err)
	}
	if l.full() {
		next = l.page[len(l.page)-1].Key
	}
	return l.page, next, nil
}

// listing collects one page in the order of keys.
type listing struct {
	s             *Store
	prefix, after string
	page          []objstore.Info
}

func (l *listing) full() bool { return len(l.page) == objstore.MaxPage }

// walk adds the objects below dir to l.page. The string dir is either "" for the store's root, or ends with a
// slash.
func (l *listing) walk(dir string) error {
	entries, err := os.ReadDir(l.s.path(dir))
	if absent(err) {
		return nil
	} else if err != nil {
		return err
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(nameOf(a), nameOf(b)) })
	for _, e := range entries {
		switch key := dir + nameOf(e); {
		case l.full():
			return nil
		case strings.HasPrefix(e.Name(), tempPrefix):
			if stat, err := e.Info(); err == nil && !l.s.readOnly && time.Since(stat.ModTime()) > tempMaxAge && os.Remove(l.s.path(key)) == nil {
				l.s.prune(l.s.path(dir))
			}
		case !strings.HasPrefix(key, l.prefix) || objstore.CheckKey(e.Name()) != nil:
		case e.IsDir() && (key > l.after || strings.HasPrefix(l.after, key)):
			err = l.walk(key)
		case e.Type().IsRegular() && key > l.after:
			var stat fs.FileInfo
			if stat, err = e.Info(); err == nil {
				l.page = append(l.page, infoOf(key, stat))
			}
		}
		if err != nil && !absent(err) {
			return err
		}
	}
	return nil
}

// nameOf returns an entry's name as it appears in keys, with a slash after a directory.
func nameOf(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}
