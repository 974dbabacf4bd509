package plan

import (
	"slices"

	"seedlog/node/internal/remote/remotelog"
)

// Release decides which segments below the log start a sweep deletes, if the store is to keep them for keepMs.
// The argument deleted holds the objects of those segments, and marks holds the partition's deletion marks.
//
// The result due holds the objects and marks to delete. If unmarked is not 0, the caller must write a deletion mark
// with that offset, which starts the period for the objects that no mark covers yet.
func Release(deleted, marks []remotelog.Object, keepMs, nowMs int64) (due []remotelog.Object, unmarked int64) {
	if keepMs == 0 {
		return slices.Concat(deleted, marks), 0
	}
	var marked, released int64
	for _, mark := range marks {
		if marked = max(marked, mark.Base); nowMs-mark.DeletedMs() >= keepMs {
			due, released = append(due, mark), max(released, mark.Base)
		}
	}
	var objects []remotelog.Object
	for _, o := range deleted {
		if o.Base < released {
			objects = append(objects, o)
		} else if o.Base >= marked {
			unmarked = max(unmarked, o.Base+1)
		}
	}
	return append(objects, due...), unmarked
}
