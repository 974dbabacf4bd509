package simdisk

import (
	"math/rand/v2"
	"slices"

	"seedlog/sim/trace"
)

// Fate is the outcome of a power loss for the unsynced changes of one file, or of all directories.
type Fate uint8

const (
	// FateAll keeps everything, synced or not.
	FateAll Fate = iota
	// FateNone keeps only what was synced.
	FateNone
	// FatePrefix keeps the changes in order up to a random point, which can be inside a sector.
	FatePrefix
	// FateHoles keeps a random subset of a file's unsynced sectors, or of the unsynced directory operations.
	FateHoles
	numFates
)

var fateNames = [numFates]string{"all", "none", "prefix", "holes"}

func (f Fate) String() string { return fateNames[f] }

// Power sets the probabilities of a power loss's outcomes. All, None, Prefix and Holes are the relative
// weights of each [Fate].
type Power struct {
	All, None, Prefix, Holes int
	// SizeAhead is the chance in 1000 that a file keeps its new size although the data is lost.
	SizeAhead int
	// Garbage is the chance in 1000 that those sectors within a file that never reached the disk hold garbage
	// instead of zeros.
	Garbage int
}

// DefaultPower makes all fates equally likely. A file keeps its new size despite lost data in half of the
// cases, and its unwritten sectors hold garbage in a quarter.
var DefaultPower = Power{All: 1, None: 1, Prefix: 1, Holes: 1, SizeAhead: 500, Garbage: 250}

func (p Power) draw(r *rand.Rand) Fate {
	k := r.IntN(p.All + p.None + p.Prefix + p.Holes)
	for f, w := range []int{p.All, p.None, p.Prefix, p.Holes} {
		k -= w
		if k < 0 {
			return Fate(f)
		}
	}
	panic("simdisk: the power-loss weights sum to zero")
}

// SetPower sets the probabilities for the outcomes of later power losses.
func (d *Disk) SetPower(p Power) { d.power = p }

// Fates returns, for each Fate, how many files with unsynced changes got it and how many of them lost data.
func (d *Disk) Fates() [numFates]Counter { return d.fates }

// PowerLoss kills every process and draws which unsynced changes survive. It decides directory entries first,
// then the contents of each remaining file in path order.
func (d *Disk) PowerLoss() {
	d.Kill()
	d.faults[PowerLost].fired++
	lost := d.loseNames()
	used := int64(0)
	d.eachFile(d.root, "", func(_ string, n *inode) {
		fate, damaged := d.loseBytes(n)
		if damaged {
			lost = true
		}
		used += n.held
		d.note(trace.DiskCrash, n.id, uint64(fate), uint64(n.size))
	})
	d.used = used // replace the old total, which may include files that are now gone
	if lost {
		d.faults[PowerLost].effective++
	}
}

// loseNames applies a power loss to the unsynced directory operations.
func (d *Disk) loseNames() (lost bool) {
	r := d.lossRng
	fate := d.power.draw(r)
	n := len(d.journal)
	prefix := n
	chance := 0
	switch fate {
	case FateNone:
		prefix = 0
	case FatePrefix:
		prefix = r.IntN(n + 1)
	case FateHoles:
		chance = 1 + r.IntN(999)
	}
	for i := range d.journal {
		if i < prefix && (fate != FateHoles || r.IntN(1000) < chance) {
			d.journal[i].persist()
		} else {
			lost = true
		}
	}
	if n > 0 {
		d.fates[fate].add(lost)
	}
	d.journal = nil
	d.note(trace.DiskCrash, 0, uint64(fate), uint64(n))
	d.revertNames(d.root)
	return lost
}

// revertNames replaces the current entries of dir and its subdirectories with their durable entries.
func (d *Disk) revertNames(dir *inode) {
	dir.ents = slices.Clone(dir.dur)
	for _, e := range dir.ents {
		e.node.links = 0
	}
	for _, e := range dir.ents {
		e.node.links++
		if e.node.isDir {
			d.revertNames(e.node)
		}
	}
}

// loseBytes applies a power loss to a file's unsynced changes.
func (d *Disk) loseBytes(n *inode) (fate Fate, lost bool) {
	if !n.unsynced() {
		n.size = n.durSize
		return FateAll, false
	}
	r := d.lossRng
	fate = d.power.draw(r)
	garbage := r.IntN(1000) < d.power.Garbage
	ahead := r.IntN(1000) < d.power.SizeAhead
	durable := n.durSize
	for i := range n.sectors {
		if s := &n.sectors[i]; s.lost {
			n.revert(d, s)
		}
	}
	switch fate {
	case FateAll:
	case FateNone:
		lost = n.loseSectors(d, func(*sector) bool { return false })
		n.size = durable
	case FatePrefix:
		lost = n.keepPrefix(d, r, ahead)
	case FateHoles:
		chance := 1 + r.IntN(999)
		above := int64(noDirty) // dirty sectors that end above this position always revert to their durable content
		if !ahead {
			above = n.lowestTruncation()
		}
		lost = n.loseSectors(d, func(s *sector) bool {
			return (s.no+1)*sectorSize <= above && r.IntN(1000) < chance
		})
		if !ahead {
			lost = lost || n.size != durable
			n.size = durable
		}
	}
	n.trim(d)
	if garbage && fate != FateAll {
		n.fillGarbage(d, r, durable)
	}
	n.markClean()
	d.fates[fate].add(lost)
	return fate, lost
}

