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

func TestThePlanCountsAPreferredDirectory(t *testing.T) {
	withDirs(t, [2]string{t.TempDir(), t.TempDir()}, "", meta.Empty(), func(h *host) {
		here := &meta.Partition{Replicas: []int32{self}}
		topic := &meta.Topic{Name: "a", Partitions: []*meta.Partition{here, here}}
		work := []assignment{{topic: topic, index: 0, fresh: true}, {topic: topic, index: 1, fresh: true}}
		dirs := h.m.Dirs()
		c := newDirChooser()
		c.prefer(work[0].name(), dirs[1].Dir)
		c.plan(dirs, h.cfg, self, work)

		for i, want := range []*storage.Dir{dirs[1].Dir, dirs[0].Dir} {
			if got := must(c.choose(dirs, h.cfg, work[i], 0)); got != want {
				t.Errorf("partition %d is in %s, want %s", i, got.Path(), want.Path())
			}
		}
	})
}
