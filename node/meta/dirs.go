package meta

import "slices"

// Directory ids that name no directory (KIP-858).
var (
	// DirMigrating marks a replica that predates directory assignments.
	DirMigrating = UUID{}
	// DirUnassigned marks a replica whose broker has not reported a directory yet.
	DirUnassigned = UUID{15: 1}
	// DirLost marks a replica that its broker has lost.
	DirLost = UUID{15: 2}
)

// Dir returns the directory of a broker's replica. ok is false if none is recorded.
func (p *Partition) Dir(broker int32) (dir UUID, ok bool) {
	at := slices.Index(p.Replicas, broker)
	if at < 0 || at >= len(p.Directories) {
		return DirMigrating, false
	}
	return p.Directories[at], true
}

// DirLost reports whether the broker's replica is in a directory that the broker does not
// have, or not any more.
func (p *Partition) DirLost(b *Broker) bool {
	dir, ok := p.Dir(b.ID)
	return ok && !HasDir(b.LogDirs, dir)
}

// HasDir reports whether dir is among a broker's directories. It assumes so if dir is unassigned or the broker
// has registered none.
func HasDir(dirs []UUID, dir UUID) bool {
	if ReservedUUID(dir) {
		return dir != DirLost
	}
	return len(dirs) == 0 || slices.Contains(dirs, dir)
}
