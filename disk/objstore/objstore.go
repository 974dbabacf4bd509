// Package objstore is the contract for an object store such as S3.
//
// A write is atomic per key and durable when it returns. Reads and listings see it at once.
//
// Each call makes one attempt. It returns by its deadline, or when the task's group stops. Retrying is the
// caller's job, so that the retry code also runs in the simulator. Only an attempt that the store has rejected
// may be repeated within a call, for example on a store that allows one write per key and second. A Put or
// Delete that fails may have been applied, or may be applied later, even after the process has ended, unless
// [Rejected] is true for the error. A retry can therefore get ErrPrecondition because of its own first
// attempt.
//
// A store that can observe a transfer should postpone the deadline while the bytes keep moving, because a retry would
// take just as long. The stores of the seedlog command do so.
//
// Keys are slash-separated names; see [CheckKey]. Callers must not use a key together with keys below it, such
// as "a" and "a/b". All methods may be called by several tasks at once.
package objstore

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Errors that implementations return, wrapped with the operation and the key.
var (
	// ErrNotExist means that the bucket has no such object. Only the store's own statement counts: a missing
	// bucket, a denied request, a proxy's error page and an incomplete response are other errors.
	ErrNotExist = errors.New("no such object")
	// ErrPrecondition means that the condition of a Put did not hold.
	ErrPrecondition = errors.New("precondition failed")
	// ErrConflict means that a conditional Put raced with another write. It may be repeated.
	ErrConflict = errors.New("conflicting write in progress")
	// ErrThrottled asks the caller to back off.
	ErrThrottled = errors.New("request rate too high")
	// ErrDenied means that credentials are missing, wrong or expired, or lack a permission.
	ErrDenied = errors.New("access denied")
	// ErrNoBucket means that the bucket does not exist at this endpoint and in this region.
	ErrNoBucket = errors.New("no such bucket")
	// ErrUnsupported means that the store does not implement the request.
	ErrUnsupported = errors.New("not supported by the object store")
	// ErrInvalid means that an argument breaks the rules of this package, such as a key that [CheckKey] rejects.
	ErrInvalid = errors.New("invalid request")
	// ErrNotReady means that the request was not sent, because the node is not yet allowed to use the store.
	ErrNotReady = errors.New("object store is not ready")

	// ErrTimeout means that the deadline passed or the task's group stopped. The outcome is unknown.
	ErrTimeout = errors.New("no response from the object store in time")
	// ErrUnavailable is a failure of the network or the server. The outcome is unknown.
	ErrUnavailable = errors.New("object store is unavailable")
)

