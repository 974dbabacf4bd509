package meta

import (
	"cmp"
	"iter"
	"slices"
)

// chunkMax is the size at which a chunk is split. An edit copies the list of chunks and each chunk that it changes, so
// one change costs about n/chunkMax + chunkMax entries.
const chunkMax = 128

// sorted is a map in the order of its keys. A change of the map does not show in the copies that were made before
// its [edit] began, although they share all chunks that it has not changed. The zero value is empty.
//
// Its operations are functions, because every package that uses an [Image] would compile the methods of each of
// the image's maps again.
type sorted[K, V any] struct {
	compare func(a, b K) int
	chunks  []chunk[K, V] // none is empty
	size    int
	owner   *edit // the edit that made the list of chunks
}

type chunk[K, V any] struct {
	entries []entry[K, V]
	owner   *edit
}

type entry[K, V any] struct {
	key   K
	value V
}

// edit identifies a series of changes, such as one call of [Image.Apply]. The series copies a chunk only for its first
// change there, and makes the others in place. It must therefore end before anything else reads the map.
type edit struct{ _ byte } // values without a size may share an address

func newSorted[K, V any](compare func(a, b K) int) sorted[K, V] {
	return sorted[K, V]{compare: compare}
}

func orderedMap[K cmp.Ordered, V any]() sorted[K, V] { return newSorted[K, V](cmp.Compare[K]) }

// locate returns the chunk and index at which k belongs, and whether k is present.
func locate[K, V any](m *sorted[K, V], k K) (c, at int, found bool) {
	c, found = slices.BinarySearchFunc(m.chunks, k, func(c chunk[K, V], k K) int { return m.compare(c.entries[0].key, k) })
	if found || len(m.chunks) == 0 {
		return c, 0, found
	}
	c = max(c-1, 0)
	at, found = slices.BinarySearchFunc(m.chunks[c].entries, k, func(e entry[K, V], k K) int { return m.compare(e.key, k) })
	return c, at, found
}

func lookup[K, V any](m *sorted[K, V], k K) (v V, ok bool) {
	c, i, ok := locate(m, k)
	if ok {
		v = m.chunks[c].entries[i].value
	}
	return v, ok
}

// ownChunk returns chunk c, which e may change in place. So may it the list of chunks.
func ownChunk[K, V any](e *edit, m *sorted[K, V], c int) *chunk[K, V] {
	if m.owner != e {
		m.chunks = slices.Clone(m.chunks)
		m.owner = e
	}
	if old := m.chunks[c]; old.owner != e {
		m.chunks[c] = chunk[K, V]{append(make([]entry[K, V], 0, len(old.entries)+1), old.entries...), e}
	}
	return &m.chunks[c]
}

func setKey[K, V any](e *edit, m *sorted[K, V], k K, v V) {
	if len(m.chunks) == 0 {
		m.chunks = []chunk[K, V]{{[]entry[K, V]{{k, v}}, e}}
		m.size = 1
		m.owner = e
		return
	}
	c, i, found := locate(m, k)
	own := ownChunk(e, m, c)
	if found {
		own.entries[i].value = v
		return
	}
	own.entries = slices.Insert(own.entries, i, entry[K, V]{k, v})
	m.size++
	if all := own.entries; len(all) > chunkMax {
		own.entries = slices.Clone(all[:chunkMax/2])
		m.chunks = slices.Insert(m.chunks, c+1, chunk[K, V]{slices.Clone(all[chunkMax/2:]), e})
	}
}

func deleteKey[K, V any](e *edit, m *sorted[K, V], k K) {
	c, i, found := locate(m, k)
	if !found {
		return
	}
	if m.size == 1 {
		*m = newSorted[K, V](m.compare)
		return
	}
	own := ownChunk(e, m, c)
	own.entries = slices.Delete(own.entries, i, i+1)
	m.size--
	if len(own.entries) == 0 {
		m.chunks = slices.Delete(m.chunks, c, c+1)
	}
}

// entries visits the entries in the order of keys.
func entries[K, V any](m *sorted[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, c := range m.chunks {
			for _, e := range c.entries {
				if !yield(e.key, e.value) {
					return
				}
			}
		}
	}
}
