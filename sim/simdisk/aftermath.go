package simdisk

import (
	"math/rand/v2"
	"slices"

	"seedlog/disk"
)

// Aftermath is a read-only view of the files that one power loss could leave. Unlike [Disk.PowerLosses], it copies only what is read, so a
// check can afford one at each step of a running node. It is valid until the disk changes.
//
// A file keeps either all of its unsynced changes or none. Only a real power loss tears a write.
type Aftermath struct {
	d    *Disk
	o    outcome
	ents map[*inode][]dent // the directories that kept operations have changed
}

// AfterPowerLoss draws one of the outcomes of [Disk.PowerLosses] in which all files have the same fate, and returns a view of it. It does not change d.
func (d *Disk) AfterPowerLoss(r *rand.Rand) *Aftermath {
	o := outcome{keepNames: r.IntN(2) == 0, oddName: r.IntN(len(d.journal)+1) - 1, bytes: bytesLost}
	if r.IntN(4) == 0 {
		o.bytes = bytesKept
	}
	if len(d.journal) > 0 && !o.keepNames && r.IntN(2) == 0 {
		o.oddName = len(d.journal) - 1 // the last operation overtakes all others, which shows a missing sync before it
	}

	a := &Aftermath{d: d, o: o, ents: map[*inode][]dent{}}
	for i, op := range d.journal {
		if o.keepNames != (i == o.oddName) {
			a.keep(op)
		}
	}
	return a
}

// keep is nameOp.persist for the view.
func (a *Aftermath) keep(op nameOp) {
	own := func(dir *inode) []dent { return slices.Clone(a.entries(dir)) }
	if op.kind == opLink {
		a.ents[op.dir] = set(own(op.dir), op.name, op.node)
		return
	}
	a.ents[op.dir] = unset(own(op.dir), op.name)
	if op.kind == opRename {
		a.ents[op.to] = set(own(op.to), op.new, op.node)
	}
}

func (a *Aftermath) entries(dir *inode) []dent {
	if ents, changed := a.ents[dir]; changed {
		return ents
	}
	return dir.dur
}

func (a *Aftermath) resolve(path string) *inode {
	n := a.d.root
	for _, part := range splitPath(path) {
		n = lookup(a.entries(n), part)
		if n == nil {
			return nil
		}
	}
	return n
}

// String describes the outcome.
func (a *Aftermath) String() string { return a.d.describe(a.o) }

// List is like [Disk.List].
func (a *Aftermath) List(path string) (infos []disk.Info) {
	dir := a.resolve(path)
	if dir == nil {
		return nil
	}
	for _, e := range a.entries(dir) {
		info := e.node.info(e.name)
		if !info.Dir && a.o.bytes == bytesLost {
			info.Size = e.node.durSize
		}
		infos = append(infos, info)
	}
	return infos
}

// ReadFile is like [Disk.ReadFile].
func (a *Aftermath) ReadFile(path string) ([]byte, bool) {
	n := a.resolve(path)
	switch {
	case n == nil || n.isDir:
		return nil, false
	case a.o.bytes == bytesLost:
		return n.durableBytes(), true
	}
	return n.bytes(n.size, func(s *sector) *block { return s.cur }), true
}
