package replica

import (
	"testing"

	"seedlog/node/meta"
	"seedlog/storage"
)

func TestPlannedTopicsSpreadOverTheDirectoriesInAnyOrder(t *testing.T) {
	withDirs(t, [2]string{t.TempDir(), t.TempDir()}, "", meta.Empty(), func(h *host) {
		here := &meta.Partition{Replicas: []int32{self}}
		var work []assignment
		for _, name := range []string{"a", "b"} {
			topic := &meta.Topic{Name: name, Partitions: []*meta.Partition{here, here}}
			work = append(work, assignment{topic: topic, index: 0, fresh: true}, assignment{topic: topic, index: 1, fresh: true})
		}
		c := newDirChooser()
		c.plan(h.m.Dirs(), h.cfg, self, work)

		// In this order, the emptier directory is always the one that has the topic's other partition.
		var chosen [4]*storage.Dir
		for _, i := range []int{0, 2, 1, 3} {
			chosen[i] = must(c.choose(h.m.Dirs(), h.cfg, work[i], 0))
		}
		if chosen[0] == chosen[1] || chosen[2] == chosen[3] {
			t.Errorf("a is in %s and %s, and b in %s and %s", chosen[0].Path(), chosen[1].Path(), chosen[2].Path(), chosen[3].Path())
		}
	})
}
