package dirstore

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/disk/objstore/storetest"
)

func run(main func(t *task.T)) { live.Main(live.New(live.Options{}), main) }

func TestConformance(t *testing.T) {
	storetest.Run(t, func(tb testing.TB) storetest.Host { return storetest.Host{Store: New(tb.TempDir()), Run: run} })
}

// slowSource takes a minute for each read.
type slowSource struct{ objstore.Bytes }

func (s slowSource) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	t.Sleep(t.Now().Add(time.Minute))
	return s.Bytes.ReadAt(t, p, off)
}

func TestASlowCopyOutlastsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(func(tk *task.T) {
			body := slowSource{make([]byte, 2*copyBytes)}
			if _, err := New(t.TempDir()).Put(tk, "k", body, objstore.Condition{}, tk.Now().Add(time.Second)); err != nil {
				t.Error(err)
			}
		})
	})
}

// increment adds one to the counter in the object "a/counter". The object's size in bytes never changes.
func increment(t *task.T, s *Store) error {
	for {
		data, info, err := objstore.ReadAll(t, s, "a/counter", 100, clock.Never)
		if errors.Is(err, objstore.ErrNotExist) {
			data = []byte("1000")
		} else if err != nil {
			return err
		}
		n, err := strconv.Atoi(string(data))
		if err == nil {
			_, err = s.Put(t, "a/counter", objstore.Bytes(strconv.Itoa(n+1)), objstore.IfVersion(info.Version), clock.Never)
		}
		if !errors.Is(err, objstore.ErrPrecondition) {
			return err
		}
	}
}

func TestProcessesLoseNoUpdate(t *testing.T) {
	const variable = "DIRSTORE_TEST_ROOT"
	if root := os.Getenv(variable); root != "" {
		run(func(tk *task.T) {
			for range 25 {
				if err := increment(tk, New(root)); err != nil {
					t.Error(err)
				}
			}
		})
		return
	}
	root, ended := t.TempDir(), make(chan error)
	for range 4 {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env, cmd.Stderr = append(os.Environ(), variable+"="+root), os.Stderr
		go func() { ended <- cmd.Run() }()
	}
	for range 4 {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	if data, err := os.ReadFile(filepath.Join(root, "a", "counter")); string(data) != "1100" {
		t.Errorf("the counter is %q (%v), want 1100", data, err)
	}
}

func TestAMissingRootIsNotAnEmptyStore(t *testing.T) {
	s := New(filepath.Join(t.TempDir(), "unmounted"))
	run(func(tk *task.T) {
		_, putErr := s.Put(tk, "a/k", objstore.Bytes("x"), objstore.IfAbsent(), clock.Never)
		_, _, getErr := s.Get(tk, "a/k", 0, nil, clock.Never)
		_, _, listErr := s.List(tk, "", "", clock.Never)
		for i, err := range []error{putErr, getErr, listErr, s.Delete(tk, "a/k", clock.Never)} {
			if !errors.Is(err, objstore.ErrNoBucket) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

func TestOnlyOldTemporaryFilesAreRemoved(t *testing.T) {
	root, old := t.TempDir(), time.Now().Add(-2*tempMaxAge)
	stays := map[string]bool{tempPrefix + "old": false, tempPrefix + "new": true, ".other": true}
	for name := range stays {
		path := filepath.Join(root, name)
		err := os.WriteFile(path, nil, 0o644)
		if name != tempPrefix+"new" {
			err = errors.Join(err, os.Chtimes(path, old, old))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run(func(tk *task.T) {
		if all, err := objstore.ListAll(tk, New(root), "", time.Minute); err != nil || len(all) > 0 {
			t.Errorf("listed %v, %v", all, err)
		}
	})
	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(root, name)); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAReadOnlyStoreChangesNothing(t *testing.T) {
	root := t.TempDir()
	leftover, old := filepath.Join(root, tempPrefix+"1"), time.Now().Add(-2*tempMaxAge)
	if err := errors.Join(
		os.WriteFile(filepath.Join(root, "a"), []byte("old"), 0o444),
		os.WriteFile(leftover, nil, 0o644),
		os.Chtimes(leftover, old, old),
	); err != nil {
		t.Fatal(err)
	}
	run(func(tk *task.T) {
		s := NewReadOnly(root)
		if _, err := s.Put(tk, "a", objstore.Bytes("new"), objstore.Condition{}, clock.Never); !errors.Is(err, objstore.ErrDenied) {
			t.Errorf("Put: %v", err)
		}
		if err := s.Delete(tk, "a", clock.Never); !errors.Is(err, objstore.ErrDenied) {
			t.Errorf("Delete: %v", err)
		}
		if page, _, err := s.List(tk, "", "", clock.Never); len(page) != 1 {
			t.Errorf("List: %v, %v", page, err)
		}
		if data, _, err := objstore.ReadAll(tk, s, "a", 10, clock.Never); string(data) != "old" {
			t.Errorf("Get: %q, %v", data, err)
		}
	})
	if _, err := os.Stat(leftover); err != nil {
		t.Errorf("List removed a temporary file: %v", err)
	}
}