// loseSectors reverts a dirty sector s to its durable content if keep(s) is false. It reports whether data was
// lost.
func (n *inode) loseSectors(d *Disk, keep func(*sector) bool) (lost bool) {
	for i := range n.sectors {
		s := &n.sectors[i]
		if !s.dirty {
			continue
		}
		if keep(s) {
			d.drop(s.old)
			s.old = nil
			s.dirty = false
			continue
		}
		n.revert(d, s)
		lost = true
	}
	return lost
}

// lowestTruncation returns the smallest size that the file was truncated to since the last Sync. If a power loss
// undoes that truncation, the old bytes return and later writes above that size are lost.
func (n *inode) lowestTruncation() int64 {
	low := int64(noDirty)
	for _, op := range n.ops {
		if op.kind == sized {
			low = min(low, op.off)
		}
	}
	return low
}

// keepPrefix keeps the unsynced changes up to a random byte. Where a dropped change overwrote a kept one, the
// newer bytes survive, as they do when the device writes the page late.
func (n *inode) keepPrefix(d *Disk, r *rand.Rand, ahead bool) (lost bool) {
	var total int64
	for _, op := range n.ops {
		total += op.weight()
	}
	prefix := r.Int64N(total + 1)
	kept := prefixOfOps(n.ops, prefix)
	for i := n.find(n.dirtyFrom); i < len(n.sectors); i++ {
		if s := &n.sectors[i]; s.dirty {
			s.tear(d, n, kept)
		}
	}
	size := n.durSize
	for _, op := range kept {
		switch op.kind {
		case wrote:
			size = max(size, op.off+op.n)
		case sized:
			size = op.off
		}
	}
	if ahead {
		size = max(size, n.size)
	}
	n.size = size
	return prefix < total
}

// prefixOfOps returns the prefix of ops that has the given total weight (see fileOp.weight). It shortens the last
// operation if necessary.
func prefixOfOps(ops []fileOp, left int64) []fileOp {
	for i := range ops {
		if w := ops[i].weight(); left >= w {
			left -= w
			continue
		}
		if ops[i].n > 0 && left > 0 {
			ops[i].n = left
			i++
		}
		return ops[:i]
	}
	return ops
}

// tear sets a dirty sector's content to its durable content, with only the operations in kept applied.
func (s *sector) tear(d *Disk, n *inode, kept []fileOp) {
	var was block
	if s.old != nil {
		was = *s.old
	}
	base := s.no * sectorSize
	for _, op := range kept {
		if op.kind == sized {
			clear(was[min(max(op.off-base, 0), sectorSize):])
			continue
		}
		lo, hi := max(op.off-base, 0), min(op.off+op.n-base, sectorSize)
		if lo >= hi {
			continue
		}
		if s.cur == nil {
			clear(was[lo:hi])
		} else {
			copy(was[lo:hi], s.cur[lo:hi])
		}
	}
	d.drop(s.old)
	s.old = nil
	s.dirty = false
	if s.cur == nil {
		s.cur = d.alloc(false)
		d.addUsage(n, 1)
	}
	*s.unshare(d) = was
}

// trim drops the data beyond the file's size.
func (n *inode) trim(d *Disk) {
	n.rewrites++
	i := n.find((n.size + sectorSize - 1) / sectorSize)
	for j := i; j < len(n.sectors); j++ {
		s := &n.sectors[j]
		if s.cur != nil {
			d.drop(s.cur)
			d.addUsage(n, -1)
		}
		d.drop(s.old)
	}
	n.sectors = slices.Delete(n.sectors, i, len(n.sectors))
	if i > 0 {
		s := &n.sectors[i-1]
		if end := n.size - s.no*sectorSize; end < sectorSize && s.cur != nil {
			clear(s.unshare(d)[end:])
		}
	}
	for i := range n.sectors {
		s := &n.sectors[i]
		d.drop(s.old)
		s.old = nil
		s.dirty = false
		s.lost = false
	}
	n.sectors = slices.DeleteFunc(n.sectors, func(s sector) bool { return s.cur == nil })
}

// garbageMax bounds how many sectors of a file become garbage.
const garbageMax = 64

// fillGarbage fills the unwritten sectors between the durable size and the current size with garbage, which
// stands for the device's earlier contents.
func (n *inode) fillGarbage(d *Disk, r *rand.Rand, durable int64) {
	var junk block
	done := 0
	for no := (durable + sectorSize - 1) / sectorSize; no*sectorSize < n.size && done < garbageMax; no++ {
		i := n.find(no)
		if i < len(n.sectors) && n.sectors[i].no == no {
			continue
		}
		for k := 0; k < sectorSize; k += 8 {
			v := r.Uint64()
			for b := range 8 {
				junk[k+b] = byte(v >> (8 * b))
			}
		}
		n.poke(d, junk[:min(sectorSize, n.size-no*sectorSize)], no*sectorSize, nil)
		done++
	}
}
