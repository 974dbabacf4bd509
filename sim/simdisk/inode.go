package simdisk

import "slices"

// sectorSize is the unit that a device writes atomically. Only [FatePrefix] can tear a sector.
const sectorSize = 512

// pageSize is the unit of the page cache. A killed process's write may end between pages.
const pageSize = 4096

type block = [sectorSize]byte

// sector is a stored part of a file. Only written sectors exist. A nil block reads as zeros.
type sector struct {
	no    int64
	cur   *block  // what a reader sees
	old   *block  // the durable content; valid only if the sector is dirty or lost
	bad   *Damage // damage to this sector that has not been read yet
	dirty bool    // cur is not durable, and the next Sync makes it so
	lost  bool    // cur is not durable, and no Sync will write it, because a failed Sync marked it clean
}

// fileOp is one change to a file since its last Sync.
type fileOp struct {
	kind   fileOpKind
	off, n int64 // if kind == sized, off is the new file size
}

type fileOpKind uint8

const (
	wrote fileOpKind = iota
	punched
	sized
)

// weight returns the number of points at which a power loss can interrupt the operation.
func (op fileOp) weight() int64 { return max(op.n, 1) }

// inode is a file or a directory.
type inode struct {
	// writeFailed and syncFailed are the mounts on which a write or a sync of this file last failed. They are used
	// to detect a process that keeps using the file after the failure.
	writeFailed, syncFailed *Mount

	id    uint64
	isDir bool
	links int   // current directory entries for this inode
	open  int   // the number of open handles
	mtime int64 // wall-clock time of the last modification, in milliseconds

	size, durSize int64
	sectors       []sector // sorted by sector number
	dirtyFrom     int64    // all dirty sectors have at least this number
	ops           []fileOp
	rewrites      uint64 // counts changes other than appends
	held          int64  // the number of sectors that hold data and so use disk space
	evictions     int    // sectors dropped from the page cache while the machine ran
	flaws         []*Flaw
	accesses      int64 // the number of reads of this file; see Disk.Accesses

	ents, dur []dent // a directory's current entries and durable entries
	lock      *lock
}

const noDirty = 1<<62 - 1

func (d *Disk) newInode(dir bool) *inode {
	d.nextID++
	return &inode{id: d.nextID, isDir: dir, dirtyFrom: noDirty}
}

// alloc returns an unused block. If zero is false, the block may still hold old data.
func (d *Disk) alloc(zero bool) *block {
	if k := len(d.spare); k > 0 {
		b := d.spare[k-1]
		d.spare = d.spare[:k-1]
		if zero {
			*b = block{}
		}
		return b
	}
	if len(d.slab) == 0 {
		d.slab = make([]block, 16)
	}
	b := &d.slab[0]
	d.slab = d.slab[1:]
	return b
}

func (d *Disk) drop(b *block) {
	if b != nil && b != filler {
		d.spare = append(d.spare, b)
	}
}

// addUsage adjusts the number of sectors that the file and the disk use.
func (d *Disk) addUsage(n *inode, by int64) {
	n.held += by
	if n.links > 0 || n.open > 0 {
		d.used += by
	}
}

// find returns the index of the first sector s with s.no >= no.
func (n *inode) find(no int64) int {
	if k := len(n.sectors); k == 0 || n.sectors[k-1].no < no {
		return k
	}
	i, _ := slices.BinarySearchFunc(n.sectors, no, func(s sector, no int64) int {
		switch {
		case s.no < no:
			return -1
		case s.no > no:
			return 1
		}
		return 0
	})
	return i
}

// read copies the file's current content from position off into p. It returns the number of bytes copied,
// which is less than len(p) at the end of the file.
func (n *inode) read(d *Disk, p []byte, off int64) int {
	if off >= n.size {
		return 0
	}
	if rest := n.size - off; int64(len(p)) > rest {
		p = p[:rest]
	}
	total := len(p)
	i := n.find(off / sectorSize)
	for len(p) > 0 {
		gap := int64(len(p))
		if i < len(n.sectors) {
			gap = min(gap, n.sectors[i].no*sectorSize-off)
		}
		if gap > 0 { // a hole
			clear(p[:gap])
			p = p[gap:]
			off += gap
			continue
		}
		s := &n.sectors[i]
		at := off - s.no*sectorSize
		k := min(int64(len(p)), sectorSize-at)
		if s.cur == nil {
			clear(p[:k])
		} else {
			copy(p[:k], s.cur[at:])
		}
		if s.bad != nil {
			d.sawDamage(s)
		}
		p = p[k:]
		off += k
		i++
	}
	return total
}

