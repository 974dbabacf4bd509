package simdisk

import (
	"bytes"
	"slices"
)

// filler is the content of each sector of a ballast file, with which a log directory reserves disk space.
// Ballast is most of what a short run writes. To save memory, appended sectors with this content all share
// this block until they change. They still count as used disk space.
var filler = (*block)(bytes.Repeat([]byte{0xb5}, sectorSize))

// appendFiller is the fast path of a write of p past the last stored sector. It stores the leading sectors of
// p that equal filler as references to that block, and returns the number of bytes that it handled.
func (n *inode) appendFiller(d *Disk, p []byte, off int64) (size int) {
	no := off / sectorSize
	if off%sectorSize != 0 || n.find(no) < len(n.sectors) {
		return 0
	}
	for ; bytes.HasPrefix(p[size:], filler[:]) && (d.used+1)*sectorSize <= d.byteLimit(); no, size = no+1, size+sectorSize {
		n.sectors = append(slices.Grow(n.sectors, (len(p)-size)/sectorSize), sector{no: no, cur: filler, dirty: true})
		n.dirtyFrom = min(n.dirtyFrom, no)
		d.addUsage(n, 1)
	}
	return size
}

// unshare returns the sector's current block, which the caller may change.
func (s *sector) unshare(d *Disk) *block {
	if s.cur == filler {
		s.cur = d.alloc(false)
		*s.cur = *filler
	}
	return s.cur
}
