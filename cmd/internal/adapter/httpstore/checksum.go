package httpstore

import (
	"crypto/md5"
	"errors"
	"hash"
	"hash/crc32"
	"sync"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// Checksum is the checksum of an upload. Exactly one field is set. CRC32C is big-endian.
type Checksum struct{ MD5, CRC32C []byte }

const (
	// crcMinBytes is the size from which MD5 takes about as much CPU time as the rest of a request.
	crcMinBytes = 64 << 10
	// probeInterval is the time before a probe without a result is repeated.
	probeInterval = time.Minute
)

func newCRC32C() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// checksum returns the cheapest checksum of body that the service enforces.
func (s *Store) checksum(t *task.T, body objstore.Source, until clock.Instant) (sum Checksum, err error) {
	if d, ok := body.(objstore.Digested); ok && d.MD5() != nil {
		sum.MD5 = d.MD5()
	} else if body.Size() >= crcMinBytes && s.enforcesCRC(t, until) {
		sum.CRC32C, err = digest(t, newCRC32C(), body, until)
	} else {
		sum.MD5, err = digest(t, md5.New(), body, until)
	}
	return sum, err
}

func digest(t *task.T, h hash.Hash, body objstore.Source, until clock.Instant) ([]byte, error) {
	if data, ok := body.(objstore.Bytes); ok {
		h.Write(data)
		return h.Sum(nil), nil
	}
	size := body.Size()
	buf := make([]byte, min(size, chunkBytes))
	for off := int64(0); off < size; off += chunkBytes {
		p := buf[:min(size-off, chunkBytes)]
		if err := expired(t, until); err != nil {
			return nil, err
		}
		if err := objstore.ReadFull(t, body, p, off); err != nil {
			return nil, err
		}
		h.Write(p)
	}
	return h.Sum(nil), nil
}

// crcProbe records whether the service enforces CRC-32C. Many S3-compatible servers accept the header and ignore it.
type crcProbe struct {
	key string

	mu       sync.Mutex
	enforced bool
	next     clock.Instant // when the next probe is due
}

// begin reports whether the caller must run a probe now, and the last result.
func (p *crcProbe) begin(now clock.Instant) (due, enforced bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	due = p.key != "" && now >= p.next
	if due {
		p.next = now.Add(probeInterval)
	}
	return due, p.enforced
}

func (p *crcProbe) set(enforced bool, next clock.Instant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enforced = enforced
	p.next = next
}

// forget makes the next large upload probe again, because the server may have been replaced.
func (p *crcProbe) forget() { p.set(false, 0) }

// enforcesCRC reports whether the service has rejected a wrong CRC-32C and accepted a right one.
func (s *Store) enforcesCRC(t *task.T, until clock.Instant) bool {
	due, enforced := s.crc.begin(t.Now())
	if !due {
		return enforced
	}
	until = t.Now().Add(min(until.Sub(t.Now())/2, probeInterval)) // the upload keeps half of its time
	put := func(text string) error {
		const checkValue = "\xe3\x06\x92\x83" // the CRC-32C of "123456789"
		_, err := s.put(t, s.crc.key, objstore.Bytes(text), Checksum{CRC32C: []byte(checkValue)}, objstore.Condition{}, until)
		return err
	}
	switch err := put("123456780"); {
	case err == nil, errors.Is(err, objstore.ErrUnsupported):
		s.crc.set(false, clock.Never)
	case errors.Is(err, ErrChecksum) && put("123456789") == nil:
		s.crc.set(true, clock.Never)
		return true
	}
	return false
}
