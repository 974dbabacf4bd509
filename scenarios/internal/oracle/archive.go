package oracle

import "seedlog/checker/store"

// Archive returns what compaction and operators have removed from a partition.
func (r *Oracle) Archive(partition string) *store.Archive {
	if r.archives[partition] == nil {
		r.archives[partition] = store.NewArchive()
	}
	return r.archives[partition]
}
