package simdisk

import (
	"hash/maphash"
	"path"

	"seedlog/disk"
)

// The functions in this file are for checkers and scenarios. They need no task, take no simulated time, and
// bypass faults and the trace. Returned bytes are copies.

// ReadFile returns the current content of a file, including unsynced writes, and whether the file exists.
func (d *Disk) ReadFile(name string) ([]byte, bool) {
	n := d.resolve(name)
	if n == nil || n.isDir {
		return nil, false
	}
	return n.bytes(n.size, func(s *sector) *block { return s.cur }), true
}

// ReadDurable returns the content that a file would have after a power loss that discards all unsynced
// changes, and whether the file would exist then.
func (d *Disk) ReadDurable(name string) ([]byte, bool) {
	n := d.root
	for _, part := range splitPath(name) {
		n = lookup(n.dur, part)
		if n == nil {
			return nil, false
		}
	}
	if n.isDir {
		return nil, false
	}
	return n.durableBytes(), true
}

func (n *inode) durableBytes() []byte {
	return n.bytes(n.durSize, func(s *sector) *block {
		if s.dirty || s.lost {
			return s.old
		}
		return s.cur
	})
}

func (n *inode) bytes(size int64, pick func(*sector) *block) []byte {
	b := make([]byte, size)
	for i := range n.sectors {
		s := &n.sectors[i]
		if p := pick(s); p != nil && s.no*sectorSize < size {
			copy(b[s.no*sectorSize:], p[:])
		}
	}
	return b
}

// Seen is a reader's position in a file, for [Disk.Appended]. It also identifies the version of the file that
// was read.
type Seen struct {
	inode, rewrites uint64
	Size            int64
}

// Appended returns the bytes appended to a file after the given position, and the position for the next call.
// If the file also changed in another way, b is the whole file and the "all" result is true. ok is false if
// the file does not exist.
func (d *Disk) Appended(name string, since Seen) (b []byte, now Seen, all, ok bool) {
	n := d.resolve(name)
	if n == nil || n.isDir {
		return nil, Seen{}, false, false
	}
	now = Seen{n.id, n.rewrites, n.size}
	if since == now {
		return nil, now, false, true
	}
	from := since.Size
	all = since.inode != n.id || since.rewrites != n.rewrites
	if all {
		from = 0
	}
	b = make([]byte, n.size-from)
	n.peek(b, from)
	return b, now, all, true
}

// peek copies the file's content, starting at the given position, into b. b must be zeroed, because holes are
// skipped.
func (n *inode) peek(b []byte, from int64) {
	for i := n.find(from / sectorSize); i < len(n.sectors); i++ {
		s := &n.sectors[i]
		at := s.no * sectorSize
		if at >= from+int64(len(b)) {
			return
		}
		if s.cur != nil {
			copy(b[max(at-from, 0):], s.cur[max(from-at, 0):])
		}
	}
}

// DurableEnd returns the length of the file's prefix that survives any power loss.
func (d *Disk) DurableEnd(name string) int64 {
	n := d.root
	for _, part := range splitPath(name) {
		n = lookup(n.dur, part)
		if n == nil {
			return 0
		}
	}
	if n.isDir || n != d.resolve(name) {
		return 0
	}
	end := min(n.durSize, n.size)
	for i := n.find(min(n.dirtyFrom, end/sectorSize)); i < len(n.sectors); i++ {
		s := &n.sectors[i]
		at := s.no * sectorSize
		if at >= end {
			break
		}
		if !s.dirty && !s.lost {
			continue
		}
		var was, is block
		if s.old != nil {
			was = *s.old
		}
		if s.cur != nil {
			is = *s.cur
		}
		for k := range was {
			if was[k] != is[k] {
				return min(end, at+int64(k))
			}
		}
	}
	return end
}

// Size returns the current size of a file, and whether the file exists.
func (d *Disk) Size(name string) (int64, bool) {
	n := d.resolve(name)
	if n == nil || n.isDir {
		return 0, false
	}
	return n.size, true
}

