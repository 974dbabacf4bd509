package producer

import (
	"iter"
	"slices"
	"sort"
)

// pageSize is the most entries that a page holds.
const pageSize = 128

// table holds entries in pages, ascending by producer ID. A clone shares the pages, and either table copies a page
// before it changes one. So a log can clone its producers under its lock, and read them without it.
// The zero value is empty.
type table struct {
	pages []page // none is empty
	len   int
}

type page struct {
	ids     []int64
	entries []*Entry
	shared  bool // another table may have the same slices or entries
}

// own makes the page safe to change.
func (p *page) own() {
	if !p.shared {
		return
	}
	*p = page{ids: slices.Clone(p.ids), entries: slices.Clone(p.entries)}
	for i, e := range p.entries {
		p.entries[i] = new(*e)
	}
}

func (t *table) clone() table {
	for i := range t.pages {
		t.pages[i].shared = true
	}
	return table{slices.Clone(t.pages), t.len}
}

// locate returns the page and the position in it at which a producer is, or belongs.
func (t *table) locate(id int64) (n, i int, found bool) {
	if len(t.pages) == 0 {
		return 0, 0, false
	}
	n = sort.Search(len(t.pages)-1, func(n int) bool { return t.pages[n+1].ids[0] > id })
	i, found = slices.BinarySearch(t.pages[n].ids, id)
	return n, i, found
}

// get returns a producer's entry, or nil. The caller must not change it.
func (t *table) get(id int64) *Entry {
	if n, i, found := t.locate(id); found {
		return t.pages[n].entries[i]
	}
	return nil
}

// edit is like get, but the caller may change the entry until the next clone.
func (t *table) edit(id int64) *Entry {
	n, i, found := t.locate(id)
	if !found {
		return nil
	}
	t.pages[n].own()
	return t.pages[n].entries[i]
}

// put adds an entry, or replaces that of the same producer.
func (t *table) put(e *Entry) {
	n, i, found := t.locate(e.ProducerID)
	if len(t.pages) == 0 || (i == pageSize && n == len(t.pages)-1) { // IDs mostly ascend, so leave the last page full
		n = len(t.pages)
		i = 0
		t.pages = append(t.pages, page{})
	}
	p := &t.pages[n]
	p.own()
	if found {
		p.entries[i] = e
		return
	}
	t.len++
	p.ids = slices.Insert(p.ids, i, e.ProducerID)
	p.entries = slices.Insert(p.entries, i, e)
	if half := pageSize / 2; len(p.ids) > pageSize {
		upper := page{ids: slices.Clone(p.ids[half:]), entries: slices.Clone(p.entries[half:])}
		p.ids = slices.Clone(p.ids[:half])
		p.entries = slices.Clone(p.entries[:half])
		t.pages = slices.Insert(t.pages, n+1, upper)
	}
}

// remove removes the entry of a producer that the table has.
func (t *table) remove(id int64) {
	n, i, _ := t.locate(id)
	p := &t.pages[n]
	p.own()
	t.len--
	p.ids = slices.Delete(p.ids, i, i+1)
	p.entries = slices.Delete(p.entries, i, i+1)
	if len(p.ids) == 0 {
		t.pages = slices.Delete(t.pages, n, n+1)
	}
}

// all yields the entries in ascending order. The caller must change neither them nor the table.
func (t *table) all() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, p := range t.pages {
			for _, e := range p.entries {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// removeIf removes the entries for which gone is true, and returns their IDs in ascending order. It joins the pages
// that become small.
func (t *table) removeIf(gone func(*Entry) bool) (ids []int64) {
	kept := t.pages[:0]
	for _, p := range t.pages {
		if slices.ContainsFunc(p.entries, gone) {
			rest := page{shared: p.shared}
			for _, e := range p.entries {
				if gone(e) {
					ids = append(ids, e.ProducerID)
				} else {
					rest.ids = append(rest.ids, e.ProducerID)
					rest.entries = append(rest.entries, e)
				}
			}
			p = rest
		}
		switch last := len(kept) - 1; {
		case len(p.ids) == 0:
		case last >= 0 && len(kept[last].ids)+len(p.ids) <= pageSize:
			before := kept[last]
			kept[last] = page{slices.Concat(before.ids, p.ids), slices.Concat(before.entries, p.entries), before.shared || p.shared}
		default:
			kept = append(kept, p)
		}
	}
	clear(t.pages[len(kept):])
	t.pages = kept
	t.len -= len(ids)
	return ids
}
