package fault

import (
	"path"
	"slices"
	"strings"
)

// oldPartitions returns the segment paths in v.old, an earlier backup of the node's disk, grouped by
// partition. It leaves out the metadata log and the partitions that the node no longer has.
func (v *volume) oldPartitions() [][]string {
	return slices.DeleteFunc(segments(v.old), func(folder []string) bool {
		id := path.Dir(folder[0]) + "/partition.metadata"
		return path.Dir(id) == metadataLog || !slices.Equal(v.files[id].Content, v.old[id].Content)
	})
}

// copyOver picks random partitions, and copies their files from the backup v.old over the current ones.
func (v *volume) copyOver() {
	for _, folder := range v.oldPartitions() {
		if v.rng.IntN(3) > 0 {
			v.putBack(path.Dir(folder[0]) + "/")
		}
	}
}

// revertSegments picks random partitions and restores one segment of each from v.old, with or without its
// indexes and other files. It often chooses the first or the last segment.
func (v *volume) revertSegments() {
	for _, folder := range v.oldPartitions() {
		if name := folder[[]int{0, v.rng.IntN(len(folder)), len(folder) - 1}[v.rng.IntN(3)]]; v.rng.IntN(3) > 0 {
			v.putBack(strings.TrimSuffix(name, []string{"", "log"}[v.rng.IntN(2)]))
		}
	}
}

// revertDerived picks random kinds of derived file, and restores those of all partitions from v.old.
func (v *volume) revertDerived() {
	kinds := [][]string{{".txnindex"}, {".index", ".timeindex"}, {"segment-summaries", "segment-recovery-point"}}
	suffixes := slices.Concat(kinds[v.rng.IntN(len(kinds))], kinds[v.rng.IntN(len(kinds))])
	for _, folder := range v.oldPartitions() {
		for _, name := range v.old.Paths() {
			if path.Dir(name) == path.Dir(folder[0]) && slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(name, s) }) {
				v.files[name] = v.old[name]
			}
		}
	}
	v.changed = append(v.changed, suffixes...)
}

// putBack restores the files whose paths start with prefix from v.old. It removes no files. It leaves out
// producer snapshots, because a node trusts an intact one.
func (v *volume) putBack(prefix string) {
	v.changed = append(v.changed, prefix)
	for _, name := range v.old.Paths() {
		snapshot := strings.HasSuffix(name, ".snapshot") || strings.HasSuffix(name, ".producers")
		if strings.HasPrefix(name, prefix) && !snapshot {
			v.files[name] = v.old[name]
		}
	}
}
