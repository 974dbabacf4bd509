package fault

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"seedlog/checker/logfile"
)

// oldPartitions lists the segments of each partition in the old copy that the node still has.
func (v *volume) oldPartitions() [][]string {
	return slices.DeleteFunc(segments(v.old), func(folder []string) bool {
		id := path.Dir(folder[0]) + "/partition.metadata"
		return path.Dir(id) == metadataLog || !slices.Equal(v.files[id].Content, v.old[id].Content)
	})
}

// copyOver copies the old folders of some partitions over the current ones.
func (v *volume) copyOver() {
	for _, folder := range v.oldPartitions() {
		if v.rng.IntN(3) > 0 {
			v.putBack(path.Dir(folder[0]) + "/")
		}
	}
}

// revertSegments puts one old segment of some partitions back, often the first, with or without its other files.
func (v *volume) revertSegments() {
	for _, folder := range v.oldPartitions() {
		if name := folder[v.rng.IntN(len(folder))*v.rng.IntN(2)]; v.rng.IntN(3) > 0 {
			v.putBack(strings.TrimSuffix(name, []string{"", "log"}[v.rng.IntN(2)]))
		}
	}
}

// putBack copies the old files whose paths have a prefix, and removes none.
func (v *volume) putBack(prefix string) {
	if v.truncatedSince(path.Dir(prefix)) {
		return
	}
	v.changed = append(v.changed, prefix)
	for _, name := range v.old.Paths() {
		if strings.HasPrefix(name, prefix) {
			v.files[name] = v.old[name]
		}
	}
}

// truncatedSince reports whether the old copy of a folder may end with records that the replica has truncated since.
// A start does not notice those among newer files: see the limits in docs/lost-files.md.
func (v *volume) truncatedSince(dir string) bool {
	last, epoch := int64(-1), int64(-1)
	for _, name := range slices.Concat(segments(v.old)...) {
		if path.Dir(name) != dir {
			continue
		}
		if batches, _, _ := logfile.Scan(v.old[name].Content); len(batches) > 0 {
			last, epoch = batches[len(batches)-1].Last, int64(batches[len(batches)-1].Epoch)
		}
	}
	listed := int64(-1)
	for line := range strings.Lines(string(v.files[dir+"/leader-epoch-checkpoint"].Content)) {
		var e, start int64
		if n, _ := fmt.Sscan(line, &e, &start); n == 2 && last >= 0 && (start <= last || listed < 0) {
			listed = e
		}
	}
	return listed != epoch
}
