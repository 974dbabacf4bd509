package simdisk

import (
	"slices"

	"seedlog/disk"
)

// Flaw is damage that only the simulated process sees when it reads. [Disk.ReadFile] and the other methods for
// checkers return the bytes as written. Checks of stored data therefore need no exception for a flaw, and fail
// only if the node copies the damaged bytes. Overwriting or truncating the bytes ends the flaw.
type Flaw struct {
	// Read is set once a read has returned damaged bytes. Sent is set if that read was for a disk.Range, whose
	// bytes go straight to a connection.
	Read, Sent bool
	// Unreadable makes reads of the bytes fail with disk.ErrIO.
	Unreadable bool

	d     *Disk
	file  *inode
	off   int64
	mask  []byte // XORed with the stored bytes
	hides bool   // the flaw makes the file appear to be missing; see Disk.Hide
}

// AddFlaw damages the named file: at position off, the process reads the given content instead of the stored
// bytes. From then on the file counts as evicted from the page cache. AddFlaw returns nil if the file is
// missing or too short.
func (d *Disk) AddFlaw(name string, off int64, content []byte) *Flaw {
	n := d.resolve(name)
	if n == nil || off+int64(len(content)) > n.size {
		return nil
	}
	f := &Flaw{d: d, file: n, off: off, mask: make([]byte, len(content))}
	n.clearFlaws(off, int64(len(content)))
	n.read(d, f.mask, off)
	for i := range content {
		f.mask[i] ^= content[i]
	}
	n.flaws = append(n.flaws, f)
	return f
}

// Hide makes the named file appear to be missing until the file is replaced: the simulated process neither
// sees it in directory listings nor can open it. Hide returns nil if the file is empty or really missing.
func (d *Disk) Hide(name string) *Flaw {
	f := d.AddFlaw(name, 0, []byte{0})
	if f != nil {
		f.mask[0] = 1
		f.hides = true
		f.Read = true
		d.hiding = true
	}
	return f
}

// hidden reports whether Hide applies to a file. n may be nil.
func (n *inode) hidden() bool {
	return n != nil && slices.ContainsFunc(n.flaws, func(f *Flaw) bool { return f.hides && f.mask != nil })
}

// Path returns the current name of the damaged file, or "" if the file or the flaw is gone.
func (f *Flaw) Path() (path string) {
	if slices.ContainsFunc(f.mask, func(b byte) bool { return b != 0 }) {
		f.d.eachFile(f.d.root, "", func(p string, n *inode) {
			if n == f.file {
				path = p
			}
		})
	}
	return path
}

// Remove ends the flaw, as restoring the file from a backup would.
func (f *Flaw) Remove() { f.mask = nil }

// HadFlaws reports whether a file in the directory has or had a flaw.
func (d *Disk) HadFlaws(dir string) (had bool) {
	if n := d.resolve(dir); n != nil {
		d.eachFile(n, "", func(_ string, f *inode) { had = had || len(f.flaws) > 0 })
	}
	return had
}

// Accesses counts the reads of a file, or returns -1 while the file is being sent. Callers use it to add flaws
// only to idle files: a file in use would be in the page cache, where damage on the device does not reach it.
func (d *Disk) Accesses(name string) int64 {
	n := d.resolve(name)
	for _, m := range d.mounts {
		if slices.ContainsFunc(m.files, func(f *file) bool { return f.n == n && f.pins.Any() }) {
			return -1
		}
	}
	if n == nil {
		return -1
	}
	return n.accesses
}

// Cached implements disk.CacheProber.
func (f *file) Cached(_, _ int64) bool {
	f.n.accesses++
	return len(f.n.flaws) == 0
}

// overlap returns the part of f.mask that applies to the file range [off, off+n), and that part's position
// relative to off.
func (f *Flaw) overlap(off, n int64) (mask []byte, at int64) {
	from, to := max(off, f.off), min(off+n, f.off+int64(len(f.mask)))
	if from >= to {
		return nil, 0
	}
	return f.mask[from-f.off : to-f.off], from - off
}

// distort applies the file's flaws to p, which was read from position off. It returns the number of bytes
// before the first unreadable one.
func (n *inode) distort(p []byte, off int64, sent bool) (readable int, err error) {
	n.accesses++
	readable = len(p)
	for _, f := range n.flaws {
		mask, at := f.overlap(off, int64(len(p)))
		for i, bits := range mask {
			if bits == 0 {
				continue
			}
			p[int(at)+i] ^= bits
			f.Read = true
			f.Sent = f.Sent || sent
			if f.Unreadable {
				readable = min(readable, int(at)+i)
				err = disk.ErrIO
			}
		}
	}
	return readable, err
}

// clearFlaws removes the flaws in a byte range.
func (n *inode) clearFlaws(off, count int64) {
	for _, f := range n.flaws {
		mask, _ := f.overlap(off, count)
		clear(mask)
	}
}