// touch prepares the i-th sector for a write: it marks the sector dirty and saves its durable content in
// sector.old. Pass whole=true if the write covers the entire sector, so that the current content need not be
// copied.
func (n *inode) touch(d *Disk, i int, whole bool) *sector {
	s := &n.sectors[i]
	switch {
	case s.dirty:
	case s.lost:
		s.lost = false
		s.dirty = true
	default:
		s.old = s.cur
		s.dirty = true
		if s.cur != nil {
			s.cur = d.alloc(false)
			if !whole {
				*s.cur = *s.old
			}
		}
	}
	if s.cur == nil {
		s.cur = d.alloc(!whole)
		d.addUsage(n, 1)
	}
	s.unshare(d)
	n.dirtyFrom = min(n.dirtyFrom, s.no)
	return s
}

// write stores p at position off, without making it durable. It returns the number of bytes written, which is
// less than len(p) if the disk is full.
func (n *inode) write(d *Disk, p []byte, off int64) int {
	start := off
	filled := n.appendFiller(d, p, off)
	p = p[filled:]
	off += int64(filled)
	i := n.find(off / sectorSize)
	for len(p) > 0 {
		no, at := off/sectorSize, off%sectorSize
		k := min(int64(len(p)), sectorSize-at)
		fresh := i == len(n.sectors) || n.sectors[i].no != no
		if (fresh || n.sectors[i].cur == nil) && (d.used+1)*sectorSize > d.byteLimit() {
			break
		}
		if fresh {
			n.sectors = slices.Insert(n.sectors, i, sector{no: no})
		}
		s := n.touch(d, i, k == sectorSize)
		copy(s.cur[at:], p[:k])
		if k == sectorSize {
			s.bad = nil
		}
		p = p[k:]
		off += k
		i++
	}
	n.clearFlaws(start, off-start)
	n.changed(start, off-start)
	return int(off - start)
}

// changed records an unsynced write. Contiguous writes are merged, because a power loss can fall between any
// two bytes anyway.
func (n *inode) changed(off, count int64) {
	if count == 0 {
		return
	}
	if off < n.size {
		n.rewrites++
	}
	n.size = max(n.size, off+count)
	if k := len(n.ops); k > 0 && n.ops[k-1].kind == wrote && n.ops[k-1].off+n.ops[k-1].n == off {
		n.ops[k-1].n += count
		return
	}
	n.ops = append(n.ops, fileOp{wrote, off, count})
}

// truncate sets the file size, without making it durable. Readers no longer see the bytes beyond the new size.
func (n *inode) truncate(d *Disk, size int64) {
	if size < n.size {
		n.rewrites++
		n.clearFlaws(size, n.size-size)
		n.clear(d, size, n.size-size)
	}
	if size != n.size {
		n.size = size
		n.ops = append(n.ops, fileOp{sized, size, 0})
	}
}

// punch makes a range read as zeros.
func (n *inode) punch(d *Disk, off, count int64) {
	count = min(count, n.size-off)
	if count > 0 {
		n.rewrites++
		n.clear(d, off, count)
		n.ops = append(n.ops, fileOp{punched, off, count})
	}
}

// clear zeroes count bytes at off. It drops the sectors that lie wholly in that range and were never durable.
func (n *inode) clear(d *Disk, off, count int64) {
	end := off + count
	if end >= n.size { // the bytes past the end of the file are zero anyway, so extend the range to a sector boundary
		end = (end + sectorSize - 1) / sectorSize * sectorSize
	}
	keep := n.find(off / sectorSize)
	i := keep
	for ; i < len(n.sectors) && n.sectors[i].no*sectorSize < end; i++ {
		base := n.sectors[i].no * sectorSize
		lo, hi := max(off-base, 0), min(end-base, sectorSize)
		needed := true
		if lo == 0 && hi == sectorSize {
			needed = n.erase(d, i)
		} else if n.sectors[i].cur != nil {
			clear(n.touch(d, i, false).cur[lo:hi])
		}
		if needed {
			n.sectors[keep] = n.sectors[i]
			keep++
		}
	}
	n.sectors = slices.Delete(n.sectors, keep, i)
}

