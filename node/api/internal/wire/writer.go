package wire

import "github.com/twmb/franz-go/pkg/kbin"

// Writer appends the fields of a response to Buf, in the flexible or the classic encoding.
type Writer struct {
	Buf      []byte
	Flexible bool
}

// Int16 writes a big-endian int16.
func (w *Writer) Int16(v int16) { w.Buf = kbin.AppendInt16(w.Buf, v) }

// Int32 writes a big-endian int32.
func (w *Writer) Int32(v int32) { w.Buf = kbin.AppendInt32(w.Buf, v) }

// Int64 writes a big-endian int64.
func (w *Writer) Int64(v int64) { w.Buf = kbin.AppendInt64(w.Buf, v) }

// UUID writes a UUID.
func (w *Writer) UUID(v [16]byte) { w.Buf = append(w.Buf, v[:]...) }

// Array writes the length of an array.
func (w *Writer) Array(n int) {
	if w.Flexible {
		w.Buf = kbin.AppendCompactArrayLen(w.Buf, n)
	} else {
		w.Buf = kbin.AppendArrayLen(w.Buf, n)
	}
}

// BytesLen writes the length of a bytes field whose contents are sent separately.
func (w *Writer) BytesLen(n int) { w.Array(n) }

func (w *Writer) text(s string) {
	if w.Flexible {
		w.Buf = kbin.AppendCompactString(w.Buf, s)
	} else {
		w.Buf = kbin.AppendString(w.Buf, s)
	}
}

// NullableText writes s, or a null string if isNull is set.
func (w *Writer) NullableText(s string, isNull bool) {
	if !isNull {
		w.text(s)
		return
	}
	if w.Flexible {
		w.Buf = append(w.Buf, 0)
	} else {
		w.Int16(-1)
	}
}

// NoTags writes an empty set of tagged fields if the encoding is flexible.
func (w *Writer) NoTags() {
	if w.Flexible {
		w.Buf = append(w.Buf, 0)
	}
}

func (w *Writer) uvarint(v uint32) { w.Buf = kbin.AppendUvarint(w.Buf, v) }

// leaderTag writes CurrentLeader as a tagged field: the leader id, the epoch and an empty set of tags.
func (w *Writer) leaderTag(tag uint32, leader, epoch int32) {
	w.uvarint(tag)
	w.uvarint(9)
	w.Int32(leader)
	w.Int32(epoch)
	w.Buf = append(w.Buf, 0)
}

// Endpoint is a broker's address in a response.
type Endpoint struct {
	NodeID int32
	Host   string
	Port   int32
	Rack   string
	NoRack bool
}

// endpointTags writes the tagged fields that end a Produce or Fetch response. The only such field is
// NodeEndpoints (tag 0), which is omitted if the list is empty.
func (w *Writer) endpointTags(list []Endpoint) {
	if len(list) == 0 {
		w.NoTags()
		return
	}
	w.uvarint(1)
	w.uvarint(0)
	v := Writer{Flexible: true}
	v.Endpoints(list)
	w.uvarint(uint32(len(v.Buf)))
	w.Buf = append(w.Buf, v.Buf...)
}

// Endpoints writes an array of NodeEndpoints.
func (w *Writer) Endpoints(list []Endpoint) {
	w.Array(len(list))
	for _, e := range list {
		w.Int32(e.NodeID)
		w.text(e.Host)
		w.Int32(e.Port)
		w.NullableText(e.Rack, e.NoRack)
		w.NoTags()
	}
}

func (w *Writer) nullArray() {
	if w.Flexible {
		w.Buf = append(w.Buf, 0)
	} else {
		w.Int32(-1)
	}
}
