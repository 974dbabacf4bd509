package oracle

import (
	"seedlog/checker"
	"seedlog/checker/store"
)

// Archive returns the partition's archive, creating it if necessary. The archive keeps the batches that
// compaction, repairs and operators have removed.
func (r *Oracle) Archive(partition string) *store.Archive {
	if r.archives[partition] == nil {
		r.archives[partition] = store.NewArchive()
		r.archives[partition].OnEmptied = func() { r.Excuse(checker.Swaps, checker.EmptiedByRepair) }
	}
	return r.archives[partition]
}
