package oracle

import (
	"cmp"
	"slices"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/store"
)

// archives holds the originals of the batches that compaction, repairs and operators have removed, by partition name.
// A name has one archive for each topic ID, because a lagging node may still compact the log of a deleted topic.
type archives map[string][]*topicArchive

type topicArchive struct {
	*store.Archive
	// id is zero while the archive has been used only by name.
	id cluster.ID
}

// find returns the archive of a partition, or nil. Without a topic ID, it returns the newest one of that name.
func (a archives) find(name string, id cluster.ID) *topicArchive {
	var unknown cluster.ID
	for _, x := range slices.Backward(a[name]) {
		if x.id == id || x.id == unknown || id == unknown {
			return x
		}
	}
	return nil
}

// of is like find, but returns the archive's contents. A nil result is an empty archive.
func (a archives) of(name string, id cluster.ID) *store.Archive {
	if x := a.find(name, id); x != nil {
		return x.Archive
	}
	return nil
}

func (a archives) named(name string) *store.Archive { return a.of(name, cluster.ID{}) }

// archiveOf returns the archive of the log in a folder, or nil.
func (j *Judge) archiveOf(folder string) *store.Archive {
	if j.archives[Base(folder)] == nil {
		return nil
	}
	return j.archives.of(Base(folder), j.node.topicIn(folder))
}

// topicIn returns the topic ID of a folder, or zero if a fault has destroyed it.
func (s *Node) topicIn(folder string) cluster.ID {
	if id, ok := s.Recovery.TopicID(folder); ok {
		return id
	}
	return cluster.ID{}
}

// Archive returns the newest archive of a partition name, creating it if necessary.
func (r *Oracle) Archive(partition string) *store.Archive {
	return r.openArchive(partition, cluster.ID{})
}

func (r *Oracle) openArchive(name string, id cluster.ID) *store.Archive {
	x := r.archives.find(name, id)
	if x == nil {
		x = &topicArchive{Archive: store.NewArchive()}
		x.OnEmptied = func() { r.Excuse(checker.Swaps, checker.RepairedGap) }
		r.archives[name] = append(r.archives[name], x)
	}
	x.id = cmp.Or(x.id, id)
	return x.Archive
}
