package tiering

import (
	"errors"
	"testing"

	"seedlog/storage"
	"seedlog/storage/layout"
)

// A log that has lost all its segments begins above its log start, like one that has evicted them. Only an eviction shows that a
// manifest must exist.
func TestAnEmptiedLogNeedsAManifestOnlyIfItHasEvicted(t *testing.T) {
	for evicted, want := range map[int64]error{0: nil, 2: errManifestLost} {
		withReplica(t, "ab cd", "", func(r *restartedReplica) {
			r.store.Remove(r.manifest.Location.ManifestKey())
			r.check(r.log.Syncer().Flush(r.task))
			if evicted > 0 {
				_, err := r.log.Tier().Evict(r.task, 0, evicted, 0)
				r.check(err)
			}

			folder, segments := r.log.Path(), r.log.Segments()
			r.check(r.log.Dir().CloseClean(r.task, 1))
			for _, s := range segments {
				r.check(r.env.Disk.Remove(r.task, layout.SegmentName(folder, s.BaseOffset, layout.LogSuffix)))
			}
			_, err := storage.Salvage(r.task, r.env, folder, false)
			r.check(err)
			r.open()

			v, _ := r.p.view()
			if _, err := r.p.refresh(r.task, v); !errors.Is(err, want) || !r.log.Shortening().Emptied() {
				t.Errorf("evicted below %d: got %v, want %v", evicted, err, want)
			}
		})
	}
}
