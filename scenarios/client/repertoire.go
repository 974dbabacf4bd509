package client

import (
	"hash/fnv"
	"math/rand/v2"
)

// Repertoire selects the operations that the clients of one run use. Some states are reached only if an operation
// never happens: for example, a group that is deleted all the time never grows old. The zero value has all
// operations, and any other value lacks about a quarter of them.
type Repertoire uint64

// Has reports whether the clients use the named operation.
func (r Repertoire) Has(operation string) bool {
	h := fnv.New64a()
	h.Write([]byte(operation))
	return r == 0 || rand.NewPCG(uint64(r), h.Sum64()).Uint64()%4 > 0
}

// Operation returns one of the names that are in the client's Repertoire, at random. List a name several times to
// make it more frequent. If the Repertoire has none of the names, Operation chooses among all of them.
func (e *Env) Operation(names ...string) string {
	var used []string
	for _, name := range names {
		if e.Repertoire.Has(name) {
			used = append(used, name)
		}
	}
	if len(used) == 0 {
		used = names
	}
	return used[e.Rand.IntN(len(used))]
}

// Sometimes returns true on one call in n, if the named operation is in the client's Repertoire.
func (e *Env) Sometimes(operation string, n int) bool {
	return e.Repertoire.Has(operation) && e.Rand.IntN(n) == 0
}
