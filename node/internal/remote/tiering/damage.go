package tiering

import (
	"errors"
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/disk/objstore"
	"seedlog/node/internal/remote/remotelog"
)

const (
	// lostAfter is how often in a row an object has to be missing or damaged before it counts as lost.
	// A single response may be wrong.
	lostAfter = 10
	// suspectTTL is how long after its last failure a suspect that is not yet lost may be replaced by another.
	suspectTTL = 10 * time.Second
)

// isLoss reports whether err means that an object is missing or damaged.
func isLoss(err error) bool {
	return errors.Is(err, objstore.ErrNotExist) || errors.Is(err, remotelog.ErrDamaged)
}

// suspect is a download that keeps failing because of its object.
type suspect struct {
	key         chunkKey
	from, to    int64 // the offsets that depend on it
	failures    int
	first, last clock.Instant
	manifest    *stored // known at the first failure
	lost        error   // set once it counts as lost
}

// noteDownload keeps track of a lost object, and reports it when the manifest has been read again and still lists it.
func (p *Partition) noteDownload(now clock.Instant, key chunkKey, from, to int64, err error) {
	start := p.replica.Log().LogStartOffset()
	p.mu.Lock()
	x := p.suspect
	if x != nil && (x.to <= start || x.key.at != key.at || x.key == key && err == nil || x.key != key && x.lost == nil && now.Sub(x.last) > suspectTTL) {
		x = nil
	}
	if x == nil && isLoss(err) && to > start {
		x = &suspect{key: key, from: from, to: to, first: now, manifest: p.stored}
	}
	var lost error
	if p.suspect = x; x != nil && x.key == key && isLoss(err) {
		x.failures, x.last = x.failures+1, now
		if x.lost == nil && x.failures >= lostAfter && p.stored != x.manifest && p.stored.Start < x.to {
			x.lost = fmt.Errorf("offsets %d to %d cannot be read; put the object back, or delete the records below offset %d: %w", x.from, x.to-1, x.to, err)
			lost = x.lost
		}
	}
	p.mu.Unlock()
	if lost != nil {
		p.m.env.Emit(ObjectLost{p.id(), from, to, lost})
	}
}
