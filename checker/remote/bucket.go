// Package remote checks what tiered storage writes to the object store. It parses the objects
// (docs/formats/remote-log.md) without using the broker's code.
//
// The caller reports each write and deletion to a [Bucket] when it takes effect. The Bucket compares each new
// [Manifest], a partition's list of remote segments, with the previous manifest and with the listed objects
// (I37). It also keeps every segment that a manifest ever listed, so that [Log.CheckEvicted] can check that a
// batch was uploaded before a replica deletes its local copy (I36).
//
// This package does not see the replicas, so the caller must check that uploaded records match the partition's
// committed log.
package remote

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// Segment is a remote segment that a manifest has listed, with its parsed contents.
type Segment struct {
	Entry
	Batches []logfile.Batch
	Aborted []Aborted
	// Producers is the producer snapshot at End.
	Producers []byte
}

// Key returns the key of the segment's data object.
func (s *Segment) Key(at Location) string { return s.key(at, SegmentKind) }

// Log holds what was uploaded for one partition, at one [Location].
type Log struct {
	// Manifest is the newest manifest.
	*Manifest
	// Segments holds every segment that any manifest has listed, in order.
	Segments []*Segment
}

// Listed returns the segments that the manifest lists.
func (l *Log) Listed() []*Segment { return l.Segments[len(l.Segments)-len(l.Entries):] }

// BatchAt returns the uploaded batch that contains offset, or nil.
func (l *Log) BatchAt(offset int64) *logfile.Batch {
	for _, s := range slices.Backward(l.Segments) {
		if i := slices.IndexFunc(s.Batches, func(b logfile.Batch) bool { return b.Base <= offset && offset <= b.Last }); i >= 0 {
			return &s.Batches[i]
		}
	}
	return nil
}

// Bucket mirrors the contents of an object store and checks each change.
type Bucket struct {
	// Live reports whether a location's topic exists in the committed metadata, and still has the location's
	// generation. Objects of a location that is not live may be deleted at any time.
	Live func(Location) bool

	objects map[string][]byte
	logs    map[Location]*Log
}

// NewBucket returns an empty bucket in which every location is live.
func NewBucket() *Bucket {
	return &Bucket{Live: func(Location) bool { return true }, objects: map[string][]byte{}, logs: map[Location]*Log{}}
}

// Log returns what has been uploaded to the given location. The result is empty, not nil, if no manifest was
// written there.
func (b *Bucket) Log(at Location) *Log {
	return cmp.Or(b.logs[at], &Log{Manifest: &Manifest{Location: at}})
}

// Put records and checks a write. For a valid manifest it returns the location's log and the new segments.
func (b *Bucket) Put(key string, object []byte, v *checker.Verdict) (log *Log, added []*Segment) {
	at, kind, ours := ParseKey(key)
	if !ours {
		return nil, nil
	}
	old, existed := b.objects[key]
	b.objects[key] = object
	if kind != ManifestKind {
		if existed && !bytes.Equal(old, object) {
			v.Failf(checker.ValidManifest, key, "is overwritten")
		}
		return nil, nil
	}
	log, added, err := b.commit(at, object)
	if b.Live(at) {
		v.Count(checker.Manifests, 1)
		if err != nil {
			v.Failf(checker.ValidManifest, key, "%v", err)
		}
	}
	return log, added
}

// Delete records and checks a deletion.
func (b *Bucket) Delete(key string, v *checker.Verdict) {
	delete(b.objects, key)
	if b.Needs(key) {
		v.Failf(checker.ValidManifest, key, "is deleted while its partition needs it")
	} else if at, _, ours := ParseKey(key); ours && b.Live(at) && sequenceOf(key) > b.Log(at).ID.Sequence {
		v.Failf(checker.ValidManifest, key, "is deleted while manifest %d may still be replaced by one that lists it", b.Log(at).ID.Sequence)
	}
}

// Needs reports whether an object is the manifest of a live location, or is listed by one.
func (b *Bucket) Needs(key string) bool {
	at, kind, ours := ParseKey(key)
	return ours && b.Live(at) && (kind == ManifestKind || slices.Contains(b.Log(at).Keys(), key))
}

func (b *Bucket) commit(at Location, object []byte) (*Log, []*Segment, error) {
	m, err := parseManifest(object, func(key string) []byte { return b.objects[key] })
	if err != nil {
		return nil, nil, err
	}
	log := b.Log(at)
	if err := cmp.Or(m.contiguous(), m.follows(log.Manifest)); err != nil {
		return nil, nil, err
	}
	var added []*Segment
	for _, e := range m.Entries {
		if e.End <= log.End {
			continue
		}
		s, err := readSegment(e, b.objects[e.key(at, SegmentKind)], b.objects[e.key(at, IndexKind)])
		if err != nil {
			return nil, nil, fmt.Errorf("the segment [%d, %d): %w", e.Base, e.End, err)
		}
		added = append(added, s)
	}
	log.Manifest = m
	log.Segments = append(log.Segments, added...)
	b.logs[at] = log
	return log, added, log.epochsAgree()
}

