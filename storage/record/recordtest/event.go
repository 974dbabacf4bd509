package recordtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Event returns a JSON object of the given size in bytes. It compresses about as well as real application
// events.
func Event(r *rand.Rand, size int) []byte {
	words := strings.Fields("view click order refund search login cart error mobile desktop europe asia basket price stock")
	b := fmt.Appendf(nil, `{"id":"%016x","user":%d,"time":%d,"amount":%d.%02d,"tags":"`,
		r.Uint64(), r.IntN(100_000), NowMs+r.Int64N(1e6), r.IntN(500), r.IntN(100))
	for len(b) < size {
		b = fmt.Appendf(b, "%s ", words[r.IntN(len(words))])
	}
	return append(b[:max(size-2, 0)], `"}`...)
}
