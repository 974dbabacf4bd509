package bucket

// This file has the one rule by which an object counts as lost.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/internal/backup/catalog"
	"seedlog/node/internal/tiering/remotelog"
)

const (
	// RequestTimeout bounds a request, not counting the time to transfer its bytes.
	RequestTimeout = task.Timeout(10 * time.Second)
	// slowBytesPerSecond is the slowest transfer that does not time out, even if the store cannot observe its progress.
	slowBytesPerSecond = 256 << 10
	// verdicts is how many requests must have a result before it is believed, if a passing fault can cause that result too.
	verdicts = 4
	// contradictions is how often a read may miss an object that a listing has, or return other wrong bytes than the last one.
	contradictions = 8
)

// ErrUnreadable means that the store keeps denying the reads of an object while its listings work, as it does for an
// archived object. Such an object may become readable again, so it does not count as lost.
var ErrUnreadable = errors.New("the store refuses to return an object")

// Deadline returns the deadline of a request that transfers the given number of bytes.
func Deadline(t *task.T, bytes int64) clock.Instant {
	return t.Now().Add(RequestTimeout.In(t.Runtime()) + time.Duration(bytes/slowBytesPerSecond)*time.Second)
}

func isDamage(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, remotelog.ErrDamaged) || errors.Is(err, catalog.ErrDamaged)
}

// IsLost reports whether an error of [ReadUntilCertain] means that the object is missing or damaged.
func IsLost(err error) bool { return isDamage(err) || errors.Is(err, objstore.ErrNotExist) }

// ReadUntilCertain calls read, which reads and checks one object, until the outcome is certain. The error is
// objstore.ErrNotExist only if a listing lacks the key too, and a package's ErrDamaged, [ErrNewer] or [ErrUnreadable] only after
// several reads. No other error says anything about the object. ReadUntilCertain does not repeat a request that has failed;
// a [Retrier] does.
func ReadUntilCertain(t *task.T, s objstore.Store, key string, read func() error) error {
	var damaged, newer, denied, missed int
	for {
		switch err := read(); {
		case isDamage(err):
			damaged++
			if damaged == verdicts {
				return err
			}
		case errors.Is(err, ErrNewer): // no checksum covers the version, so it may have been damaged on its way
			newer++
			if newer == verdicts {
				return err
			}
		case errors.Is(err, objstore.ErrDenied):
			denied++
			if denied < verdicts {
				continue
			}
			if _, listErr := isListed(t, s, key); listErr != nil {
				return fmt.Errorf("%v; %w", err, listErr)
			}
			return fmt.Errorf("%w: %w", ErrUnreadable, err)
		case errors.Is(err, objstore.ErrNotExist):
			if listed, listErr := isListed(t, s, key); listErr != nil {
				return listErr
			} else if !listed {
				return err
			}
			missed++
			if missed == contradictions || !pause(t, missed-1) {
				return fmt.Errorf("%w: %s is listed, but cannot be found", objstore.ErrUnavailable, key)
			}
		default:
			return err
		}
	}
}

func isListed(t *task.T, s objstore.Store, key string) (bool, error) {
	all, err := objstore.ListAll(t, s, key, RequestTimeout.In(t.Runtime()))
	return slices.ContainsFunc(all, func(o objstore.Info) bool { return o.Key == key }), err
}

// ReadWhole passes an object to decode, with the errors of [ReadUntilCertain]. It returns the object's info even if
// decoding fails. Of an object with more than limit bytes, decode gets only the beginning, and so finds it damaged.
func ReadWhole(t *task.T, s objstore.Store, key string, limit int64, decode func([]byte) error) (info objstore.Info, err error) {
	size := int64(64 << 10)
	var lastSum uint32 // of the last contents that decode has rejected
	var rejected, changed int
	err = ReadUntilCertain(t, s, key, func() (err error) {
		for {
			data := make([]byte, size)
			n := 0
			if n, info, err = s.Get(t, key, 0, data, Deadline(t, size)); err != nil {
				info = objstore.Info{}
				return err
			}
			if info.Size > size && info.Size <= limit {
				size = info.Size
				continue
			}
			if err = decode(data[:n:n]); err == nil {
				return nil
			}

			// A damaged object returns the same bytes each time. If they change, they are damaged on their way, and the
			// read must not count. A coordinator would otherwise replace an intact catalog with an empty one.
			sum := crc32.ChecksumIEEE(data[:n])
			stable := rejected == 0 || sum == lastSum
			lastSum = sum
			rejected++
			if stable {
				return fmt.Errorf("%s: %w", key, err)
			}
			changed++
			if changed == contradictions || !pause(t, changed-1) {
				return fmt.Errorf("%w: each read of %s returns other bytes", objstore.ErrUnavailable, key)
			}
		}
	})
	return info, err
}
