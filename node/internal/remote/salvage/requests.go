package salvage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/internal/remote/remotelog"
	"seedlog/node/internal/retry"
)

// ErrUnreadable means that the store lists an object but keeps refusing to return it, as it does for an archived
// object. Such an object may become readable again, so it does not count as lost.
var ErrUnreadable = errors.New("the store lists an object but does not return it")

const (
	attempts = 8
	// verdicts is how many reads must find an object damaged or forbidden before that result is believed.
	verdicts = 4
	// listings is how often Rebuild begins, while objects disappear under it.
	listings = 4
	// slowBytesPerSecond is the slowest transfer that does not time out.
	slowBytesPerSecond = 256 << 10
)

func deadline(t *task.T, bytes int64) clock.Instant {
	return t.Now().Add(bucket.RequestTimeout + time.Duration(bytes/slowBytesPerSecond)*time.Second)
}

// pause waits before the next attempt. It reports false if the task is stopping.
func pause(t *task.T, failed int) bool {
	return t.Sleep(t.Now().Add(retry.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}.After(failed)))
}

func isDamage(err error) bool {
	return errors.Is(err, remotelog.ErrDamaged) || errors.Is(err, bucket.ErrDamaged)
}

func isLost(err error) bool { return isDamage(err) || errors.Is(err, objstore.ErrNotExist) }

func lists(objects []objstore.Info, key string) bool {
	return slices.ContainsFunc(objects, func(o objstore.Info) bool { return o.Key == key })
}

// Read calls the function read, which reads and decodes one object, until the outcome is certain. The error is
// objstore.ErrNotExist only if a listing lacks the key too, and ErrDamaged only after several reads. It is
// ErrUnreadable if the store denies the reads while listings work. No other error says anything about the object.
func Read(t *task.T, s objstore.Store, key string, read func() error) error {
	isListed := func() (bool, error) {
		all, err := objstore.ListAll(t, s, key, bucket.RequestTimeout)
		return lists(all, key), err
	}
	for failed, damaged, denied := 0, 0, 0; ; {
		err := read()
		switch {
		case isDamage(err):
			if damaged++; damaged == verdicts {
				return err
			}
			continue
		case errors.Is(err, objstore.ErrDenied):
			if denied++; denied < verdicts {
				continue
			}
			if _, listErr := isListed(); listErr != nil {
				return listErr
			}
			return fmt.Errorf("%w: %v", ErrUnreadable, err)
		case errors.Is(err, objstore.ErrNotExist):
			listed, listErr := isListed()
			if listErr == nil && !listed {
				return err
			}
			err = cmp.Or(listErr, fmt.Errorf("%w: %s is listed, but cannot be found", objstore.ErrUnavailable, key))
		}
		if !isPassing(err) || failed == attempts-1 || !pause(t, failed) {
			return err
		}
		failed++
	}
}

// isPassing reports whether a request that has failed with err may soon succeed.
func isPassing(err error) bool {
	passing := []error{objstore.ErrTimeout, objstore.ErrUnavailable, objstore.ErrThrottled, objstore.ErrConflict, objstore.ErrNotReady}
	return slices.ContainsFunc(passing, func(e error) bool { return errors.Is(err, e) })
}

// readAll reads a whole object of at most limit bytes, and passes it to decode.
func readAll(t *task.T, s objstore.Store, key string, limit int64, decode func([]byte) error) (info objstore.Info, err error) {
	err = Read(t, s, key, func() (err error) {
		var data []byte
		if data, info, err = objstore.ReadAll(t, s, key, limit, deadline(t, remotelog.ChunkBytes)); info.Size > limit {
			return fmt.Errorf("%w: %v", remotelog.ErrDamaged, err)
		} else if err != nil {
			return err
		}
		return decode(data)
	})
	return info, err
}

// ReadManifest reads a manifest without its pages. If the object is missing or damaged, the manifest's Exists
// method reports false.
func ReadManifest(t *task.T, s objstore.Store, at remotelog.Location) (m remotelog.Manifest, version objstore.Version, err error) {
	info, err := readAll(t, s, at.ManifestKey(), remotelog.MaxManifestBytes, func(data []byte) (err error) {
		m, err = remotelog.DecodeManifest(data, at)
		return err
	})
	if m.Location = at; isLost(err) {
		err = nil
	}
	return m, info.Version, err
}

// readRange reads up to size bytes of an object, and passes them to check. If check reports damage, readRange
// returns the bytes along with that error.
func (b *builder) readRange(key string, pos, size int64, check func([]byte) error) (data []byte, err error) {
	buf := make([]byte, size)
	err = Read(b.t, b.Store, key, func() error {
		n, _, err := b.Store.Get(b.t, key, pos, buf, deadline(b.t, size))
		if data = buf[:n]; err != nil {
			return err
		}
		return check(data)
	})
	b.progress(size)
	return data, err
}

func (b *builder) progress(bytes int64) {
	if b.Progress != nil {
		b.Progress(bytes)
	}
}

// stat returns an object's info from the listing. If the listing lacks the key, stat asks the store, because
// the object may have been written since. The size of a missing object is -1.
func (b *builder) stat(key string) (info objstore.Info, err error) {
	if info, ok := b.listed[key]; ok {
		return info, nil
	}
	err = Read(b.t, b.Store, key, func() (err error) {
		_, info, err = b.Store.Get(b.t, key, 0, nil, deadline(b.t, 0))
		return err
	})
	if isLost(err) {
		info, err, b.bad = objstore.Info{Size: -1}, nil, append(b.bad, key)
	}
	if err == nil {
		b.listed[key] = info
	}
	return info, err
}

func (b *builder) put(key string, data []byte) error {
	if b.DryRun {
		return nil
	}
	for failed := 0; ; failed++ {
		_, err := cmp.Or(b.Target, b.Store).Put(b.t, key, objstore.Bytes(data), objstore.Condition{}, deadline(b.t, int64(len(data))))
		if !isPassing(err) || failed == attempts || !pause(b.t, failed) {
			return err
		}
	}
}

// listTarget finds the objects that an earlier attempt has copied.
func (b *builder) listTarget() error {
	if b.Target == nil {
		return nil
	}
	all, err := objstore.ListAll(b.t, b.Target, b.At.Prefix(), bucket.RequestTimeout)
	b.copied = make(map[string]bool, len(all))
	for _, info := range all {
		b.copied[info.Key] = true
	}
	return err
}
