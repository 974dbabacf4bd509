package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The metadata records that the checks need. This package decodes them according to Kafka's public schemas,
// without using the broker's code.
type (
	// ID is the UUID of a topic, a directory or a broker incarnation.
	ID = [16]byte

	topicRecord struct {
		name string
		id   ID
	}
	removeTopicRecord struct{ id ID }
	partitionRecord   struct {
		index                           int32
		topic                           ID
		replicas, isr, removing, adding []int32
		leader, leaderEpoch, epoch      int32
		elr, known                      []int32
		dirs                            []ID
		recovering                      int8
		deletedBelow, expiredBelow      int64
		removals                        string // all fields of removalsTag, still encoded; see encodedRemovals
		uncleanEpoch, takeoverEpoch     int32
	}
	partitionChange struct {
		index                                int32
		topic                                ID
		isr, replicas, removing, adding, elr []int32 // nil: unchanged
		known                                []int32
		leader                               int32 // -2: unchanged
		dirs                                 []ID  // nil: unchanged
		recovering                           int8  // -1: unchanged
	}
	registerBroker struct {
		id               int32
		incarnation      ID
		epoch            int64
		migrating        bool
		fenced, shutting bool
		dirs             []ID
		cordoned         string // the cordoned directories, still encoded; empty until the broker reports them
		features         []featureRange
		lists            string // the listeners and features, still encoded
		rack             string
		rackless         bool
	}
	registerController struct {
		id       int32
		features []featureRange
		rest     string // the encoded fields after the id
	}
	unregisterController struct{ id int32 }
	unregisterBroker     struct{ id int32 }
	brokerChange         struct {
		id               int32
		epoch            int64
		fenced, shutting int8   // 1 yes, -1 no, 0 unchanged
		dirs             []ID   // empty if the broker's log directories are unchanged
		cordoned         string // empty if the cordoned directories are unchanged
	}
	featureLevel struct {
		name  string
		level int16
	}
	configRecord struct {
		kind      int8
		res, name string
		value     string
		without   bool
	}
	producerIDs struct{ next int64 }
	// The records of a metadata transaction take effect when it ends, and are discarded if it aborts.
	beginTransaction struct{}
	endTransaction   struct{}
	abortTransaction struct{}
	noOp             struct{}
	// keyedRecord sets or removes an ACL, a quota or a delegation token.
	keyedRecord struct {
		key, value string
		removed    bool
	}
	credentialRecord struct {
		user      string
		mechanism int8
		keys      string
		removed   bool
	}
	otherRecord struct {
		key  uint64
		rest string
	}
)

var errRecord = errors.New("a metadata record is truncated")

type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return make([]byte, max(0, min(n, 16)))
	}
	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) int8() int8   { return int8(r.take(1)[0]) }
func (r *reader) bool() bool   { return r.int8() != 0 }
func (r *reader) int16() int16 { return int16(binary.BigEndian.Uint16(r.take(2))) }
func (r *reader) int32() int32 { return int32(binary.BigEndian.Uint32(r.take(4))) }
func (r *reader) int64() int64 { return int64(binary.BigEndian.Uint64(r.take(8))) }
func (r *reader) uuid() (id ID) {
	copy(id[:], r.take(16))
	return id
}

func (r *reader) string() (s string, null bool) {
	n := r.uvarint()
	if n == 0 {
		return "", true
	}
	return string(r.take(int(n - 1))), false
}

// int32s reads an array. It returns nil for a null array, but not for an empty one.
func (r *reader) int32s() []int32 {
	n := r.uvarint()
	if n == 0 || n-1 > uint64(len(r.b)) {
		return nil
	}
	out := make([]int32, 0, n-1)
	for range n - 1 {
		out = append(out, r.int32())
	}
	return out
}

func (r *reader) ids() (out []ID) {
	r.skipArray(func() { out = append(out, r.uuid()) })
	return out
}

// encodedArray returns a tagged field that holds a nullable array, or "" if the array is null.
func (r *reader) encodedArray() string { return strings.TrimPrefix(string(r.b), "\x00") }

func (r *reader) skipArray(one func()) {
	for n := r.uvarint(); n > 1 && !r.bad; n-- {
		one()
	}
}

func (r *reader) tags(fn func(tag uint64, in *reader)) {
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		tag := r.uvarint()
		size := r.uvarint()
		in := &reader{b: r.take(int(min(size, 1<<30)))}
		if fn != nil {
			fn(tag, in)
		}
		r.bad = r.bad || in.bad
	}
}

// decode reads one record's value.
func decode(b []byte) (any, error) {
	r := &reader{b: b}
	if frame := r.uvarint(); frame != 1 {
		return nil, fmt.Errorf("frame version %d", frame)
	}
	key := r.uvarint()
	version := r.uvarint()
	rec := r.body(key, version)
	if r.bad {
		return nil, fmt.Errorf("type %d version %d: %w", key, version, errRecord)
	}
	return rec, nil
}

