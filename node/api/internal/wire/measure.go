package wire

import "github.com/twmb/franz-go/pkg/kbin"

// The memory, in bytes, that one decoded array element and one tagged field take. The Measure functions count
// both before decoding. A worst-case estimate from the frame size would reserve too much for group requests,
// which can carry megabytes of opaque bytes and may wait for minutes.
const (
	costElement = 128 // a struct with its string headers, and its entry in the response
	costTag     = 448 // kmsg stores unknown tags in a map, so this is the size of a map with one entry
)

// meter counts the array elements and tagged fields of a request body.
type meter struct {
	reader
	elements, tagged int64
}

func newMeter(body []byte, flexible bool) *meter {
	return &meter{reader: reader{Reader: kbin.Reader{Src: body}, flexible: flexible}}
}

// countTags counts the tags that end a structure.
func (m *meter) countTags() { m.tags(func(uint32, *reader) { m.tagged++ }) }

// cost returns the estimated memory for the request, in bytes. It also returns an error if the body was
// truncated.
func (m *meter) cost(body []byte) (int64, error) {
	return 2*int64(len(body)) + m.elements*costElement + m.tagged*costTag, m.err()
}

// MeasureOffsetCommit estimates the bytes of memory needed to decode and handle the request.
func MeasureOffsetCommit(body []byte, version int16) (int64, error) {
	m := newMeter(body, version >= 8)
	m.text()  // group ID
	m.Int32() // generation
	m.text()  // member ID
	if version >= 7 {
		m.nullableText() // group instance ID
	}
	if version <= 4 {
		m.Int64() // retention time
	}
	for topics := m.array(2); topics > 0 && m.err() == nil; topics-- {
		m.elements++
		if version >= 10 {
			m.Uuid()
		} else {
			m.text()
		}
		for parts := m.array(13); parts > 0 && m.err() == nil; parts-- {
			m.elements++
			m.Int32()
			m.Int64()
			if version >= 6 {
				m.Int32()
			}
			m.nullableText() // metadata
			m.countTags()
		}
		m.countTags()
	}
	m.countTags()
	return m.cost(body)
}

// MeasureJoinGroup estimates the bytes of memory needed to decode and handle the request.
func MeasureJoinGroup(body []byte, version int16) (int64, error) {
	m := newMeter(body, version >= 6)
	m.text()  // group ID
	m.Int32() // session timeout
	if version >= 1 {
		m.Int32() // rebalance timeout
	}
	m.text() // member ID
	if version >= 5 {
		m.nullableText() // group instance ID
	}
	m.text() // protocol type
	m.pairs()
	if version >= 8 {
		m.nullableText() // reason
	}
	m.countTags()
	return m.cost(body)
}

// MeasureSyncGroup estimates the bytes of memory needed to decode and handle the request.
func MeasureSyncGroup(body []byte, version int16) (int64, error) {
	m := newMeter(body, version >= 4)
	m.text()  // group ID
	m.Int32() // generation
	m.text()  // member ID
	if version >= 3 {
		m.nullableText() // group instance ID
	}
	if version >= 5 {
		m.nullableText() // protocol type
		m.nullableText() // protocol name
	}
	m.pairs()
	m.countTags()
	return m.cost(body)
}

// pairs counts an array whose elements are a string followed by bytes.
func (m *meter) pairs() {
	for n := m.array(2); n > 0 && m.err() == nil; n-- {
		m.elements++
		m.text()
		m.nullableBytes()
		m.countTags()
	}
}

// MeasureEnvelope estimates the memory needed for an Envelope request. Only its tagged fields add to a fixed
// cost: the other fields are not copied out of the frame, and the inner request reserves its own memory.
func MeasureEnvelope(body []byte, _ int16) (int64, error) {
	m := newMeter(body, true)
	for range 3 {
		m.nullableBytes()
	}
	m.countTags()
	m.elements = 2 // the fixed cost: one element each for the Envelope request and its response
	return m.cost(nil)
}
