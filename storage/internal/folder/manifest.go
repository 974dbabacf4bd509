package folder

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// Version is one state of a sealed segment. End is the base offset of the next one.
type Version struct{ Base, End, Bytes int64 }

const versionSize = 24

// Versions describes the sealed segments that end at or below an offset.
func Versions(segs []*segment.Segment, below int64) (list []Version) {
	for i := 0; i+1 < len(segs) && segs[i+1].Base <= below; i++ {
		list = append(list, Version{segs[i].Base, segs[i+1].Base, segs[i].Size()})
	}
	return list
}

// Manifest lists the versions that the sealed segments of a compacted log may have. An older version may hold values
// whose tombstones have expired. Unlike a summary, it is written before each swap, so a crash never contradicts it.
// See layout.ManifestName for why other software does not either. All methods need the Gate.
type Manifest struct {
	f           *Folder
	generations []int64 // of the files in the folder, ascending
	exists      bool    // one of them is intact
	versions    []Version
}

// Exists reports whether the folder has a manifest.
func (m *Manifest) Exists() bool { return m.exists }

// Versions returns the listed versions in any order. The caller must not change them.
func (m *Manifest) Versions() []Version { return m.versions }

func (m *Manifest) path(generation int64) string {
	return m.f.path + "/" + layout.ManifestName(generation)
}

// Read loads the newest intact manifest among the folder's files.
func (m *Manifest) Read(t *task.T, infos []disk.Info) error {
	*m = Manifest{f: m.f}
	for _, in := range infos {
		if g, ok := layout.ManifestGeneration(in.Name); ok {
			m.generations = append(m.generations, g)
		}
	}
	slices.Sort(m.generations)
	for _, g := range slices.Backward(m.generations) {
		b, err := files.Read(t, m.f.disk, m.path(g))
		if m.versions, m.exists = parseVersions(b); m.exists || err != nil {
			return err
		}
	}
	return nil
}

// Store replaces the manifest. If there is no room, it leaves the folder without one.
func (m *Manifest) Store(t *task.T, list []Version) error {
	g := max(t.UnixMilli(), 0) // above those of earlier folders of this log, too
	if n := len(m.generations); n > 0 {
		g = max(g, m.generations[n-1]+1)
	}
	m.generations = append(m.generations, g)
	noRoom, err := m.f.Space().WriteOptional(t, func(d disk.Disk) error {
		return files.WriteNew(t, d, m.path(g), func(emit func([]byte) error) error { return emit(encodeVersions(list)) })
	})
	if err != nil {
		return err
	} else if noRoom {
		return m.Remove(t)
	}
	if err := m.f.disk.SyncDir(t, m.f.path); err != nil {
		return err
	}
	m.exists, m.versions = true, list
	return m.keepNewest(t, 1)
}

// Allow adds a version to the manifest, if there is one.
func (m *Manifest) Allow(t *task.T, v Version) error {
	if !slices.ContainsFunc(m.versions, func(o Version) bool { return o.End > v.Base }) {
		return nil // the manifest does not reach that segment
	}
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

// Remove leaves the folder without a manifest.
func (m *Manifest) Remove(t *task.T) error {
	m.exists, m.versions = false, nil
	for len(m.generations) > 0 { // oldest first, so that none outlasts its successor
		if err := m.f.disk.SyncDir(t, m.f.path); err != nil {
			return err
		}
		if err := m.keepNewest(t, len(m.generations)-1); err != nil {
			return err
		}
	}
	return m.f.disk.SyncDir(t, m.f.path)
}

func (m *Manifest) keepNewest(t *task.T, n int) error {
	for ; len(m.generations) > n; m.generations = m.generations[1:] {
		if err := unlessAbsent(m.f.disk.Remove(t, m.path(m.generations[0]))); err != nil {
			return err
		}
	}
	return nil
}

func encodeVersions(list []Version) (b []byte) {
	for _, v := range list {
		for _, field := range [...]int64{v.Base, v.End, v.Bytes} {
			b = binary.BigEndian.AppendUint64(b, uint64(field))
		}
	}
	return binary.BigEndian.AppendUint32(b, ^crc32.ChecksumIEEE(b)) // inverted, so that zeros are invalid
}

func parseVersions(b []byte) (list []Version, ok bool) {
	n := len(b) - crc32.Size
	if n < 0 || n%versionSize != 0 || binary.BigEndian.Uint32(b[n:]) != ^crc32.ChecksumIEEE(b[:n]) {
		return nil, false
	}
	for v := range slices.Chunk(b[:n], versionSize) {
		at := func(i int) int64 { return int64(binary.BigEndian.Uint64(v[8*i:])) }
		list = append(list, Version{at(0), at(1), at(2)})
	}
	return list, true
}