func (r *reader) body(key, version uint64) any {
	switch key {
	case 0:
		return r.registerBroker(version)
	case 1:
		return unregisterBroker{id: r.int32()}
	case 2:
		name, _ := r.string()
		return topicRecord{name, r.uuid()}
	case 3:
		return r.partition(version)
	case 4:
		rec := configRecord{kind: r.int8()}
		rec.res, _ = r.string()
		rec.name, _ = r.string()
		rec.value, rec.without = r.string()
		return rec
	case 5:
		return r.change()
	case 9:
		return removeTopicRecord{r.uuid()}
	case 11, 22:
		user, _ := r.string()
		mechanism := r.int8()
		return credentialRecord{user, mechanism, string(r.b), key == 22}
	case 12:
		name, _ := r.string()
		return featureLevel{name, r.int16()}
	case 14:
		return r.quota()
	case 10, 26:
		return r.token(key == 26)
	case 18, 19:
		id := r.uuid()
		return keyedRecord{fmt.Sprintf("ACL %x", id[:]), string(r.b), key == 19}
	case 15:
		r.int32()
		r.int64()
		return producerIDs{r.int64()}
	case 17:
		rec := brokerChange{id: r.int32(), epoch: r.int64()}
		r.tags(func(tag uint64, in *reader) {
			switch tag {
			case 0:
				rec.fenced = in.int8()
			case 1:
				rec.shutting = in.int8()
			case 2:
				rec.dirs = in.ids()
			case 3:
				rec.cordoned = in.encodedArray()
			}
		})
		return rec
	case 20:
		return r.noOp()
	case 23:
		return beginTransaction{}
	case 24:
		return endTransaction{}
	case 25:
		return abortTransaction{}
	case 27:
		return r.registerController()
	case 29:
		return unregisterController{id: r.int32()}
	}
	return otherRecord{key, string(r.b)}
}

func (r *reader) registerBroker(version uint64) any {
	rec := registerBroker{id: r.int32()}
	if version >= 2 {
		rec.migrating = r.bool()
	}
	rec.incarnation = r.uuid()
	rec.epoch = r.int64()
	lists := r.b
	r.skipListeners()
	rec.features = r.featureRanges()
	rec.lists = string(lists[:len(lists)-len(r.b)])
	rec.rack, rec.rackless = r.string()
	rec.fenced = r.bool()
	if version >= 1 {
		rec.shutting = r.bool()
	}
	r.tags(func(tag uint64, in *reader) {
		switch tag {
		case 0:
			rec.dirs = in.ids()
		case 1:
			rec.cordoned = in.encodedArray()
		}
	})
	return rec
}

// featureRanges reads the feature levels that a node supports.
func (r *reader) featureRanges() (out []featureRange) {
	r.skipArray(func() {
		f := featureRange{}
		f.name, _ = r.string()
		f.min, f.max = r.int16(), r.int16()
		r.tags(nil)
		out = append(out, f)
	})
	return out
}

func (r *reader) registerController() any {
	rec := registerController{id: r.int32()}
	rec.rest = string(r.b)
	r.uuid() // skip the incarnation ID
	r.bool() // skip the ZooKeeper migration flag
	r.skipListeners()
	rec.features = r.featureRanges()
	return rec
}

func (r *reader) skipListeners() {
	r.skipArray(func() {
		r.string()
		r.string()
		r.take(4)
		r.tags(nil)
	})
}

func (r *reader) partition(version uint64) any {
	rec := partitionRecord{index: r.int32(), topic: r.uuid(), replicas: r.int32s(), isr: r.int32s(), removing: r.int32s(), adding: r.int32s(),
		leader: r.int32(), leaderEpoch: r.int32(), epoch: r.int32()}
	if version >= 1 {
		rec.dirs = r.ids()
	}
	r.tags(func(tag uint64, in *reader) {
		switch tag {
		case 0:
			rec.recovering = in.int8()
		case 1:
			rec.elr = in.int32s()
		case 2:
			rec.known = in.int32s()
		case removalsTag:
			rec.removals = in.encodedRemovals()
			rec.deletedBelow = in.deletedBelow()
			rec.expiredBelow = in.int64()
		case uncleanEpochTag:
			rec.uncleanEpoch = in.int32()
		case takeoverEpochTag:
			rec.takeoverEpoch = in.int32()
		}
	})
	return rec
}

func (r *reader) quota() any {
	var entity []string
	r.skipArray(func() {
		kind, _ := r.string()
		name, isDefault := r.string()
		r.tags(func(uint64, *reader) {})
		if !isDefault {
			kind += "=" + name
		}
		entity = append(entity, kind)
	})
	slices.Sort(entity)
	name, _ := r.string()
	return keyedRecord{fmt.Sprintf("quota %s of %q", name, entity), string(r.take(8)), r.int8() != 0}
}

// token reads a delegation token or its removal. The id is the last field of both.
func (r *reader) token(removed bool) any {
	whole := string(r.b)
	if !removed {
		r.string() // the owner
		r.string() // the requester
		r.skipArray(func() { r.string() })
		r.take(3 * 8) // the issue, maximum and expiry timestamps
	}
	id, _ := r.string()
	return keyedRecord{"delegation token " + id, whole, removed}
}

func (r *reader) change() any {
	rec := partitionChange{index: r.int32(), topic: r.uuid(), leader: -2, recovering: -1}
	r.tags(func(tag uint64, in *reader) {
		switch tag {
		case 0:
			rec.isr = in.int32s()
		case 1:
			rec.leader = in.int32()
		case 2:
			rec.replicas = in.int32s()
		case 3:
			rec.removing = in.int32s()
		case 4:
			rec.adding = in.int32s()
		case 5:
			rec.recovering = in.int8()
		case 6:
			rec.elr = in.int32s()
		case 7:
			rec.known = in.int32s()
		case 8:
			rec.dirs = in.ids()
		}
	})
	return rec
}
