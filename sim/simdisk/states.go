package simdisk

import (
	"fmt"
	"hash/crc32"
	"iter"
	"math/rand/v2"
	"slices"
)

// The functions in this file let a test visit the outcomes of a crash one by one, instead of drawing one of them.

// Clone returns a copy of the disk as a kill would leave it, with the same unsynced changes. The copy shares the
// random streams and the latency of d. It has none of its faults, limits and callbacks.
func (d *Disk) Clone() *Disk {
	c := &Disk{
		id: d.id, latency: d.latency, power: d.power, capacity: d.capacity, nextID: d.nextID,
		waitRng: d.waitRng, sideRng: d.sideRng, lossRng: d.lossRng,
	}
	for f := range d.faults {
		c.faults[f].rng = d.faults[f].rng
	}

	copies := make(inodeCopies, 64)
	c.root = copies.of(d.root)
	for _, op := range d.journal {
		op.dir = copies.of(op.dir)
		op.node = copies.of(op.node)
		op.to = copies.of(op.to)
		c.journal = append(c.journal, op)
	}

	for _, n := range copies { //order: a sum
		if n.links > 0 {
			c.used += n.held
		}
	}
	return c
}

// inodeCopies maps inodes to their copies, so that all names of a file still share one inode.
type inodeCopies map[*inode]*inode

func (copies inodeCopies) of(n *inode) *inode {
	if c := copies[n]; c != nil || n == nil {
		return c
	}

	c := new(*n)
	copies[n] = c
	c.open = 0
	c.lock = nil
	c.flaws = nil
	c.writeFailed, c.syncFailed = nil, nil
	c.ops = slices.Clone(n.ops)

	c.sectors = slices.Clone(n.sectors)
	for i := range c.sectors {
		s := &c.sectors[i]
		s.cur, s.old = copyBlock(s.cur), copyBlock(s.old)
		s.bad = nil
	}

	c.ents, c.dur = copies.entries(n.ents), copies.entries(n.dur)
	return c
}

func (copies inodeCopies) entries(ents []dent) []dent {
	ents = slices.Clone(ents)
	for i := range ents {
		ents[i].node = copies.of(ents[i].node)
	}
	return ents
}

func copyBlock(b *block) *block {
	if b == nil || b == filler {
		return b
	}
	return new(*b)
}

// Fingerprint returns a hash of the current and the durable names and bytes, and of the unsynced changes. It leaves out
// modification times, and the directory entries for whose names ignore returns true.
func (d *Disk) Fingerprint(ignore func(name string) bool) uint64 {
	h := fingerprint{ignore: ignore}
	h.inode(d.root)
	for _, op := range d.journal {
		h.add(uint64(op.kind))
		h.name(op.name)
		h.name(op.new)
	}
	return h.sum
}

type fingerprint struct {
	sum    uint64
	ignore func(name string) bool
}

func (h *fingerprint) add(words ...uint64) {
	for _, w := range words {
		h.sum = (h.sum + w + 1) * 0x9e3779b97f4a7c15
		h.sum ^= h.sum >> 29
	}
}

func (h *fingerprint) name(s string) {
	var sum uint64
	for i := range len(s) {
		sum = sum*131 + uint64(s[i])
	}
	h.add(sum)
}

func (h *fingerprint) inode(n *inode) {
	h.add(uint64(n.size), uint64(n.durSize))
	for _, op := range n.ops {
		h.add(uint64(op.kind), uint64(op.off), uint64(op.n))
	}
	for _, s := range n.sectors {
		h.add(uint64(s.no), boolWord(s.dirty), boolWord(s.lost), blockSum(s.cur), blockSum(s.old))
	}

	for _, e := range n.ents {
		h.entry(e)
	}
	for i, e := range n.dur {
		unchanged := i < len(n.ents) && n.ents[i] == e
		if !unchanged && lookup(n.ents, e.name) != e.node {
			h.entry(e)
		}
	}
}

func (h *fingerprint) entry(e dent) {
	if !h.ignore(e.name) {
		h.name(e.name)
		h.inode(e.node)
	}
}

// blockSum avoids CRC-32C, which is the same for all data that ends with its own CRC-32C.
func blockSum(b *block) uint64 {
	if b == nil {
		return 0
	}
	return uint64(crc32.ChecksumIEEE(b[:]))
}

