package remote

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

// Root is the prefix of the object store keys of all remote logs.
const Root = "topics/"

// Location identifies the remote log of a partition. Generation counts how often tiering was disabled for the
// topic, so enabling tiering again starts a new remote log.
type Location struct {
	Topic      [16]byte
	Generation int64
	Partition  int32
}

// Prefix returns the common key prefix of the location's objects.
func (l Location) Prefix() string {
	return fmt.Sprintf("%s%x/%d/%d/", Root, l.Topic, l.Generation, l.Partition)
}

// The kinds of object in a remote log. A page holds a part of the manifest's list of segments.
const (
	ManifestKind = "manifest"
	SegmentKind  = "log"
	IndexKind    = "index"
	PageKind     = "page"
)

// ParseKey returns the location and the kind of an object. It reports false for a key of another form.
func ParseKey(key string) (at Location, kind string, ok bool) {
	parts := strings.Split(key, "/")
	if len(parts) != 5 || parts[0]+"/" != Root {
		return at, "", false
	}
	topic, badTopic := hex.DecodeString(parts[1])
	generation, badGeneration := strconv.ParseInt(parts[2], 10, 64)
	partition, badPartition := strconv.ParseInt(parts[3], 10, 32)
	if errors.Join(badTopic, badGeneration, badPartition) != nil || len(topic) != len(at.Topic) {
		return at, "", false
	}
	at = Location{[16]byte(topic), generation, int32(partition)}
	name, kind, _ := strings.Cut(parts[4], ".")
	if parts[4] == ManifestKind {
		return at, ManifestKind, true
	}
	return at, kind, strings.Count(name, "-") == 4 && (kind == SegmentKind || kind == IndexKind || kind == PageKind)
}

// sequenceOf parses the key of a segment, index or page. It returns the sequence number (ID.Sequence) of the
// manifest version for which that object was written.
func sequenceOf(key string) int64 {
	n, _ := strconv.ParseInt(strings.Split(key, "-")[1], 10, 64)
	return n
}

// ID identifies one attempt to change a manifest.
type ID struct {
	Sequence, MetadataOffset int64
	Cluster                  uint32
	Attempt                  uint64
}

// Span identifies an object in the store that covers the log offsets [Base, End).
type Span struct {
	ID        ID
	Base, End int64
}

func (s Span) key(at Location, kind string) string {
	return fmt.Sprintf("%s%020d-%d-%d-%08x-%016x.%s", at.Prefix(), s.Base, s.ID.Sequence, s.ID.MetadataOffset, s.ID.Cluster, s.ID.Attempt, kind)
}

// Entry describes a remote segment.
type Entry struct {
	Span
	Bytes, IndexBytes        int64
	MaxTimestamp, UploadedMs int64
}

// Epoch is a leader epoch with its first offset.
type Epoch struct {
	Epoch int32
	Start int64
}

// Manifest lists the remote segments of a partition.
type Manifest struct {
	ID          ID
	Location    Location
	TopicName   string
	LeaderEpoch int32
	Start, End  int64
	Epochs      []Epoch
	Pages       []Span
	// Entries lists the remote segments, including those that are listed in separate page objects. It omits
	// segments that end at or below Start.
	Entries []Entry
}

// EpochAt is the leader epoch of the record at an offset, or -1.
func (m *Manifest) EpochAt(offset int64) int32 {
	epoch := int32(-1)
	for _, e := range m.Epochs {
		if e.Start <= offset {
			epoch = e.Epoch
		}
	}
	return epoch
}

// Keys lists the objects that the manifest refers to.
func (m *Manifest) Keys() (keys []string) {
	for _, p := range m.Pages {
		keys = append(keys, p.key(m.Location, PageKind))
	}
	for _, e := range m.Entries {
		keys = append(keys, e.key(m.Location, SegmentKind), e.key(m.Location, IndexKind))
	}
	return keys
}

// chunk is an index entry that describes a run of consecutive batches in a remote segment.
type chunk struct {
	end, bytes, maxTimestamp int64
	crc                      uint32
}

