package simdisk

import "hash/maphash"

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