// List returns a directory's entries sorted by name, or nil if it does not exist.
func (d *Disk) List(name string) []disk.Info {
	n := d.resolve(name)
	if n == nil || !n.isDir {
		return nil
	}
	infos := make([]disk.Info, len(n.ents))
	for i, e := range n.ents {
		infos[i] = e.node.info(e.name)
	}
	return infos
}

// Walk calls fn for every file in the order of paths.
func (d *Disk) Walk(fn func(path string, size int64)) {
	d.eachFile(d.root, "", func(p string, n *inode) { fn(p, n.size) })
}

// WriteFile writes a file durably and creates its directories. Scenarios use it to set up a disk.
func (d *Disk) WriteFile(name string, content []byte) {
	dir := d.MakeDir(path.Dir(name))
	base := path.Base(name)
	n := lookup(dir.ents, base)
	if n == nil {
		n = d.newInode(false)
		n.links++
		dir.ents = set(dir.ents, base, n)
	}
	d.setDurable(dir, base, n)
	n.truncate(d, 0)
	n.write(d, content, 0)
	n.sync(d)
}

// AppendFile appends durably to an existing file.
func (d *Disk) AppendFile(name string, more []byte) {
	if n := d.resolve(name); n != nil && !n.isDir {
		n.write(d, more, n.size)
		n.sync(d)
	}
}

// MakeDir makes a durable directory and its parents.
func (d *Disk) MakeDir(name string) *inode {
	n := d.root
	for _, part := range splitPath(name) {
		next := lookup(n.ents, part)
		if next == nil {
			next = d.newInode(true)
			next.links++
			n.ents = set(n.ents, part, next)
		}
		d.setDurable(n, part, next)
		n = next
	}
	return n
}

// FlipBits flips bits of a stored byte of a file. It reports false if there is no such byte.
func (d *Disk) FlipBits(name string, off int64, bits byte) bool {
	n := d.resolve(name)
	if n == nil || n.isDir || off < 0 || off >= n.size {
		return false
	}
	d.faults[BitRot].fired++
	d.flip(name, n, off, bits)
	return true
}

func (d *Disk) eachFile(dir *inode, at string, fn func(path string, n *inode)) {
	for _, e := range dir.ents {
		p := at + "/" + e.name
		if e.node.isDir {
			d.eachFile(e.node, p, fn)
		} else {
			fn(p, e.node)
		}
	}
}

func (n *inode) info(name string) disk.Info {
	return disk.Info{Name: name, Size: n.size, Dir: n.isDir, ModMillis: n.mtime}
}

// RemoveFolder removes a folder and its files, durably.
func (d *Disk) RemoveFolder(name string) {
	for _, f := range d.List(name) {
		d.RemoveFile(name + "/" + f.Name)
	}
	if dir := d.resolve(path.Dir(name)); dir != nil {
		dir.ents = unset(dir.ents, path.Base(name))
		d.setDurable(dir, path.Base(name), nil)
	}
}

// RemoveFile removes a file, durably.
func (d *Disk) RemoveFile(name string) {
	dir := d.resolve(path.Dir(name))
	if dir == nil {
		return
	}
	if n := lookup(dir.ents, path.Base(name)); n != nil && !n.isDir {
		dir.ents = unset(dir.ents, path.Base(name))
		d.setDurable(dir, path.Base(name), nil)
		n.links--
	}
}

var nameSeed = maphash.MakeSeed()

// Version returns a number that changes whenever the entries of dir, or the files directly in it, change or
// become durable. It is 0 if there is no such directory. The value differs between executions of the
// simulator, so callers must only compare it for equality.
func (d *Disk) Version(dir string) uint64 {
	n := d.resolve(dir)
	if n == nil {
		return 0
	}
	h := n.id
	mix := func(v uint64) { h = (h ^ h>>29 ^ v) * 0x9e3779b97f4a7c15 }
	for _, e := range n.ents {
		mix(maphash.String(nameSeed, e.name))
		mix(e.node.id)
		mix(e.node.rewrites)
		mix(uint64(e.node.size))
		mix(uint64(e.node.durSize))
		mix(uint64(len(e.node.ops)))
	}
	for _, e := range n.dur {
		mix(maphash.String(nameSeed, e.name))
		mix(e.node.id)
	}
	return h
}
