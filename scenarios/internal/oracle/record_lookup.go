package oracle

import (
	"slices"

	"seedlog/checker/history"
)

// holds looks for a record on the disk of the broker at an address. It neither waits nor draws random numbers,
// so it does not affect the run.
func (r *Oracle) holds(log int, digest uint64, addr string) history.Held {
	i := slices.IndexFunc(r.nodes, func(s *Node) bool { return s.Addr() == addr })
	if i < 0 || !r.nodes[i].Up() {
		return history.Unseen
	}
	return r.nodes[i].Recovery.holds(r.Rec.Name(log), digest)
}

// holds looks for a record in the log of a partition.
func (j *Judge) holds(name string, digest uint64) history.Held {
	for _, path := range j.Dirs() {
		if Base(path) != name {
			continue
		}
		records := resolve(j.ParseBothTiers(path), 0).Records
		if slices.ContainsFunc(records, func(s history.Seen) bool { return s.Digest == digest }) {
			return history.Has
		}
	}
	return history.Hasnt
}
