package meta

import "slices"

// Reserved directory IDs, which stand for a state instead of a real log directory (KIP-858).
var (
	// DirMigrating marks a replica that predates directory assignments, or that left the ISR before its broker
	// reported a directory.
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

// DirLost reports whether broker b's replica is marked as lost, or is assigned to a directory that is not in
// b.LogDirs.
func (p *Partition) DirLost(b *Broker) bool {
	dir, ok := p.Dir(b.ID)
	return ok && !HasDir(b.LogDirs, dir)
}

// HasDir reports whether dir counts as one of dirs, a broker's registered directories. DirLost never counts,
// and the other reserved IDs always do. A real ID counts if it is in dirs, or if dirs is empty.
func HasDir(dirs []UUID, dir UUID) bool {
	if ReservedUUID(dir) {
		return dir != DirLost
	}
	return len(dirs) == 0 || slices.Contains(dirs, dir)
}
