package conn

import "math/bits"

// retainMax is the size of the largest buffer that is kept for reuse. The total size of the free buffers is
// limited to retainMax or to the total size of the requests in progress, whichever is larger.
const retainMax = 32 << 20

// freeList keeps buffers for reuse.
type freeList struct {
	limit, kept int64
	classes     [32][][]byte // indexed by size class
}

// sizeClass returns the size class for n bytes: the base-2 logarithm of n, rounded up.
func sizeClass(n int) int { return bits.Len(uint(n - 1)) }

// bufferSize is the capacity of a buffer for n bytes: n rounded up to a power of two, or exactly n above
// retainMax, where buffers are not reused.
func bufferSize(n int) int64 {
	if n > retainMax {
		return int64(n)
	}
	return 1 << sizeClass(n)
}

// take returns a free buffer for n bytes, or nil.
func (f *freeList) take(n int) []byte {
	list := &f.classes[sizeClass(n)]
	last := len(*list) - 1
	if last < 0 {
		return nil
	}
	buf := (*list)[last]
	(*list)[last] = nil
	*list = (*list)[:last]
	f.kept -= int64(cap(buf))
	return buf
}

// put adds buf, which may be nil, to the free list. To make room it drops buffers of other sizes, because
// clients may no longer send frames of those sizes.
func (f *freeList) put(buf []byte) {
	size := int64(cap(buf))
	if size == 0 || size > min(f.limit, retainMax) {
		return
	}
	own := sizeClass(cap(buf))
	for other := 0; other <= sizeClass(retainMax) && f.kept+size > f.limit; {
		if other == own || f.take(1<<other) == nil {
			other++
		}
	}
	if f.kept+size <= f.limit {
		f.classes[own] = append(f.classes[own], buf)
		f.kept += size
	}
}

// setLimit changes f.limit, and drops buffers, largest first, until the rest fit within it.
func (f *freeList) setLimit(limit int64) {
	f.limit = limit
	for c := sizeClass(retainMax); c >= 0 && f.kept > limit; {
		if f.take(1<<c) == nil {
			c--
		}
	}
}
