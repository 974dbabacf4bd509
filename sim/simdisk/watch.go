package simdisk

// ChangeKind describes what a call did.
type ChangeKind uint8

// The kinds of changes.
const (
	Wrote ChangeKind = iota
	Synced
	SyncedDir
	Renamed
	Removed
	Truncated
)

// Change describes the effect of a disk call. The function registered with [Disk.Watch] receives it before the
// call returns.
type Change struct {
	Kind ChangeKind
	// File is the file that was written, synced or truncated.
	File File
	// Path is the name that File was opened with. For SyncedDir it is the directory, for Renamed the new name, and for Removed the old one.
	Path string
	// From and To bound the bytes that were written.
	From, To int64
}

// Watch registers a function that sees every change. It must not wait.
func (d *Disk) Watch(fn func(Change)) { d.watch = fn }

func (d *Disk) changed(c Change) {
	if d.watch != nil {
		d.watch(c)
	}
}

// File identifies a file under all its names. It may be used as a map key.
type File struct {
	d *Disk
	n *inode
}

// File returns the file that currently has the given path, or false if there is none.
func (d *Disk) File(name string) (File, bool) {
	n := d.resolve(name)
	return File{d, n}, n != nil && !n.isDir
}

// Unsynced reports whether the file has changed since it was last synced.
func (f File) Unsynced() bool { return f.n.unsynced() }

// Path returns the current path of the file, or "" if it has none. The argument is a guess at the path, which
// saves searching the disk if it is right.
func (f File) Path(likely string) (path string) {
	if f.d.resolve(likely) == f.n {
		return likely
	}
	f.d.eachFile(f.d.root, "", func(p string, n *inode) {
		if n == f.n {
			path = p
		}
	})
	return path
}

// Size returns the current size.
func (f File) Size() int64 { return f.n.size }

// Rewrites counts the changes of the content other than appends.
func (f File) Rewrites() uint64 { return f.n.rewrites }

// Read returns a copy of the bytes in [from, to) as they were written, ignoring any [Flaw].
func (f File) Read(from, to int64) []byte {
	b := make([]byte, to-from)
	f.n.peek(b, from)
	return b
}
