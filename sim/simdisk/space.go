package simdisk

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/trace"
)

// limits holds the disk's limits other than its capacity in bytes. A value of zero means no limit.
type limits struct {
	inodes                  int64
	quotaBytes, quotaInodes int64
	fileBytes               int64
}

var (
	_ disk.InodeCounter    = (*Mount)(nil)
	_ disk.FileSizeLimiter = (*Mount)(nil)
)

// SetInodes limits the number of files and directories. With 0 the disk does not count them.
func (d *Disk) SetInodes(n int64) {
	d.limits.inodes = n
	d.note(trace.DiskFault, uint64(NoInodes), uint64(n), 0)
}

// SetQuota limits the number of bytes and inodes; 0 is no limit. Like a per-user quota, these limits do not
// show in the results of Usage and Inodes.
func (d *Disk) SetQuota(bytes, inodes int64) {
	d.limits.quotaBytes = bytes
	d.limits.quotaInodes = inodes
	d.note(trace.DiskFault, uint64(NoSpace), uint64(bytes), uint64(inodes))
}

// SetFileSizeLimit makes writes and truncations beyond a size fail with disk.ErrFileTooLarge. 0 is
// no limit.
func (d *Disk) SetFileSizeLimit(bytes int64) { d.limits.fileBytes = bytes }

// UsedInodes is the number of files and directories that have a name.
func (d *Disk) UsedInodes() int64 { return d.root.descendants() }

func (n *inode) descendants() int64 {
	count := int64(len(n.ents))
	for _, e := range n.ents {
		count += e.node.descendants()
	}
	return count
}

// Inodes implements disk.InodeCounter.
func (m *Mount) Inodes(t *task.T, path string) (u disk.Usage, err error) {
	if m.d.limits.inodes == 0 {
		return u, nil
	}
	err = m.meta(t, "statfs", path, func() error {
		u = disk.Usage{Total: m.d.limits.inodes, Free: max(m.d.limits.inodes-m.d.UsedInodes(), 0)}
		return nil
	})
	return u, err
}

// FileSizeLimit implements disk.FileSizeLimiter.
func (m *Mount) FileSizeLimit() int64 { return m.d.limits.fileBytes }

// within reports whether amount is at most limit. A limit of 0 permits any amount.
func within(amount, limit int64) bool { return limit == 0 || amount <= limit }

// byteLimit is how many bytes can be stored.
func (d *Disk) byteLimit() int64 {
	if within(d.capacity, d.limits.quotaBytes) {
		return d.capacity
	}
	return d.limits.quotaBytes
}

// mayCreate returns disk.ErrNoSpace unless there is room for a new file or directory.
func (d *Disk) mayCreate(path string) error {
	if l := d.limits; l.inodes > 0 || l.quotaInodes > 0 {
		if n := d.UsedInodes() + 1; !within(n, l.inodes) || !within(n, l.quotaInodes) {
			d.faults[NoInodes].fired++
			d.effective(NoInodes)
			return disk.ErrNoSpace
		}
	}
	return d.lacksSpace(NameFull, path)
}

// lacksSpace returns disk.ErrNoSpace if the injected fault f fires for this call on path.
func (d *Disk) lacksSpace(f Fault, path string) error {
	if !d.fires(f, path) {
		return nil
	}
	d.effective(f)
	return disk.ErrNoSpace
}
