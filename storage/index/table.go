package index

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Table is the in-memory part of an index: the number of entries, the first key of each page, and the pages
// that are not written yet. It also keeps the last page, for lookups near the log end. The caller does the
// locking and the I/O.
//
//	file    |page 0|page 1|page 2|pa
//	keys     k0     k1     k2     k3
//	tail                  |page 2|page 3 (begun)|
//	written                        ^
type Table struct {
	size    int // bytes per entry
	perPage int
	n       int     // number of entries
	written int     // number of entries already written to the file
	keys    []int64 // the key of the first entry of each page
	tail    []byte  // the encoded entries from index tailAt to the end
	tailAt  int     // index of the first entry in tail; always starts a page
	crc     uint32  // the CRC-32C of all entries
}

// Init sets up an empty table for entries of entrySize bytes.
func (x *Table) Init(entrySize int) {
	*x = Table{size: entrySize, perPage: PageSize / entrySize}
}

// Len is the number of entries.
func (x *Table) Len() int { return x.n }

// PerPage is the number of entries in a page.
func (x *Table) PerPage() int { return x.perPage }

// PageBytes is the size of a full page.
func (x *Table) PageBytes() int { return x.perPage * x.size }

// Append adds an entry. key is kept if the entry starts a page.
func (x *Table) Append(entry []byte, key int64) {
	x.push(entry, key)
	// Read the copy in x.tail, because passing `entry` would make it escape to the heap.
	x.crc = crc32.Update(x.crc, castagnoli, x.tail[len(x.tail)-len(entry):])
}

// CRC is the CRC-32C of all entries.
func (x *Table) CRC() uint32 { return x.crc }

// Has reports whether b holds exactly the entries that were added to the table.
func (x *Table) Has(b []byte) bool {
	return len(b) == x.n*x.size && crc32.Checksum(b, castagnoli) == x.crc
}

// WrittenBytes returns the size of the entries already written to the file.
func (x *Table) WrittenBytes() int64 { return int64(x.written) * int64(x.size) }

func (x *Table) push(entry []byte, key int64) {
	if x.n%x.perPage == 0 {
		x.keys = append(x.keys, key)
	}
	x.tail = append(x.tail, entry...)
	x.n++
}

// Load adds the entries in b, which were read from the index file. It calls keyOf for the first entry of each
// page. Only the last page stays in memory.
func (x *Table) Load(b []byte, keyOf func(entry []byte) int64) {
	x.crc = crc32.Update(x.crc, castagnoli, b)
	for len(b) > 0 {
		n := min(len(b)/x.size, x.perPage-x.n%x.perPage) // the number of entries from b that fit into the current page
		x.push(b[:x.size], keyOf(b))
		x.tail = append(x.tail, b[x.size:n*x.size]...)
		x.n += n - 1
		b = b[n*x.size:]
		x.written = x.n
		x.trim()
	}
}

// FloorPage returns the last page whose first key satisfies ok, or -1. ok must be true up to some key and
// false after it.
func (x *Table) FloorPage(ok func(key int64) bool) int {
	return floor(len(x.keys), func(i int) bool { return ok(x.keys[i]) })
}

// Page returns page p if it is in memory. The slice is valid until the next change.
func (x *Table) Page(p int) ([]byte, bool) {
	from := p * x.perPage
	if from < x.tailAt {
		return nil, false
	}
	b := x.tail[(from-x.tailAt)*x.size:]
	return b[:min(len(b), x.PageBytes())], true
}

// Where returns the position and length of page p in the file.
func (x *Table) Where(p int) (off int64, n int) {
	from := p * x.perPage
	return int64(from) * int64(x.size), min(x.perPage, x.n-from) * x.size
}

// Unwritten returns the entries not yet written to the file, and their file position. If the argument is
// false, it leaves out an incomplete last page.
func (x *Table) Unwritten(all bool) (b []byte, off int64) {
	to := x.n
	if !all {
		to -= to % x.perPage
	}
	if to <= x.written {
		return nil, 0
	}
	return x.tail[(x.written-x.tailAt)*x.size : (to-x.tailAt)*x.size], int64(x.written) * int64(x.size)
}

// Dirty reports whether the file lacks entries.
func (x *Table) Dirty() bool { return x.written < x.n }

// Wrote marks bytes returned by Unwritten as written, and drops written pages from memory.
func (x *Table) Wrote(bytes int) {
	x.written += bytes / x.size
	x.trim()
}

// trim drops written pages from memory, except the last page.
func (x *Table) trim() {
	last := max(x.n-1, 0) / x.perPage * x.perPage
	keep := min(x.written/x.perPage*x.perPage, last)
	if keep <= x.tailAt {
		return
	}
	x.tail = append(x.tail[:0], x.tail[(keep-x.tailAt)*x.size:]...)
	x.tailAt = keep
}