// contiguous checks that the entries cover [Start, End) without gaps or overlaps.
func (m *Manifest) contiguous() error {
	next := m.Start
	for i, e := range m.Entries {
		if e.Base > next || (i > 0 && e.Base < next) || e.End <= e.Base {
			return fmt.Errorf("the manifest lists the segment [%d, %d), want one that starts at offset %d", e.Base, e.End, next)
		}
		next = e.End
	}
	if next != m.End {
		return fmt.Errorf("the manifest's segments end at %d, but its end offset is %d", next, m.End)
	}
	return nil
}

// follows checks a manifest against the one that it replaces.
func (m *Manifest) follows(old *Manifest) error {
	if m.Location != old.Location || m.ID.Sequence != old.ID.Sequence+1 || m.LeaderEpoch < old.LeaderEpoch || m.Start < old.Start || m.End < old.End {
		return fmt.Errorf("manifest %d (leader epoch %d, offsets [%d, %d)) is not a valid successor of manifest %d (leader epoch %d, offsets [%d, %d))",
			m.ID.Sequence, m.LeaderEpoch, m.Start, m.End, old.ID.Sequence, old.LeaderEpoch, old.Start, old.End)
	}
	for _, e := range old.Entries {
		if e.End > m.Start && !slices.Contains(m.Entries, e) {
			return fmt.Errorf("the manifest starts at %d, but drops or changes the segment [%d, %d)", m.Start, e.Base, e.End)
		}
	}
	return nil
}

func (l *Log) epochsAgree() error {
	for _, s := range l.Listed() {
		for _, b := range s.Batches {
			if first := max(b.Base, l.Start); b.Last >= l.Start && (l.EpochAt(first) != b.Epoch || l.EpochAt(b.Last) != b.Epoch) {
				return fmt.Errorf("batch %d-%d has epoch %d, but the manifest has the epochs %v", b.Base, b.Last, b.Epoch, l.Epochs)
			}
		}
	}
	return nil
}

// readSegment parses a segment's data and index objects, and checks them against each other and the manifest
// entry e.
func readSegment(e Entry, batches, indexObject []byte) (*Segment, error) {
	if int64(len(batches)) != e.Bytes || int64(len(indexObject)) != e.IndexBytes {
		return nil, fmt.Errorf("its data and index objects have %d and %d bytes, but the manifest lists %d and %d",
			len(batches), len(indexObject), e.Bytes, e.IndexBytes)
	}
	x, err := parseIndex(indexObject)
	if err != nil {
		return nil, fmt.Errorf("its index: %w", err)
	}
	s := &Segment{Entry: e, Aborted: x.aborted, Producers: x.producers}
	next := e.Base
	newest := int64(-1)
	for _, c := range x.chunks {
		if c.bytes < 0 || c.bytes > int64(len(batches)) || crc32.Checksum(batches[:c.bytes], castagnoli) != c.crc {
			return nil, fmt.Errorf("the chunk at offset %d has a wrong size or CRC", next)
		}
		inChunk, _, why := logfile.Scan(batches[:c.bytes])
		batches = batches[c.bytes:]
		if why != "" {
			return nil, errors.New(why)
		}
		newestInChunk := int64(-1)
		for _, b := range inChunk {
			// Reject overlaps only; offset gaps are allowed, because an earlier compaction may have left them.
			if b.Last < next || (b.Base < next && len(s.Batches) > 0) {
				return nil, fmt.Errorf("found batch %d-%d, want one that starts at offset %d", b.Base, b.Last, next)
			}
			s.Batches = append(s.Batches, b)
			next = b.Last + 1
			if b.Count > 0 {
				newestInChunk = max(newestInChunk, b.MaxTs)
			}
		}
		newest = max(newest, newestInChunk)
		if c.end != next || c.maxTimestamp != newestInChunk {
			return nil, fmt.Errorf("a chunk has end offset %d and largest timestamp %d, but the index lists %d and %d",
				next, newestInChunk, c.end, c.maxTimestamp)
		}
	}
	if len(batches) > 0 || next != e.End || newest != e.MaxTimestamp {
		return nil, fmt.Errorf("its chunks disagree with the manifest: end offset %d, largest timestamp %d (listed: %d), %d bytes left over",
			next, newest, e.MaxTimestamp, len(batches))
	}
	return s, nil
}

// CheckEvicted checks I36 for a batch whose local copy a replica deletes without moving its log start: the
// remote log must hold an identical batch, unless b is below the remote log's start.
func (l *Log) CheckEvicted(b *logfile.Batch) error {
	switch uploaded := l.BatchAt(b.Last); {
	case b.Last < l.Start:
	case uploaded == nil:
		return fmt.Errorf("batch %d-%d is evicted, but the remote log has only the offsets [%d, %d)", b.Base, b.Last, l.Start, l.End)
	case !bytes.Equal(uploaded.Raw, b.Raw):
		return fmt.Errorf("batch %d-%d of epoch %d is evicted, but the remote log has batch %d-%d of epoch %d in its place",
			b.Base, b.Last, b.Epoch, uploaded.Base, uploaded.Last, uploaded.Epoch)
	}
	return nil
}
