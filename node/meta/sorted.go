package meta

import (
	"cmp"
	"iter"
	"slices"
)

// chunkMax is the size at which a chunk is split. A change copies one chunk and the list of chunks, about
// n/chunkMax + chunkMax words.
const chunkMax = 128

// sorted is an immutable map in the order of its keys. Setting and deleting return the
// next map, which shares all chunks but one. The zero value is empty.
//
// Its operations are functions, because every package that uses an [Image] would compile the methods of each of
// the image's maps again.
type sorted[K, V any] struct {
	compare func(a, b K) int
	chunks  [][]entry[K, V] // none is empty
	size    int
}

type entry[K, V any] struct {
	key   K
	value V
}

func newSorted[K, V any](compare func(a, b K) int) sorted[K, V] {
	return sorted[K, V]{compare: compare}
}

func orderedMap[K cmp.Ordered, V any]() sorted[K, V] { return newSorted[K, V](cmp.Compare[K]) }

// locate returns the chunk and index at which k belongs, and whether k is present.
func locate[K, V any](m *sorted[K, V], k K) (chunk, at int, found bool) {
	chunk, found = slices.BinarySearchFunc(m.chunks, k, func(c []entry[K, V], k K) int { return m.compare(c[0].key, k) })
	if found {
		return chunk, 0, true
	}
	if chunk > 0 {
		chunk--
	}
	if len(m.chunks) == 0 {
		return 0, 0, false
	}
	at, found = slices.BinarySearchFunc(m.chunks[chunk], k, func(e entry[K, V], k K) int { return m.compare(e.key, k) })
	return chunk, at, found
}

func lookup[K, V any](m *sorted[K, V], k K) (v V, ok bool) {
	c, i, ok := locate(m, k)
	if ok {
		v = m.chunks[c][i].value
	}
	return v, ok
}

// owned returns a copy of the map whose list of chunks is not shared, so that setOwned and deleteOwned may
// modify it.
func owned[K, V any](m sorted[K, V]) sorted[K, V] {
	m.chunks = slices.Clone(m.chunks)
	return m
}

func withKey[K, V any](m sorted[K, V], k K, v V) sorted[K, V] { return setOwned(owned(m), k, v) }

// setOwned sets a key in a map that [owned] returned. It changes the list of chunks in place, so only
// the returned map may be used afterwards.
func setOwned[K, V any](m sorted[K, V], k K, v V) sorted[K, V] {
	c, i, found := locate(&m, k)
	switch {
	case len(m.chunks) == 0:
		m.chunks = [][]entry[K, V]{{{k, v}}}
		m.size = 1
		return m
	case found:
		m.chunks[c] = slices.Clone(m.chunks[c])
		m.chunks[c][i].value = v
		return m
	}
	old := m.chunks[c]
	next := make([]entry[K, V], 0, len(old)+1)
	next = append(append(append(next, old[:i]...), entry[K, V]{k, v}), old[i:]...)
	m.size++
	if len(next) <= chunkMax {
		m.chunks[c] = next
		return m
	}
	m.chunks[c] = next[: chunkMax/2 : chunkMax/2]
	m.chunks = slices.Insert(m.chunks, c+1, next[chunkMax/2:])
	return m
}

func withoutKey[K, V any](m sorted[K, V], k K) sorted[K, V] {
	if _, found := lookup(&m, k); !found {
		return m
	}
	return deleteOwned(owned(m), k)
}

func deleteOwned[K, V any](m sorted[K, V], k K) sorted[K, V] {
	c, i, found := locate(&m, k)
	if !found {
		return m
	}
	m.size--
	if len(m.chunks[c]) == 1 {
		m.chunks = slices.Delete(m.chunks, c, c+1)
		return m
	}
	m.chunks[c] = slices.Concat(m.chunks[c][:i], m.chunks[c][i+1:])
	return m
}

// entries visits the entries in the order of keys.
func entries[K, V any](m *sorted[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, c := range m.chunks {
			for _, e := range c {
				if !yield(e.key, e.value) {
					return
				}
			}
		}
	}
}
