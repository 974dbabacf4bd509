package osfs

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

func TestASharedSyncCoversOnlyEarlierWrites(t *testing.T) {
	const writers, rounds = 100, 5
	var written, durable, calls atomic.Int64
	s := &sharedSyncs{syncAll: func() error {
		calls.Add(1)
		covered := written.Load()
		unix.Nanosleep(&unix.Timespec{Nsec: 2e6}, nil)
		durable.Store(covered)
		return nil
	}}
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			for range rounds {
				unix.Nanosleep(&unix.Timespec{Nsec: int64(i%10) * 1e6}, nil)
				own := written.Add(1)
				if err := s.sync(); err != nil || durable.Load() < own {
					t.Errorf("write %d is acknowledged with %d durable, error %v", own, durable.Load(), err)
				}
			}
		})
	}
	all.Wait()
	if calls.Load() >= writers*rounds {
		t.Errorf("%d syncs for as many callers", calls.Load())
	}
}

func TestSharedSyncsKeepFailingAfterAnError(t *testing.T) {
	result := error(unix.EIO)
	s := &sharedSyncs{syncAll: func() (err error) {
		err, result = result, nil
		return err
	}}
	for range 2 {
		if err := s.sync(); !errors.Is(err, unix.EIO) {
			t.Errorf("got %v, want EIO", err)
		}
	}
}

func TestASharedSyncDoesNotCoverAnotherFileSystem(t *testing.T) {
	s := new(sharedSyncs)
	for i, path := range []string{t.TempDir(), "/proc"} {
		fd, err := unix.Open(path, unix.O_RDONLY, 0)
		if err == nil && i == 0 {
			err = unix.Fstat(fd, &s.device)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := s.covers(fd); got != (i == 0) {
			t.Errorf("covers %s: %v", path, got)
		}
		unix.Close(fd)
	}
}

func TestOldKernelsDoNotShareSyncs(t *testing.T) {
	for release, want := range map[string]bool{
		"4.18.0-553.el8_10.x86_64": false, "5.8.0": false, "5.15.0-119-generic": false, "5.17.0": true, "6.1.0-25-amd64": true, "": false,
	} {
		if got := reportsSyncErrors(release); got != want {
			t.Errorf("%q: %v", release, got)
		}
	}
}

func TestFilesAreSyncedSinglyWithoutSyncfs(t *testing.T) {
	fd, err := unix.Open(t.TempDir(), unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	for errno, want := range map[unix.Errno]error{unix.ENOSYS: nil, unix.EOPNOTSUPP: nil, unix.EPERM: nil, unix.EIO: unix.EIO, unix.ENOSPC: unix.ENOSPC} {
		a, s := newAdmission(1), &sharedSyncs{syncAll: func() error { return errno }}
		if err := unix.Fstat(fd, &s.device); err != nil {
			t.Fatal(err)
		}
		a.shared.Store(s)
		a.enter(nil)
		for range 2 {
			synced := false
			err := a.sync(nil, fd, func(int) error { synced = true; return nil })
			if !errors.Is(err, want) || synced != (want == nil) {
				t.Errorf("syncfs returns %q: got %v, synced singly: %v", errno, err, synced)
			}
		}
	}
}