// Rejected reports whether err proves that the attempt had no effect and never will.
func Rejected(err error) bool {
	for _, e := range []error{ErrPrecondition, ErrConflict, ErrThrottled, ErrDenied, ErrNoBucket, ErrUnsupported, ErrInvalid, ErrNotReady} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

const (
	// MaxObjectBytes is the size limit of one Put.
	MaxObjectBytes = 5 << 30
	// MaxKeyBytes is the length of the longest key, including any prefix.
	MaxKeyBytes = 1024
	// MaxPage is the most objects that one List returns.
	MaxPage = 1000

	maxElementBytes = 255
)

// Version identifies the contents of an object, as S3's ETag does. It is never empty. Writing the same bytes
// again may give the same Version, so an object that is replaced with [IfVersion] must contain a sequence
// number to tell its writes apart.
type Version string

// Info describes an object.
type Info struct {
	Key  string
	Size int64
	// Version may be empty in a listing.
	Version Version
	// ModMillis is the store's wall clock at the write. It may be rounded down to a second.
	ModMillis int64
}

// Condition is what must hold for a Put to be applied. The zero Condition always holds.
type Condition struct {
	// Absent requires that there is no object.
	Absent bool
	// Match, if not empty, requires that the object exists and has this version.
	Match Version
}

// IfAbsent is the condition that there is no object.
func IfAbsent() Condition { return Condition{Absent: true} }

// IfVersion is the condition that the object has version v. An empty v means that there is no object.
func IfVersion(v Version) Condition { return Condition{Absent: v == "", Match: v} }

// Holds reports whether c holds for an object's current version, which is empty if there is no object.
func (c Condition) Holds(current Version) bool {
	return (!c.Absent || current == "") && (c.Match == "" || c.Match == current)
}

// Source is the body of a Put. It is read only by the task that calls Put, and only during the call.
// It may be read more than once, and must return the same bytes each time.
type Source interface {
	Size() int64
	// ReadAt reads len(p) bytes at off. Put never reads beyond Size.
	ReadAt(t *task.T, p []byte, off int64) (int, error)
}

// Digested is implemented by a Source that may know its checksum. A store then need not read it to compute one.
type Digested interface {
	// MD5 returns the MD5 hash of all bytes, or nil if it is not known.
	MD5() []byte
}

// Bytes is a Source in memory.
type Bytes []byte

// Size implements Source.
func (b Bytes) Size() int64 { return int64(len(b)) }

// ReadAt implements Source.
func (b Bytes) ReadAt(_ *task.T, p []byte, off int64) (int, error) {
	n := copy(p, b[min(off, b.Size()):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Store is a bucket, or the part of one below a prefix.
type Store interface {
	// Put writes a whole object if cond holds. If reading body fails, Put returns that error and
	// writes nothing.
	Put(t *task.T, key string, body Source, cond Condition, until clock.Instant) (Version, error)
	// Get reads an object's bytes at offset off into p. They all come from the same version of the object. On
	// success, n is less than len(p) only at the end of the object, and info describes the whole object. An empty
	// p reads only info. The bytes may be damaged, so the caller must verify a checksum.
	// After an error, p[:n] holds the bytes that arrived before the failure.
	Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (n int, info Info, err error)
	// Delete removes an object. It succeeds if there is none.
	Delete(t *task.T, key string, until clock.Instant) error
	// List returns a page of the objects whose keys begin with prefix. Pass an empty token for the first page, and
	// then each result `next` until that is empty. Any page may be short or empty, and keys are unordered. A
	// listing is not a snapshot. Objects that exist throughout appear exactly once, and others may or may not
	// appear.
	List(t *task.T, prefix, token string, until clock.Instant) (page []Info, next string, err error)
}

// CheckKey returns ErrInvalid unless key consists of names separated by single slashes. A name has
// up to 255 ASCII letters, digits and characters of "-_.=", and does not begin with a dot.
func CheckKey(key string) error {
	if len(key) > MaxKeyBytes {
		return fmt.Errorf("%w: a key has %d bytes, and the limit is %d", ErrInvalid, len(key), MaxKeyBytes)
	}
	for name := range strings.SplitSeq(key, "/") {
		if name == "" || name[0] == '.' || len(name) > maxElementBytes || strings.ContainsFunc(name, notInKeys) {
			return fmt.Errorf("%w: %q must consist of names separated by single slashes; a name has up to %d "+
				"letters, digits and characters of \"-_.=\", and does not begin with a dot", ErrInvalid, key, maxElementBytes)
		}
	}
	return nil
}

func notInKeys(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-_.=", r)
}

// CheckPut returns ErrInvalid if the arguments of a Put are outside the contract.
func CheckPut(key string, body Source, cond Condition) error {
	if size := body.Size(); size < 0 || size > MaxObjectBytes {
		return fmt.Errorf("%w: an object has %d bytes, and the limit is %d", ErrInvalid, size, int64(MaxObjectBytes))
	}
	if cond.Absent && cond.Match != "" {
		return fmt.Errorf("%w: an object cannot both be absent and have a version", ErrInvalid)
	}
	return CheckKey(key)
}

// CheckGet returns ErrInvalid if the arguments of a Get are outside the contract.
func CheckGet(key string, off int64) error {
	if off < 0 {
		return fmt.Errorf("%w: negative offset %d", ErrInvalid, off)
	}
	return CheckKey(key)
}

// CheckPrefix returns ErrInvalid if no valid key begins with prefix.
func CheckPrefix(prefix string) error {
	if CheckKey(prefix) == nil {
		return nil
	}
	return CheckKey(prefix + "x")
}
