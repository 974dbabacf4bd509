package coordinator

import (
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"seedlog/checker/logfile"
)

// ShareKey returns the name of a share-partition, which is also its key in FindCoordinator.
func ShareKey(group string, topic [16]byte, partition int32) string {
	return fmt.Sprintf("%s:%s:%d", group, base64.RawURLEncoding.EncodeToString(topic[:]), partition)
}

// Shares is the state of one partition of __share_group_state, by [ShareKey]. The nil map is the empty state.
type Shares map[string]*Share

// Share is the stored state of a share-partition.
type Share struct {
	StateEpoch, LeaderEpoch int32
	StartOffset             int64
	Completed               int32
	// Ranges may overlap; see [Share.At].
	Ranges []ShareRange
	// SnapshotOffset is the log offset from which a replay rebuilds this state. It is -1 if no ShareSnapshot has
	// been written.
	SnapshotOffset int64
}

// ShareRange is a range of offsets with the same delivery state and count. Kafka calls it a state batch.
type ShareRange struct {
	First, Last int64
	Delivery
}

// Delivery is the stored state and delivery count of an offset.
type Delivery struct {
	State int8
	Count int16
}

func (s *Share) String() string {
	if s == nil {
		return "no state"
	}
	return fmt.Sprintf("state epoch %d, leader epoch %d, start offset %d, ranges %v", s.StateEpoch, s.LeaderEpoch, s.StartOffset, s.Ranges)
}

// At returns the delivery state and count of offset. If several Ranges contain it, the one with the highest
// count wins, and then the one with the highest state.
func (s *Share) At(offset int64) (d Delivery) {
	for _, r := range s.Ranges {
		if r.First <= offset && offset <= r.Last && (r.Count > d.Count || (r.Count == d.Count && r.State > d.State)) {
			d = r.Delivery
		}
	}
	return d
}

// Covers reports whether s has progressed at least as far as o. That means that s.StartOffset >=
// o.StartOffset, and that no offset from s.StartOffset on has a lower delivery state or count in s than in o.
func (s *Share) Covers(o *Share) bool {
	for _, r := range slices.Concat(s.Ranges, o.Ranges) {
		for _, offset := range [...]int64{r.First, r.Last + 1} {
			offset = max(offset, s.StartOffset)
			if have, want := s.At(offset), o.At(offset); have.State < want.State || have.Count < want.Count {
				return false
			}
		}
	}
	return s.StartOffset >= o.StartOffset
}

// Apply returns the state after a batch, and the keys that it touched.
func (s Shares) Apply(b *logfile.Batch) (next Shares, touched []string, err error) {
	records, err := b.Records()
	if err != nil {
		return s, nil, err
	}
	next = cloneMap(s)
	for _, r := range records {
		k, v := kbin.Reader{Src: r.Key}, kbin.Reader{Src: r.Value}
		kind := k.Int16()
		key := ShareKey(k.String(), k.Uuid(), k.Int32())
		touched = append(touched, key)
		switch {
		case !k.Ok() || len(k.Src) > 0 || (kind != 0 && kind != 1):
			return s, nil, fmt.Errorf("record %d has the malformed key %x", r.Offset, r.Key)
		case r.Value == nil:
			delete(next, key)
			continue
		case kind == 0:
			next[key] = readShare(&v, true)
			next[key].SnapshotOffset = r.Offset
		default:
			next[key] = next[key].afterUpdate(readShare(&v, false))
		}
		if !v.Ok() || len(v.Src) > 0 {
			return s, nil, fmt.Errorf("record %d has the malformed value %x", r.Offset, r.Value)
		}
	}
	return next, touched, nil
}

func readShare(v *kbin.Reader, snapshot bool) *Share {
	s := &Share{Completed: -1, SnapshotOffset: -1}
	v.Span(2 + 4) // skip the version and the snapshot epoch
	if snapshot {
		s.StateEpoch = v.Int32()
	}
	s.LeaderEpoch, s.StartOffset = v.Int32(), v.Int64()
	if snapshot {
		v.Span(8 + 8) // skip the create and write timestamps
	}
	for n := v.CompactArrayLen(); n > 0; n-- {
		s.Ranges = append(s.Ranges, ShareRange{v.Int64(), v.Int64(), Delivery{v.Int8(), v.Int16()}})
		v.Uvarint() // skip the range's count of tagged fields, which is 0
	}
	for n := v.Uvarint(); n > 0 && v.Ok(); n-- {
		tag := v.Uvarint()
		if field := (kbin.Reader{Src: v.Span(int(v.Uvarint()))}); tag == 0 {
			s.Completed = field.Int32()
		}
	}
	return s
}

func (s *Share) afterUpdate(u *Share) *Share {
	if s == nil {
		return u
	}
	u.StateEpoch = s.StateEpoch
	u.SnapshotOffset = s.SnapshotOffset
	if u.StartOffset == -1 {
		u.StartOffset = s.StartOffset
	}
	u.Ranges = slices.DeleteFunc(slices.Concat(s.Ranges, u.Ranges), func(r ShareRange) bool { return r.Last < u.StartOffset })
	return u
}