// PowerLosses yields copies of the disk after different power losses, each with a description. It does not change d.
//
// The unsynced directory operations are all kept, all lost, or each is the only one that is kept or lost. So any two of
// them survive in all four combinations. Each of these outcomes comes with all unsynced bytes, and with none. Besides
// that, each file in turn is the only one whose unsynced bytes are kept, lost, torn, or lost although its size is kept.
func (d *Disk) PowerLosses() iter.Seq2[string, *Disk] {
	return func(yield func(string, *Disk) bool) {
		for _, o := range d.outcomes() {
			c := d.Clone()
			c.suffer(o)
			if !yield(d.describe(o), c) {
				return
			}
		}
	}
}

// bytesOutcome is what a power loss does to the unsynced bytes of a file.
type bytesOutcome string

const (
	bytesKept     bytesOutcome = "kept"
	bytesLost     bytesOutcome = "lost"
	bytesTorn     bytesOutcome = "torn"
	bytesSizeOnly bytesOutcome = "lost below the new size"
)

// outcome is one result of a power loss.
type outcome struct {
	keepNames bool
	oddName   int // the index of the directory operation that has the opposite fate, or -1
	bytes     bytesOutcome
	oddFile   string // the path of the file that has oddBytes instead, or ""
	oddBytes  bytesOutcome
}

func (d *Disk) outcomes() (list []outcome) {
	for odd := -1; odd < len(d.journal); odd++ {
		for _, bytes := range []bytesOutcome{bytesLost, bytesKept} {
			list = append(list, outcome{oddName: odd, bytes: bytes})
			if len(d.journal) > 1 {
				list = append(list, outcome{keepNames: true, oddName: odd, bytes: bytes})
			}
		}
	}

	d.eachFile(d.root, "", func(path string, n *inode) {
		if !n.unsynced() {
			return
		}
		list = append(list, outcome{true, -1, bytesLost, path, bytesKept})
		for _, bytes := range []bytesOutcome{bytesLost, bytesTorn, bytesSizeOnly} {
			list = append(list, outcome{true, -1, bytesKept, path, bytes})
		}
	})
	return list
}

func (d *Disk) describe(o outcome) string {
	text := "names are lost"
	if o.keepNames {
		text = "names are kept"
	}
	if o.oddName >= 0 {
		op := d.journal[o.oddName]
		text += fmt.Sprintf(" except the %s of %s", [...]string{opLink: "creation", opUnlink: "removal", opRename: "renaming"}[op.kind], op.name)
	}

	text += ", and bytes are " + string(o.bytes)
	if o.oddFile != "" {
		text += fmt.Sprintf(" but those of %s are %s", o.oddFile, o.oddBytes)
	}
	return text
}

// suffer is PowerLoss with a given outcome, for a disk that is not mounted.
func (d *Disk) suffer(o outcome) {
	for i := range d.journal {
		if o.keepNames != (i == o.oddName) {
			d.journal[i].persist()
		}
	}
	d.journal = nil
	d.revertNames(d.root)

	if o.oddFile != "" {
		d.resolve(o.oddFile).suffer(d, o.oddBytes)
	}
	d.used = d.root.suffer(d, o.bytes)
}

// suffer applies the outcome to a file, or to all files below a directory. It returns the number of their sectors.
func (n *inode) suffer(d *Disk, o bytesOutcome) (held int64) {
	for _, e := range n.ents {
		held += e.node.suffer(d, o)
	}
	if !n.unsynced() {
		return held + n.held
	}

	for i := range n.sectors {
		if s := &n.sectors[i]; s.lost {
			n.revert(d, s)
		}
	}
	if o == bytesTorn {
		n.keepPrefix(d, rand.New(midpoint{}), false)
	} else {
		n.loseSectors(d, func(*sector) bool { return o == bytesKept })
	}
	if o == bytesLost {
		n.size = n.durSize
	}

	n.trim(d)
	n.markClean()
	return n.held
}

// midpoint is a constant source of random numbers. It draws the middle of a range whose length is no power of two.
type midpoint struct{}

func (midpoint) Uint64() uint64 { return 1<<63 | 0x55555555 }