// erase makes the i-th sector read as zeros. It returns true if the sector must stay in n.sectors because it
// still has durable content.
func (n *inode) erase(d *Disk, i int) bool {
	s := &n.sectors[i]
	s.bad = nil
	if s.cur != nil {
		if s.dirty || s.lost {
			d.drop(s.cur)
		} else {
			s.old = s.cur
		}
		s.cur = nil
		d.addUsage(n, -1)
	}
	s.lost = false
	s.dirty = s.old != nil
	if s.dirty {
		n.dirtyFrom = min(n.dirtyFrom, s.no)
	}
	return s.dirty
}

// sync makes contents and size durable.
func (n *inode) sync(d *Disk) {
	keep := n.find(n.dirtyFrom)
	for i := keep; i < len(n.sectors); i++ {
		s := &n.sectors[i]
		if s.dirty {
			d.drop(s.old)
			s.old = nil
			s.dirty = false
		}
		if s.cur != nil || s.lost {
			n.sectors[keep] = *s
			keep++
		}
	}
	// A durable size frees the sectors beyond it, even if a failed sync has forgotten their truncation.
	for ; keep > 0 && n.sectors[keep-1].cur == nil && n.sectors[keep-1].no*sectorSize >= n.size; keep-- {
		d.drop(n.sectors[keep-1].old)
	}
	n.sectors = n.sectors[:keep]
	n.markClean()
}

// markClean records that the file has no changes left to sync.
func (n *inode) markClean() {
	n.ops = n.ops[:0]
	n.durSize = n.size
	n.dirtyFrom = noDirty
}

// unsynced reports whether a power loss could change the file.
func (n *inode) unsynced() bool { return len(n.ops) > 0 || n.size != n.durSize || n.hasLost() }

func (n *inode) hasLost() bool {
	return slices.ContainsFunc(n.sectors, func(s sector) bool { return s.lost })
}

// forget models a failed sync: the kernel marks the dirty pages clean and never writes them. They stay
// readable until they are evicted from the page cache, which may happen in this call.
func (n *inode) forget(d *Disk, evict bool) (dropped int) {
	for i := n.find(n.dirtyFrom); i < len(n.sectors); i++ {
		s := &n.sectors[i]
		if !s.dirty {
			continue
		}
		dropped++
		s.dirty = false
		s.lost = true
		if evict && (s.no+1)*sectorSize <= n.size {
			n.revert(d, s)
			n.evictions++
		}
	}
	n.ops = n.ops[:0]
	n.dirtyFrom = noDirty
	return dropped
}

// revert makes the durable contents of a sector the current ones.
func (n *inode) revert(d *Disk, s *sector) {
	n.rewrites++
	if s.cur != nil {
		d.drop(s.cur)
		d.addUsage(n, -1)
	}
	s.cur = s.old
	s.old = nil
	s.dirty = false
	s.lost = false
	if s.cur != nil {
		d.addUsage(n, 1)
	}
}

// poke changes stored bytes directly, as a device fault does.
func (n *inode) poke(d *Disk, p []byte, off int64, why *Damage) {
	n.rewrites++
	for len(p) > 0 {
		no, at := off/sectorSize, off%sectorSize
		k := min(int64(len(p)), sectorSize-at)
		i := n.find(no)
		if i == len(n.sectors) || n.sectors[i].no != no {
			n.sectors = slices.Insert(n.sectors, i, sector{no: no})
		}
		s := &n.sectors[i]
		if s.cur == nil {
			s.cur = d.alloc(true)
			d.addUsage(n, 1)
		}
		copy(s.unshare(d)[at:], p[:k])
		s.bad = why
		p = p[k:]
		off += k
	}
}
