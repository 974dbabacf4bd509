package oracle

import (
	"seedlog/checker"
	"seedlog/checker/store"
)

// Archive returns what compaction, repairs and operators have removed from a partition.
func (r *Oracle) Archive(partition string) *store.Archive {
	if r.archives[partition] == nil {
		r.archives[partition] = store.NewArchive()
		r.archives[partition].OnEmptied = func() { r.Excuse(checker.Swaps, checker.EmptiedByRepair) }
	}
	return r.archives[partition]
}
