package folder

import (
	"encoding/binary"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/segment"
)

// Version identifies a sealed segment's contents between compactions. End is the base offset of the next
// segment.
type Version struct{ Base, End, Bytes int64 }

const (
	versionSize = 24
	// reachesEndBit is set in the stored size of a version for which ReachesEnd is true.
	reachesEndBit = math.MinInt64
)

// Versions describes the sealed segments that end at or below an offset.
func Versions(segs []*segment.Segment, below int64) (list []Version) {
	for i := 0; i+1 < len(segs) && segs[i+1].Base <= below; i++ {
		list = append(list, Version{segs[i].Base, segs[i+1].Base, segs[i].Size()})
	}
	return list
}

// Manifest lists the valid [Version] values of a compacted log's sealed segments. It lets recovery detect an
// older version of a segment, such as one restored from a backup, which may hold values whose tombstones have
// expired. A segment.Summary cannot do that, because it is written after the segment, and so may be stale
// after a crash. The manifest is written before a compacted segment is swapped in. All methods require the
// log's Gate.
type Manifest struct {
	files      generations
	exists     bool // the folder has at least one intact manifest file
	versions   []Version
	reachesEnd map[Version]bool // the results of ReachesEnd; Remove keeps them, so that the next Store can write them again
}

// Exists reports whether the folder has a manifest.
func (m *Manifest) Exists() bool { return m.exists }

// Versions returns the listed versions in any order. The caller must not change them.
func (m *Manifest) Versions() []Version { return m.versions }

// ReachesEnd reports whether the last batch of v is known to end at v.End. That distinguishes a segment that
// compaction merged from several, which ends at v.End, from an old copy of the first of them that happens to
// have the same size.
func (m *Manifest) ReachesEnd(v Version) bool { return m.reachesEnd[v] }

// NoteEnd records whether the last batch of v ends at v.End, so that the next Store can persist that. The
// second argument is the offset after that batch.
func (m *Manifest) NoteEnd(v Version, next int64) {
	if m.reachesEnd == nil {
		m.reachesEnd = map[Version]bool{}
	}
	m.reachesEnd[v] = next == v.End
}

// Read loads the newest intact manifest among the folder's files.
func (m *Manifest) Read(t *task.T, infos []disk.Info) error {
	b, ok, err := m.files.read(t, infos)
	if *m = (Manifest{files: m.files}); ok && len(b)%versionSize == 0 {
		m.decode(b)
	}
	return err
}

// Store replaces the manifest. If there is no room, it leaves the folder without one.
func (m *Manifest) Store(t *task.T, list []Version) error {
	b := m.encode(list)
	if noRoom, err := m.files.add(t, b, true); err != nil {
		return err
	} else if noRoom {
		return m.Remove(t)
	}
	if err := m.files.f.Disk().SyncDir(t, m.files.f.path); err != nil {
		return err
	}
	m.decode(b)
	return m.files.keepNewest(t, 1)
}

// Allow adds a version to the manifest, if the folder has a manifest. next is the offset after the version's
// last batch.
func (m *Manifest) Allow(t *task.T, v Version, next int64) error {
	if !slices.ContainsFunc(m.versions, func(o Version) bool { return o.End > v.Base }) {
		return nil // the manifest covers only lower offsets, so it need not list this segment
	}
	m.NoteEnd(v, next)
	return m.Store(t, append(slices.Clone(m.versions), v))
}

// Truncate drops the versions that reach above an offset, before the log is cut there.
func (m *Manifest) Truncate(t *task.T, offset int64) error {
	kept := slices.DeleteFunc(slices.Clone(m.versions), func(v Version) bool { return v.End > offset })
	if len(kept) == len(m.versions) {
		return nil
	}
	return m.Store(t, kept)
}

// Remove deletes the folder's manifest files.
func (m *Manifest) Remove(t *task.T) error {
	m.exists, m.versions = false, nil
	return m.files.removeAll(t)
}

func (m *Manifest) encode(list []Version) (b []byte) {
	for _, v := range list {
		if m.reachesEnd[v] {
			v.Bytes |= reachesEndBit
		}
		for _, field := range [...]int64{v.Base, v.End, v.Bytes} {
			b = binary.BigEndian.AppendUint64(b, uint64(field))
		}
	}
	return b
}

func (m *Manifest) decode(b []byte) {
	*m = Manifest{files: m.files, exists: true}
	for entry := range slices.Chunk(b, versionSize) {
		field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[8*i:])) }
		v := Version{field(0), field(1), field(2) &^ reachesEndBit}
		if m.versions = append(m.versions, v); field(2)&reachesEndBit != 0 {
			m.NoteEnd(v, v.End)
		}
	}
}