// Aborted describes an aborted transaction by the offsets of its first record and of its abort marker.
type Aborted struct{ ProducerID, First, Marker int64 }

// index is the parsed index object that is stored beside a remote segment's data object.
type index struct {
	chunks    []chunk
	aborted   []Aborted
	producers []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// reader reads the fields of an object. After an error it returns zeros.
type reader struct {
	b   []byte
	err error
}

// open checks an object's CRC, magic and version. It returns a reader of the body, and the ID from the header.
func open(object []byte, magic string) (*reader, ID) {
	n := len(object) - 4
	if n < 0 || crc32.Checksum(object[:n], castagnoli) != binary.BigEndian.Uint32(object[n:]) {
		return &reader{err: errors.New("it is missing or has a wrong CRC")}, ID{}
	}
	r := &reader{b: object[:n]}
	if got, version := string(r.bytes(len(magic))), r.number(2); got != magic || version != 1 {
		r.err = fmt.Errorf("it has the magic %q and version %d", got, version)
	}
	return r, r.id()
}

func (r *reader) bytes(n int) (b []byte) {
	if r.err == nil && (n < 0 || n > len(r.b)) {
		r.err = fmt.Errorf("a field of %d bytes does not fit into the last %d", n, len(r.b))
	}
	if r.err == nil {
		b, r.b = r.b[:n], r.b[n:]
	}
	return b
}

func (r *reader) number(size int) (n uint64) {
	for _, b := range r.bytes(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *reader) int32() int32 { return int32(r.number(4)) }
func (r *reader) int64() int64 { return int64(r.number(8)) }
func (r *reader) id() ID       { return ID{r.int64(), r.int64(), uint32(r.number(4)), r.number(8)} }
func (r *reader) span() Span   { return Span{r.id(), r.int64(), r.int64()} }
func (r *reader) entry() Entry { return Entry{r.span(), r.int64(), r.int64(), r.int64(), r.int64()} }

func (r *reader) close() error {
	if r.err == nil && len(r.b) > 0 {
		return fmt.Errorf("%d bytes follow its last field", len(r.b))
	}
	return r.err
}

func list[E any](r *reader, element func() E) (all []E) {
	for n := r.int32(); n > 0 && r.err == nil; n-- {
		all = append(all, element())
	}
	return all
}

// parseManifest reads a manifest and its pages.
func parseManifest(object []byte, get func(key string) []byte) (*Manifest, error) {
	r, id := open(object, "SLRM")
	m := &Manifest{ID: id}
	copy(m.Location.Topic[:], r.bytes(len(m.Location.Topic)))
	m.Location.Generation = r.int64()
	m.Location.Partition = r.int32()
	m.TopicName = string(r.bytes(int(r.number(2))))
	m.LeaderEpoch = r.int32()
	m.Start = r.int64()
	m.End = r.int64()
	m.Epochs = list(r, func() Epoch { return Epoch{r.int32(), r.int64()} })
	m.Pages = list(r, r.span)
	own := list(r, r.entry)
	if err := r.close(); err != nil {
		return nil, err
	}
	for _, p := range m.Pages {
		page, _ := open(get(p.key(m.Location, PageKind)), "SLRP")
		m.Entries = append(m.Entries, list(page, page.entry)...)
		if err := page.close(); err != nil {
			return nil, fmt.Errorf("the page at offset %d: %w", p.Base, err)
		}
	}
	m.Entries = append(m.Entries, own...)
	for len(m.Entries) > 0 && m.Entries[0].End <= m.Start {
		m.Entries = m.Entries[1:]
	}
	return m, nil
}

func parseIndex(object []byte) (x index, err error) {
	r, _ := open(object, "SLRI")
	x.chunks = list(r, func() chunk { return chunk{r.int64(), r.int64(), r.int64(), uint32(r.number(4))} })
	x.aborted = list(r, func() Aborted {
		a := Aborted{r.int64(), r.int64(), r.int64()}
		r.int64() // skip the last stable offset, which the checker does not use
		return a
	})
	x.producers = r.bytes(int(r.int32()))
	return x, r.close()
}
