package plan

// This file frees the packs that a deleted topic shares with others. Without that, a neighbor with unlimited retention
// would keep the deleted records in the store for good.

import (
	"cmp"
	"maps"
	"slices"

	"seedlog/node/internal/backup/catalog"
	"seedlog/node/internal/backup/catalog/codec"
	"seedlog/node/meta"
)

// erasure knows which packs may hold bytes of a topic that has left the catalog.
//
// The topic's extents do not show all of them, because the catalog drops an extent once its records are tiered, copied
// again or expired. So a pack counts if it was uploaded while the topic was backed up, and has bytes that no extent lists.
type erasure struct {
	// lifetimes has an element for each topic ID in the catalog.
	lifetimes map[meta.UUID]lifetime
	// packs holds the IDs of the packs whose remaining extents must move, however few bytes that frees.
	packs map[int64]bool
}

// lifetime bounds the sequence numbers of the packs that can hold a topic's records. first is 0 if the topic is older
// than the stored lifetimes, and last is 0 while the topic is backed up.
type lifetime struct{ first, last int64 }

// begin notes that the packs after the catalog with the given sequence number may hold records of a topic.
func (e *erasure) begin(id meta.UUID, sequence int64) {
	life, known := e.lifetimes[id]
	if !known {
		life.first = sequence
	}
	life.last = 0
	e.lifetimes[id] = life
}

// follow ends the lifetimes of the topics that are no longer backed up, and marks the packs of those that have left c.
// Call it after the unused packs are marked, because nothing has to move out of those.
func (e *erasure) follow(c *catalog.Catalog) {
	current := make(map[meta.UUID]bool, len(c.Topics))
	for i := range c.Topics {
		t := &c.Topics[i]
		current[t.ID] = current[t.ID] || t.Current()
	}
	var erased []lifetime
	for id, life := range e.lifetimes { //order: each topic by itself, and erased is used as a set
		isCurrent, listed := current[id]
		if !isCurrent && life.last == 0 {
			life.last = c.Sequence + 1
			e.lifetimes[id] = life
		}
		if !listed {
			erased = append(erased, life)
			delete(e.lifetimes, id)
		}
	}
	if len(erased) > 0 {
		e.mark(c, erased)
	}
	for id := range e.packs { //order: each pack by itself
		if i, listed := c.PackIndex(id); !listed || c.Packs[i].UnusedMs != 0 {
			delete(e.packs, id)
		}
	}
}

// mark adds the packs that may hold bytes of topics with the given lifetimes.
func (e *erasure) mark(c *catalog.Catalog, erased []lifetime) {
	listed := map[int64][]byteRange{}
	add := func(x catalog.Extent) {
		listed[x.Pack] = append(listed[x.Pack], byteRange{int64(x.Pos), int64(x.Pos) + int64(x.Bytes)})
	}
	for _, b := range c.Partitions {
		for _, x := range b.Extents {
			add(x)
		}
		for _, x := range b.Deleted {
			add(x.Extent)
		}
	}
	for _, pack := range c.Packs {
		during := func(life lifetime) bool { return life.first <= pack.Name.Sequence && pack.Name.Sequence <= life.last }
		if slices.ContainsFunc(erased, during) && !fills(listed[pack.ID], pack.Bytes) {
			e.packs[pack.ID] = true
		}
	}
}

type byteRange struct{ from, to int64 }

// fills reports whether the ranges cover all bytes of a pack. They may overlap, because several entries can list an extent.
func fills(ranges []byteRange, bytes int64) bool {
	slices.SortFunc(ranges, func(a, b byteRange) int { return cmp.Compare(a.from, b.from) })
	end := int64(0)
	for _, r := range ranges {
		if r.from > end {
			return false
		}
		end = max(end, r.to)
	}
	return end >= bytes
}

// storedErasure is an erasure as the catalog stores it.
type storedErasure struct {
	packs []int64
	// lifetimes has an element for each entry of Catalog.Topics. topicsCRC shows whether a restore has changed that list.
	lifetimes []lifetime
	topicsCRC uint32
}

func (s *storedErasure) fields(x *codec.Coder) {
	var pack, first int64
	codec.List(x, &s.packs, func(id *int64, x *codec.Coder) {
		x.Delta(id, pack)
		pack = *id
	})
	codec.List(x, &s.lifetimes, func(life *lifetime, x *codec.Coder) {
		x.Delta(&life.first, first)
		codec.Int(x, &life.last)
		first = life.first
	})
	codec.Int(x, &s.topicsCRC)
}

func topicsCRC(topics []catalog.Topic) (crc uint32) {
	for i := range topics {
		crc = catalog.UpdateCRC(crc, topics[i].ID[:])
	}
	return crc
}

// readErasure returns what erasure.write has added to c. Without that, any pack may hold records of c's topics.
func readErasure(c *catalog.Catalog) erasure {
	var s storedErasure
	if len(c.Metadata) < 2 || codec.Unmarshal(c.Metadata[1].Key, s.fields) != nil {
		s = storedErasure{}
	}
	e := erasure{lifetimes: map[meta.UUID]lifetime{}, packs: map[int64]bool{}}
	for _, id := range s.packs {
		e.packs[id] = true
	}
	if n := len(s.lifetimes); n > len(c.Topics) || topicsCRC(c.Topics[:n]) != s.topicsCRC {
		s.lifetimes = nil
	}
	for i := range c.Topics {
		e.lifetimes[c.Topics[i].ID] = lifetime{}
	}
	for i, life := range s.lifetimes {
		e.lifetimes[c.Topics[i].ID] = life
	}
	return e
}

// write stores e as the key of the second metadata record, which Seedlog 0.9.0 ignores and drops; see writeExcluded.
// The metadata has that record if there is any topic. c.Metadata must not be shared.
func (e *erasure) write(c *catalog.Catalog) {
	if len(c.Metadata) < 2 {
		return
	}
	s := storedErasure{packs: slices.Sorted(maps.Keys(e.packs)), topicsCRC: topicsCRC(c.Topics)}
	for i := range c.Topics {
		s.lifetimes = append(s.lifetimes, e.lifetimes[c.Topics[i].ID])
	}
	// The key is not compressed, so that a patch can reuse its unchanged parts. If it is too large, so is the catalog.
	c.Metadata[1].Key, _ = codec.Marshal(s.fields)
}
